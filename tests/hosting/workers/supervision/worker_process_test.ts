import { assertEquals } from "@std/assert";
import { LADDER, patienceMs } from "../../../../lib/hosting/workers/supervision/worker_process.ts";
import { OPTIONS } from "./options.ts";

/** What a worker has after each step, in milliseconds. */
const PATIENCE = {
  messages: { "drain": 30_000, "end-input": 2_000, "TERM": 5_000, "KILL": Infinity },
  plain: { "drain": 30_000, "end-input": 2_000, "TERM": 5_000, "KILL": Infinity },
  // It is sent nothing, and so reads no end of it.
  none: { "drain": 30_000, "end-input": 0, "TERM": 5_000, "KILL": Infinity },
} as const;

for (const protocol of ["messages", "plain", "none"] as const) {
  Deno.test(`a worker that speaks ${protocol} is ended by steps that grow harder`, () => {
    assertEquals(LADDER, ["drain", "end-input", "TERM", "KILL"]);
    for (const step of LADDER) {
      assertEquals(patienceMs(step, { ...OPTIONS, protocol }), PATIENCE[protocol][step]);
    }
    const afterDrain = (stopTimeoutMs: number) =>
      patienceMs("end-input", { ...OPTIONS, protocol, stopTimeoutMs }, true);
    assertEquals([60_000, 100].map(afterDrain), protocol === "none" ? [0, 0] : [60_000, 2_000]);
  });
}
