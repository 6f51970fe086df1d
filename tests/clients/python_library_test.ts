import { testLibrary } from "./conformance.ts";
import { CLIENTS, LIBRARY } from "./language.ts";

const PYTHONPATH = `${CLIENTS}python`;

testLibrary({
  name: "Python",
  interpreter: "python3",
  client: ["python3", "-B", `${LIBRARY}driver.py`],
  env: { PYTHONPATH },
});
