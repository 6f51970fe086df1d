import { assert, assertEquals, assertNotEquals } from "@std/assert";
import type { SimDisk } from "../support/simulation/mod.ts";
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

/** Checks that the faults of a scenario hit what they aim at, given the disks of all its seeds. */
const DISK_CHECKS: Readonly<Record<string, (disks: readonly SimDisk[]) => void>> = {
  "restarts with disks"(disks) {
    for (const fate of ["whole", "torn", "lost"] as const) {
      assert(
        disks.some(({ fates }) => fates[fate] > 0),
        `no crash in a sync left a record ${fate}`,
      );
    }
  },
  "crashes in snapshots"(disks) {
    assert(disks.some(({ unfinished }) => unfinished > 0), "no crash interrupted a snapshot");
  },
};
for (const name of Object.keys(DISK_CHECKS)) assert(name in AGREEMENT_SCENARIOS, name);

for (const name of Object.keys(AGREEMENT_SCENARIOS)) {
  Deno.test(`real nodes agree, and clients see one history: ${name}`, async () => {
    const seeds = Array.from({ length: SEEDS }, (_, at) => at + 1);
    const disks: SimDisk[] = [];
    for (const seed of [...seeds, ...RARE_SEEDS[name] ?? []]) {
      try {
        const cluster = await playAgreement(name, seed, 3);
        disks.push(...cluster.disks?.values() ?? []);
      } catch (error) {
        throw new Error(
          `deno run -A tests/sim/main.ts --seeds 1 --seed ${seed} --nodes 3 --scenario "${name}"`,
          { cause: error },
        );
      }
    }
    DISK_CHECKS[name]?.(disks);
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
