import { assertEquals } from "@std/assert";
import { ERROR_CODES_COUNTED } from "../../../lib/base/rpc/limits.ts";
import { ServiceCounts } from "../../../lib/base/rpc/service_counts.ts";

Deno.test("error codes are counted separately up to a limit, and the rest together", () => {
  const counts = new ServiceCounts();
  for (let code = 0; code < ERROR_CODES_COUNTED + 2; code++) counts.failed(0, `CODE_${code}`);
  counts.failed(0, "CODE_0");
  const { CODE_0, OTHER } = counts.failures;
  assertEquals([CODE_0, OTHER], [2, 2]);
  assertEquals(Object.keys(counts.failures).length, ERROR_CODES_COUNTED + 1);
});

Deno.test("rates are of the last ten seconds, and most calls of a busy service are not timed", () => {
  const counts = new ServiceCounts();
  for (let at = 0; at < 20; at++) counts.replied(at);
  for (let at = 0; at < 10; at++) counts.failed(at, "TIMEOUT");
  assertEquals([counts.replies, counts.rates(1_000)], [20, { calls: 3, failures: 1 }]);
  assertEquals(counts.rates(60_000), { calls: 0, failures: 0 });
  assertEquals([5, 5.05, 5.1, 5.15, 5.2].map((at) => counts.isTimed(at)), [
    ...[true, false, true, false, true],
  ]);
});
