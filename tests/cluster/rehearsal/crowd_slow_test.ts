import { assert } from "@std/assert";
import { randomBetween, SeededRandom } from "../../../lib/base/core/mod.ts";
import { Rehearsal } from "../../../lib/cluster/rehearsal/mod.ts";

/** Machines that join a cluster of three, five a second. */
const CROWD = 50;

/** How often each machine of the crowd is stopped after its join, when first, and for how long. */
interface Stalls {
  count: number;
  firstAfterMs: [number, number];
  forMs: [number, number];
}

/** Deaths believed while all that join are stopped so. */
function deaths(seed: number, { count, firstAfterMs, forMs }: Stalls): number {
  const rehearsal = new Rehearsal({ nodes: 3, seed });
  const random = new SeededRandom(seed ^ 77);
  for (let number = 4; number < 4 + CROWD; number++) {
    const at = (number - 4) * 200;
    rehearsal.at(at, () => rehearsal.join(number, 1 + number % 3));
    let stopAt = at + randomBetween(random, ...firstAfterMs);
    for (let stops = 0; stops < count; stops++) {
      const stoppedMs = randomBetween(random, ...forMs);
      rehearsal.at(stopAt, () => rehearsal.pause(number));
      rehearsal.at(stopAt + stoppedMs, () => rehearsal.resume(number));
      stopAt += stoppedMs + randomBetween(random, 1_000, 2_000);
    }
  }
  rehearsal.run(40_000);
  return rehearsal.timeline.beliefs.filter(({ state }) => state === "dead").length;
}

const STALLS: Readonly<Record<string, Stalls>> = {
  "again and again": { count: 2, firstAfterMs: [50, 550], forMs: [2_000, 4_500] },
  "once for up to 5 s": { count: 1, firstAfterMs: [50, 10_000], forMs: [2_000, 5_000] },
};

for (const [how, stalls] of Object.entries(STALLS)) {
  Deno.test(`in a crowd of machines that stall ${how} while they start, none is declared dead`, () => {
    const all = [1, 2, 3, 4].map((seed) => deaths(seed, stalls));
    assert(all.every((count) => count === 0), `deaths: ${all}`);
  });
}
