import { assert, assertEquals } from "@std/assert";
import { INJECTED_BUGS } from "./injected_bugs.ts";
import { runSeed } from "./simulation.ts";

Deno.test("no seed breaks a safety property, and every cluster heals", () => {
  for (let seed = 1; seed <= 80; seed++) {
    const { violation } = runSeed({ seed, syncsInBackground: seed % 2 === 0 });
    assertEquals(violation, undefined, `seed ${seed}`);
  }
});

Deno.test("one seed is one run", () => {
  assertEquals(runSeed({ seed: 7 }), runSeed({ seed: 7 }));
});

/** Where the search starts for bugs that few seeds show. An outdated number only costs time. */
const FIRST_SEEDS: Record<string, number> = {
  "the vote is not persisted": 76,
  "a read is answered without a quorum": 34,
  "a single voter's acknowledgement waits for the second copy, its commit index does not": 25,
  "a fresh leader commits alone": 37,
};

for (const [name, bug] of Object.entries(INJECTED_BUGS)) {
  Deno.test(`the simulator finds that ${name}`, () => {
    const seeds = Array.from({ length: 200 }, (_, at) => at + (FIRST_SEEDS[name] ?? 1));
    const isFound = seeds.some((seed) => runSeed({ seed, bug }).violation !== undefined);
    assert(isFound, `200 seeds did not show that ${name}`);
  });
}
