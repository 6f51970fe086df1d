import { assert, assertEquals } from "@std/assert";
import { INJECTED_BUGS } from "./injected_bugs.ts";
import { runSeed } from "./simulation.ts";

Deno.test("no seed breaks a promise, and every program heals", () => {
  for (let seed = 1; seed <= 150; seed++) {
    assertEquals(runSeed(seed).violation, undefined, `seed ${seed}`);
  }
});

Deno.test("no seed breaks an invariant when calls are sent ahead", () => {
  let returned = 0;
  for (let seed = 1; seed <= 25; seed++) {
    const { violation, ahead } = runSeed(seed, { sendsAhead: true });
    assertEquals(violation, undefined, `runSeed(${seed}, { sendsAhead: true })`);
    returned += ahead.returned;
  }
  assert(returned > 1_000, `only ${returned} calls were sent ahead and returned`);
});

Deno.test("one seed is one run", () => {
  assertEquals(runSeed(7), runSeed(7));
});

/** Where the search starts for bugs that few seeds show. An outdated number only costs time. */
const FIRST_SEEDS: Record<string, number> = {
  "a call is sent after its deadline": 24,
  "a busy worker is given up where another is idle": 9,
};

for (const [name, alter] of Object.entries(INJECTED_BUGS)) {
  Deno.test(`the simulation finds that ${name}`, () => {
    const undo = alter();
    try {
      const seeds = Array.from({ length: 200 }, (_, at) => at + (FIRST_SEEDS[name] ?? 1));
      const isFound = seeds.some((seed) => runSeed(seed).violation !== undefined);
      assert(isFound, `200 seeds did not show that ${name}`);
    } finally {
      undo();
    }
  });
}
