import { outputOf } from "../support/npm_package.ts";
import { testLibrary } from "./conformance.ts";
import { LIBRARY } from "./language.ts";

testLibrary({
  name: "Go",
  interpreter: "go",
  async build(folder) {
    await outputOf(["go", "build", "-buildvcs=false", "-o", folder, "."], `${LIBRARY}go`);
  },
  client: ["./driver"],
});
