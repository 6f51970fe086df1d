import { outputOf } from "../support/output_of.ts";
import { ALL_CASES, testLibrary, testWith } from "./conformance.ts";
import { CLIENTS, LIBRARY } from "../support/clients/language.ts";
import { BLOCKING_CASES } from "./workflow_cases.ts";

testLibrary({
  name: "Go",
  interpreter: "go",
  async build(folder) {
    await outputOf(["go", "build", "-buildvcs=false", "-o", folder, "."], `${LIBRARY}go`);
  },
  client: ["./driver"],
}, { ...ALL_CASES, ...BLOCKING_CASES });

testWith(["go"], "the Go module passes its own tests", async () => {
  await outputOf(["go", "test", "-vet=off", "./..."], `${CLIENTS}go`);
});
