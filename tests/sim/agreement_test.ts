import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { AGREEMENT_SCENARIOS, playAgreement } from "./agreement_scenarios.ts";

/** Enough to notice what is broken; `main.ts` runs as many as one likes. */
const SEEDS = 2;

/** Seeds that met something rare, which once was wrong. */
const RARE_SEEDS: Readonly<Record<string, readonly number[]>> = {
  // The second's link is made anew while it still counts as dead, and the copies change meanwhile;
  // and a master that was started anew was taken at its word of before.
  "a second copy": [506, 88126],
  // The leader's window is full of what went with a link that it closed itself, and its log has
  // gone on.
  "a second copy that is not heard": [45],
  // A member that passed a command on heard of the session's end alone: it was done a second time.
  "sessions end": [5, 11],
};

for (const name of Object.keys(AGREEMENT_SCENARIOS)) {
  Deno.test(`real nodes agree, and clients see one history: ${name}`, async () => {
    const seeds = Array.from({ length: SEEDS }, (_, at) => at + 1);
    for (const seed of [...seeds, ...RARE_SEEDS[name] ?? []]) {
      try {
        await playAgreement(name, seed, 3);
      } catch (error) {
        throw new Error(
          `deno run -A tests/sim/main.ts --seeds 1 --seed ${seed} --nodes 3 --scenario "${name}"`,
          { cause: error },
        );
      }
    }
  });
}

Deno.test("one seed is one run of nodes, clients and elections, to the last message", async () => {
  const runs = [];
  for (const seed of [11, 11, 12]) runs.push(await playAgreement("master crash", seed, 3));
  const [first, again, other] = runs.map(({ world }) => world.digest);
  assertEquals(again, first);
  assertNotEquals(other, first);
});

Deno.test("every step of the real nodes' machines is held against Raft's promises", async () => {
  for (const name of ["master crash", "restarts with disks"]) {
    const { seen } = (await playAgreement(name, 3, 3)).agreement;
    for (const type of ["persist", "send", "apply", "role"] as const) {
      assert((seen[type] ?? 0) > 0, `${name}: ${JSON.stringify(seen)}`);
    }
  }
});

Deno.test("crashes land in the middle of syncs, and records are then whole, torn or lost", async () => {
  const total = { whole: 0, torn: 0, lost: 0 };
  for (let seed = 1; seed <= 2; seed++) {
    const { disks } = await playAgreement("restarts with disks", seed, 3);
    for (const { fates } of disks?.values() ?? []) {
      for (const fate of ["whole", "torn", "lost"] as const) total[fate] += fates[fate];
    }
  }
  assert(Math.min(total.whole, total.torn, total.lost) > 0, JSON.stringify(total));
});

Deno.test("crashes land in the middle of a snapshot that is taken, and it counts for nothing then", async () => {
  let unfinished = 0;
  for (let seed = 1; seed <= 2; seed++) {
    const { disks } = await playAgreement("crashes in snapshots", seed, 3);
    for (const disk of disks?.values() ?? []) unfinished += disk.unfinished;
  }
  assert(unfinished > 0);
});

Deno.test("a run is the same whether messages are handed over or read from their text", async () => {
  for (const name of ["master crash", "transfers", "restarts with disks", "mixed faults"]) {
    const runs = [];
    for (const isDecoding of [true, false]) {
      const { world } = await playAgreement(name, 5, 3, { isDecoding });
      runs.push([world.digest, world.events]);
    }
    assertEquals(runs[0], runs[1], name);
  }
});
