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

for (const [name, alter] of Object.entries(INJECTED_BUGS)) {
  Deno.test(`the simulation finds that ${name}`, () => {
    const undo = alter();
    try {
      let seed = 1;
      while (seed <= 200 && runSeed(seed).violation === undefined) seed++;
      assert(seed <= 200, `200 seeds did not show that ${name}`);
    } finally {
      undo();
    }
  });
}
