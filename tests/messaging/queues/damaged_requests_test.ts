import { assert, assertEquals } from "@std/assert";
import { ClusterError, sample, SeededRandom } from "../../../lib/base/core/mod.ts";
import {
  needsOfQueueRequest,
  parseQueueRequest,
} from "../../../lib/messaging/queues/protocol/mod.ts";

Deno.test("a damaged request is refused by name, or can be authorised", () => {
  const random = new SeededRandom(1);
  const requests = [
    { op: "put", queue: "q", jobs: [{ body: 1, id: "a", delayMs: 1 }] },
    { op: "create", queue: "q", options: { rate: { limit: 1, perMs: 1 }, to: "s" } },
    { op: "settle", queue: "q", settle: [{ token: "t", action: "fail", error: "e" }] },
    {
      op: "complete",
      queue: "q",
      token: "t",
      then: { keys: [{ type: "delete", key: "k" }], jobs: [{ queue: "q", body: 1 }] },
    },
    { op: "schedule-set", name: "s", options: { queue: "q", cron: "@daily" } },
  ];
  const junk: unknown[] = [undefined, null, -1, 0.5, "", "constructor", [], [null], {}, {
    toString: 1,
  }];
  let refused = 0;
  for (let round = 0; round < 2_000; round++) {
    const text = JSON.stringify(
      requests[round % requests.length],
      (_, value) => random.next() < 0.1 ? structuredClone(sample(random, junk, 1)[0]) : value,
    );
    try {
      for (const { name = "" } of needsOfQueueRequest(parseQueueRequest(JSON.parse(text ?? "0")))) {
        assertEquals(typeof name, "string");
      }
    } catch (error) {
      assert(error instanceof ClusterError && error.code === "BAD_REQUEST", `${text}: ${error}`);
      refused++;
    }
  }
  assert(refused > 500 && refused < 1_500);
});
