import {
  ClusterError,
  type Millis,
  randomBelow,
  randomBetween,
  sample,
} from "../../lib/base/core/mod.ts";
import { promise } from "../support/violation.ts";
import { CallingWorld, NESTED, type WatchedCall } from "./calling_world.ts";
import type { SimMember } from "./sim_cluster.ts";

/** Machines that call and serve. */
const NODES = 5;
/** For how long faults come. */
const FAULT_MS: Millis = 20_000;
/** From one death to the next: a voter that is dead for so long has been replaced. */
const REPLACED_MS: Millis = 6_000;
/** After the last fault: every breaker has had a trial that went well. */
const WELL_MS: Millis = 70_000;

/** A story with promises, played with one seed. */
type Scenario = (seed: number) => Promise<CallingWorld>;

/** One of the members that offer a service fails every call for half a minute. */
async function failingFast(
  seed: number,
  offering: number,
  code: "HANDLER_FAILED" | "WORKER_LOST",
): Promise<CallingWorld> {
  const world = await CallingWorld.of(offering + 1, seed);
  const { cluster } = world;
  const [caller, ...serving] = cluster.running as [SimMember, ...SimMember[]];
  let isIll = false;
  const [ill] = sample(world.random, serving, 1) as [SimMember];
  for (const member of serving) {
    world.offer(member, "work", () => {
      if (isIll && member === ill) throw new ClusterError(code, "on purpose");
      return takes(world, member, 20);
    });
  }
  await cluster.world.run(500);
  let isOver = false;
  const call = () => {
    if (isOver) return;
    cluster.world.after(5, call);
    void world.call(caller, "work");
  };
  call();
  await cluster.world.run(12_000);
  isIll = true;
  await cluster.world.run(10_000);
  const before = world.calls.length;
  await cluster.world.run(20_000);
  const tried = servedBy(world.calls.slice(before), ill);
  promise(tried > 0 && tried <= 5, `it gets ${tried} calls in 20 s`);
  isIll = false;
  await cluster.world.run(60_000);
  const after = world.calls.length;
  await cluster.world.run(2_000);
  promise(servedBy(world.calls.slice(after), ill) > 50, "it is well, and gets no calls");
  isOver = true;
  await world.finish();
  return world;
}

/** Nodes that call each other: what callers are told is true, and nothing is done twice. */
export const CALLING_SCENARIOS: Readonly<Record<string, Scenario>> = {
  /**
   * Members die, stall, leave and are cut off, and handlers throw: no call that is not idempotent
   * runs twice, all end in time, and when all is well again every call is answered.
   */
  async "calls under faults"(seed) {
    const world = await CallingWorld.of(NODES, seed);
    const { cluster } = world;
    for (const member of cluster.running) offerAll(world, member, () => cluster.world.now < endsAt);
    const endsAt = cluster.world.now + FAULT_MS;
    let isOver = false;
    world.load(["work", "narrow", NESTED], 40, () => isOver);
    let killedAt = -Infinity;
    while (cluster.world.now < endsAt) {
      await cluster.world.run(randomBetween(world.random, 100, 2_000));
      const mayKill = cluster.world.now > killedAt + REPLACED_MS;
      if (mayKill) killedAt = cluster.world.now;
      await harm(world, mayKill, () => cluster.world.now < endsAt);
    }
    cluster.world.cuts.heal();
    for (const { process } of cluster.running) process.resume();
    await cluster.expectWhole(30_000);
    isOver = true;
    await cluster.world.run(WELL_MS);
    const wellSince = cluster.world.now;
    isOver = false;
    world.load(["work", NESTED], 40, () => isOver);
    await cluster.world.run(2_000);
    isOver = true;
    const calls = await world.finish();
    const failed = calls.filter(({ madeAt, outcome }) =>
      madeAt >= wellSince && outcome !== "answered"
    );
    promise(failed.length === 0, `when all is well a call fails: ${JSON.stringify(failed[0])}`);
    return world;
  },

  /** Members are restarted one after another, in order: no call fails. */
  async "a rolling restart"(seed) {
    const world = await CallingWorld.of(NODES, seed);
    const { cluster } = world;
    const serving = cluster.running.slice(0, 3);
    for (const member of serving) offerAll(world, member);
    await cluster.world.run(500);
    let isOver = false;
    world.load(["work", NESTED], 10, () => isOver);
    for (const { number } of serving) {
      await cluster.leave(number);
      const member = await cluster.start(number);
      offerAll(world, member);
      await cluster.world.run(1_000);
    }
    isOver = true;
    const failed = (await world.finish()).filter(({ outcome }) => outcome !== "answered");
    promise(failed.length === 0, `${failed.length} calls fail: ${JSON.stringify(failed[0])}`);
    return world;
  },

  /** Whoever is asked is full: retries stay within what a service may have, however many call. */
  async "everybody is full"(seed) {
    const world = await CallingWorld.of(3, seed);
    const { cluster } = world;
    const [first, second, caller] = cluster.running as [SimMember, SimMember, SimMember];
    const stuck = new Promise<void>(() => {});
    for (const member of [first, second]) world.offer(member, "narrow", () => stuck, 1);
    await cluster.world.run(500);
    const waiting = Array.from({ length: 6 }, () => world.call(caller, "narrow"));
    await cluster.world.run(100);
    const calls = Array.from({ length: 300 }, () => world.call(caller, "narrow"));
    const all = await cluster.world.complete(Promise.all(calls), 5_000, "calls to the full");
    const retries = all.reduce((sum, { tries }) => sum + tries - 1, 0);
    promise(retries <= 100, `${retries} retries of a service that fails as a whole`);
    promise(retries >= 90, `only ${retries} retries`);
    // Those that waited in vain are told in time that nobody has begun them.
    const ended = await cluster.world.complete(Promise.all(waiting), 3_000, "calls that wait");
    const unstarted = ended.filter(({ runs }) => runs.length === 0);
    promise(unstarted.length === 4, `${unstarted.length} calls waited`);
    for (const { outcome, isUnknown } of unstarted) {
      promise(outcome === "TIMEOUT" && !isUnknown, `who waited is told ${outcome}, ${isUnknown}`);
    }
    await world.finish();
    return world;
  },

  /**
   * After a while one member fails whatever it is asked, at once, and so has the least to do: it
   * gets a trial now and then, and nothing else, until it is well.
   */
  "a member that fails fast": (seed) => failingFast(seed, 3, "HANDLER_FAILED"),

  /** Calls have nowhere else to go, so only the circuit breaker spares the member. */
  "the only member loses its calls": (seed) => failingFast(seed, 1, "WORKER_LOST"),

  /** Three members call what eight others offer: each of those has its share. */
  async "three callers of eight"(seed) {
    const world = await CallingWorld.of(11, seed);
    const { cluster } = world;
    const callers = cluster.running.slice(0, 3);
    const serving = cluster.running.slice(3);
    for (const member of serving) world.offer(member, "work", () => takes(world, member, 20));
    await cluster.world.run(500);
    const endsAt = cluster.world.now + 4_000;
    for (const caller of callers) {
      const again = () => {
        if (cluster.world.now > endsAt) return;
        cluster.world.after(randomBetween(world.random, 0, 5), again);
        void world.call(caller, "work");
      };
      again();
    }
    await cluster.world.run(4_000);
    const calls = await world.finish();
    const most = Math.max(...serving.map((member) => servedBy(calls, member)));
    const mean = calls.length / serving.length;
    promise(most <= 1.3 * mean, `one serves ${most} calls, and the mean is ${mean}`);
    return world;
  },

  /** The member of a key is full: all of its calls go to the same other one. */
  async "a key's member is full"(seed) {
    const world = await CallingWorld.of(NODES, seed);
    const { cluster } = world;
    const isFull = new Set<SimMember>();
    for (const member of cluster.running) {
      world.offer(
        member,
        "narrow",
        () => isFull.has(member) ? new Promise(() => {}) : undefined,
        1,
      );
    }
    await cluster.world.run(500);
    const ask = async () => {
      const [caller] = sample(world.random, cluster.running, 1) as [SimMember];
      const calling = world.call(caller, "narrow", { key: `k${seed}` });
      const { runs } = await cluster.world.complete(calling, 3_000, "a call with a key");
      return cluster.member(runs[0]?.number as number);
    };
    const owner = await ask();
    isFull.add(owner);
    for (let call = 0; call < 3; call++) void world.call(owner, "narrow", { key: `k${seed}` });
    await cluster.world.run(100);
    const next = new Set<number>();
    for (let call = 0; call < 10; call++) next.add((await ask()).number);
    promise(next.size === 1, `its calls go to ${[...next]}`);
    promise(!next.has(owner.number), "a full member serves");
    return world;
  },
};

