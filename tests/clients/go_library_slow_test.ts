import { outputOf } from "../support/output_of.ts";
import { ALL_CASES, testLibrary, testWith } from "./conformance.ts";
import { CLIENTS, LIBRARY } from "../support/clients/language.ts";
import { QUEUED_EVENT_CASES } from "./event_cases.ts";
import { SETTLEMENT_CASES } from "./queue_cases.ts";
import { BLOCKING_CASES } from "./workflow_cases.ts";

testLibrary({
  name: "Go",
  interpreter: "go",
  async build(folder) {
    await outputOf(["go", "build", "-buildvcs=false", "-o", folder, "."], `${LIBRARY}go`);
  },
  client: ["./driver"],
}, { ...ALL_CASES, ...BLOCKING_CASES, ...QUEUED_EVENT_CASES, ...SETTLEMENT_CASES });

testWith(["go"], "the Go module passes its own tests", async () => {
  await outputOf(["go", "test", "-vet=off", "./..."], `${CLIENTS}go`);
});
