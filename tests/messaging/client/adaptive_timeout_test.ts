import { assert, assertEquals } from "@std/assert";
import { AdaptiveTimeout } from "../../../lib/messaging/client/adaptive_timeout.ts";
import { LONGEST_TRY_MS } from "../../../lib/messaging/client/limits.ts";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const LEAST_MS = 1_000;
const PLENTY_MS = 60_000;

/** A client whose requests take as long as the test says. */
function client() {
  const clock = new ManualClock();
  const times = new AdaptiveTimeout(clock);
  /** Asks once, and tells for how long it would have waited. */
  const ask = async (tookMs: number, { leastMs = LEAST_MS, leftMs = PLENTY_MS } = {}) => {
    let withinMs = 0;
    const asked = times.ask(leastMs, leftMs, (ms) => {
      withinMs = ms;
      clock.advance(clock.now() + Math.min(tookMs, ms));
      const late = new ClusterError("TIMEOUT", "nothing came");
      return tookMs > ms ? Promise.reject(late) : Promise.resolve("an answer");
    });
    assertEquals(
      await asked.catch(({ code }) => code),
      tookMs > withinMs ? "TIMEOUT" : "an answer",
    );
    return withinMs;
  };
  return { times, clock, ask };
}

Deno.test("the timeout is twice the last latency, but at least the minimum", async () => {
  const { ask } = client();
  assertEquals([await ask(300), await ask(800), await ask(20)], [1_000, 1_000, 1_600]);
  assertEquals([await ask(20, { leftMs: 70 }), await ask(20, { leastMs: 3_000 })], [70, 3_000]);
  const later = [];
  for (let answers = 0; answers < 40; answers++) later.push(await ask(20));
  assertEquals(later, later.toSorted((a, b) => b - a));
  assertEquals(later.at(-1), LEAST_MS, "what was slow once is forgotten");
});

Deno.test("the timeout doubles after a timeout, up to a limit", async () => {
  const { ask } = client();
  const waits = [];
  for (let tries = 0; tries < 6; tries++) waits.push(await ask(Infinity));
  assertEquals(waits, [1_000, 2_000, 4_000, 8_000, LONGEST_TRY_MS, LONGEST_TRY_MS]);
});

Deno.test("simultaneous timeouts count once, and other errors do not count", async () => {
  const { times, clock, ask } = client();
  const fail = Promise.withResolvers<never>();
  const asked = Array.from({ length: 9 }, () => times.ask(LEAST_MS, PLENTY_MS, () => fail.promise));
  clock.advance(LEAST_MS);
  fail.reject(new ClusterError("TIMEOUT", "nothing came"));
  const outcomes = await Promise.allSettled(asked);
  assert(outcomes.every(({ status }) => status === "rejected"));
  assertEquals(await ask(20), 2_000);
  const refused = new ClusterError("NO_QUORUM", "no majority");
  await times.ask(LEAST_MS, PLENTY_MS, () => Promise.reject(refused)).catch(() => {});
  assert(await ask(20) < 2_000);
});
