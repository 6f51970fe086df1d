import { assert, assertEquals, assertRejects } from "@std/assert";
import { Placer } from "../../../../lib/hosting/apps/master/members/placer.ts";
import type { PlacementInput } from "../../../../lib/hosting/apps/placement/mod.ts";
import { type AppRecord, releaseOf } from "../../../../lib/hosting/apps/records.ts";
import { assertRun, DeployWorld, inject } from "../deploy_world.ts";
import { chosenFor, copiesOf, daemons, Faults } from "./placement_world.ts";

/** `MUSTER_SEED=N` tries other orders and timings. */
const SEED = Number(Deno.env.get("MUSTER_SEED") ?? 1);
const MACHINES = [1, 2, 3, 4, 5];

function fileOf(replicas: number) {
  return daemons({ web: { replicas }, side: { replicas, after: ["web"] }, everywhere: {} });
}

async function startWorld(seed: number): Promise<DeployWorld> {
  const world = await DeployWorld.of(MACHINES.map(() => ["--deploys"]), seed);
  assertRun(await world.deploy({ version: "v0" }, fileOf(2)), 0);
  return world;
}

/** Kills, cuts, drains, deploys and elects at random. Afterwards all are up, and one is drained. */
async function disturb(world: DeployWorld, steps: number): Promise<number> {
  const faults = new Faults(world, MACHINES);
  await faults.run(steps, {
    victims: () => chosenFor(world.record, "web"),
    file: () => fileOf(faults.pick([1, 2, 3])),
  });
  const drained = faults.pick(MACHINES);
  await faults.undrain(MACHINES);
  await checkCount(world, []);
  await world.succeed("drain", `node${drained}`, "--timeout", "60s");
  return drained;
}

/** Exactly the declared number of replicas run, together, and none on the `unusable` machines. */
async function checkCount(world: DeployWorld, unusable: number[], withinMs = 30_000) {
  const record = world.record as AppRecord;
  const count = releaseOf(record, record.live)?.application.programs["web"]?.["replicas"];
  const usable = MACHINES.filter((each) => !unusable.includes(each));
  await world.until(
    () => {
      const web = copiesOf(world, "web");
      return web.length === count && web.every((each) => usable.includes(each)) &&
        [copiesOf(world, "side"), chosenFor(world.record, "web")].every((on) =>
          `${on}` === `${web}`
        ) &&
        usable.every((each) => copiesOf(world, "everywhere").includes(each));
    },
    () =>
      `The count ${count} is not restored: ${world.running} ${
        JSON.stringify(world.record?.placements)
      }`,
    withinMs,
  );
  assert(!world.running.includes("bad"), "A release that fails everywhere is live");
}

/** Counts the replicas that are given to a member during `work`. */
async function movesDuring(world: DeployWorld, work: () => Promise<void>): Promise<number> {
  let [moves, before] = [0, chosenFor(world.record, "web")];
  world.onWrite = (record) => {
    const after = chosenFor(record, "web");
    moves += after.filter((each) => !before.includes(each)).length;
    before = after;
  };
  await work();
  return moves;
}

/** A killed member's replica is replaced in time. Nothing moves for its return, or an election. */
async function checkRecovery(world: DeployWorld, drained: number[] = []): Promise<void> {
  const victim = copiesOf(world, "web")[0] as number;
  world.process(victim).kill();
  await checkCount(world, [...drained, victim], 20_000);
  const moves = await movesDuring(world, async () => {
    await world.boot(victim);
    await world.machines.pass(5_000);
    await world.reboot(await world.master());
    await world.machines.pass(25_000);
  });
  assertEquals(moves, 0, "A settled cluster has moved replicas");
  await checkCount(world, drained);
}

/** Two members go down in turn, each for long enough to lose a replica. */
async function checkFlapping(world: DeployWorld): Promise<void> {
  const moves = await movesDuring(world, async () => {
    for (const machine of [1, 3, 1, 3]) {
      world.process(machine).kill();
      await world.machines.pass(20_000);
      await world.boot(machine);
      await world.machines.pass(3_000);
    }
  });
  assert(moves <= 2, `Two flapping members caused ${moves} moves`);
  await checkCount(world, []);
}

for (const seed of [SEED * 10, SEED * 10 + 1]) {
  Deno.test(`replicas are restored and then stay, after faults in any order (${seed})`, async () => {
    using world = await startWorld(seed);
    await checkRecovery(world, [await disturb(world, 25)]);
  });
}

Deno.test("a flapping member loses a replica once", async () => {
  using world = await startWorld(SEED);
  await checkFlapping(world);
});

type Bug = (input: PlacementInput) => Partial<PlacementInput>;

const BUGS: Record<string, [Bug, check: typeof checkFlapping, message: string]> = {
  "waits for a dead member for ever": [
    ({ members }) => ({
      members: members.map((each) => each.presence === "up" ? each : { ...each, presence: "away" }),
    }),
    checkRecovery,
    "is not restored",
  ],
  "gives a returning member its replica back": [
    ({ members, previous }) => ({
      previous: members.every(({ presence }) => presence === "up") ? undefined : previous,
    }),
    checkRecovery,
    "A settled cluster has moved",
  ],
  "forgets which members have failed": [
    ({ previous = {} }) => ({
      previous: Object.fromEntries(
        Object.entries(previous).map(([name, entry]) => [name, { ...entry, lostOn: [] }]),
      ),
    }),
    checkFlapping,
    "caused 4 moves",
  ],
};

for (const [name, [bug, check, message]] of Object.entries(BUGS)) {
  Deno.test(`the checks catch a master that ${name}`, async () => {
    using world = await startWorld(1);
    using _bug = inject(
      Placer.prototype,
      "liveInput",
      (liveInput) =>
        function (this: Placer, record) {
          const input = liveInput.call(this, record);
          return { ...input, ...bug(input) };
        },
    );
    await assertRejects(() => check(world), Error, message);
  });
}