/** Plays one scenario with one seed. */
export async function playCalling(name: string, seed: number): Promise<CallingWorld> {
  const scenario = CALLING_SCENARIOS[name];
  if (scenario === undefined) throw new RangeError(`No scenario "${name}"`);
  return await scenario(seed);
}

function servedBy(calls: readonly WatchedCall[], { number }: SimMember): number {
  return calls.filter(({ runs }) => runs.some((run) => run.number === number)).length;
}

/** Passes time at a member, up to so much. */
function takes({ cluster, random }: CallingWorld, { process }: SimMember, mostMs: Millis) {
  return new Promise<void>((resolve) => {
    cluster.world.after(randomBetween(random, 0, mostMs), () => process.perform(resolve));
  });
}

/** Offers all services at a member; while it `isOdd` handlers lose calls now and then. */
function offerAll(
  world: CallingWorld,
  member: SimMember,
  isOdd: () => boolean = () => false,
): void {
  const work = async () => {
    await takes(world, member, 30);
    const chance = isOdd() ? world.random.next() : 1;
    if (chance < 0.02) {
      throw new ClusterError("WORKER_LOST", "lost", { details: { outcome: "unknown" } });
    }
    if (chance < 0.05) throw new TypeError("on purpose");
  };
  world.offer(member, "work", work);
  world.offer(member, "narrow", work, 2);
  world.offer(member, NESTED, (context) => world.callWithin(context, member, "narrow"));
}

/** One member dies, leaves, stalls or is cut off; who is gone comes back. */
async function harm(
  world: CallingWorld,
  mayKill: boolean,
  isOdd: () => boolean,
): Promise<void> {
  const { cluster, random } = world;
  const [victim] = sample(random, cluster.running, 1) as [SimMember];
  const { number, process } = victim;
  const restart = async () => {
    await cluster.world.run(randomBetween(random, 0, 1_000));
    const member = await cluster.start(number);
    offerAll(world, member, isOdd);
    world.load(["work", "narrow", NESTED], 40, () => !isOdd());
  };
  switch (mayKill ? randomBelow(random, 2) : 2 + randomBelow(random, 2)) {
    case 0:
      process.kill();
      return await restart();
    case 1:
      cluster.world.cuts.heal();
      await cluster.leave(number);
      return await restart();
    case 2:
      return world.stall(victim, randomBetween(random, 10, 1_500));
    case 3:
      cluster.world.cuts.cut(number, 1 + number % NODES);
      return cluster.world.after(randomBetween(random, 10, 2_000), () => cluster.world.cuts.heal());
  }
}
