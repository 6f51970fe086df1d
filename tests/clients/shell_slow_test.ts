import { testLanguage } from "./conformance.ts";
import { CLIENTS, PROGRAMS } from "../support/clients/language.ts";

testLanguage({
  name: "the shell",
  interpreter: "jq",
  worker: ["sh", `${PROGRAMS}worker.sh`],
  env: { CLIENTS },
  lacks: ["version check", "advertising", "concurrency", "printing", "half pairs", "long numbers"],
});
