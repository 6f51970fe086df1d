import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { type Json, type JsonObject, type NodeId, sleep } from "../../../../lib/base/core/mod.ts";
import { ClusterVersion } from "../../../../lib/cluster/state/mod.ts";
import { StandbyKeeper } from "../../../../lib/hosting/apps/master/standby/mod.ts";
import { HOLD_MS } from "../../../../lib/hosting/apps/standby/limits.ts";
import { OutgoingRounds } from "../../../../lib/hosting/apps/standby/member/outgoing_rounds.ts";
import { ResponseGate } from "../../../../lib/hosting/apps/standby/member/response_gate.ts";
import type { HolderReport } from "../../../../lib/hosting/apps/standby/mod.ts";
import { METRICS_SERVICE } from "../../../../lib/monitoring/metrics/mod.ts";
import { prometheusText } from "../../../../lib/monitoring/metrics/prometheus/mod.ts";
import { assertRun, DAEMON, inject } from "../deploy_world.ts";
import { Faults } from "../placement/placement_world.ts";
import { MAX_LOSS_MS, STANDBY_FILE, StandbyWorld, WAITING_FILE } from "./standby_world.ts";

/** `MUSTER_SEED=N` tries other orders and timings. */
const SEED = Number(Deno.env.get("MUSTER_SEED") ?? 1);
const MACHINES = [1, 2, 3];
const LOSSLESS = "no acknowledged write was lost";

/** node1 is the holder, node2 a standby that is in sync, and node3 the master. */
async function inSync(file = WAITING_FILE, seed = 1): Promise<StandbyWorld> {
  using onFailure = new DisposableStack();
  const world = onFailure.use(await StandbyWorld.deployed(seed, file));
  await world.succeed("transfer", "node3");
  await world.machines.pass(5_000);
  await world.syncs(1, 2);
  onFailure.move();
  return world;
}

/** How long each response was held, of the writes that are made while `ms` pass. */
async function holdsDuring(world: StandbyWorld, ms: number): Promise<number[]> {
  const from = world.writes.length;
  await world.machines.pass(ms);
  const writes = world.writes.slice(from);
  await world.machines.pass(2 * HOLD_MS);
  return writes.map(({ heldMs = Infinity }) => heldMs);
}

/** Lets `onReport` decide how each report reaches the master: `deliver` may be called at will. */
function interceptReports(
  onReport: (deliver: () => Promise<boolean>, report: HolderReport) => Promise<boolean>,
): Disposable {
  return inject(
    StandbyKeeper.prototype,
    "renew",
    (renew) =>
      function (this: StandbyKeeper, from: NodeId, report) {
        return onReport(() => renew.call(this, from, report), report);
      },
  );
}

async function checkIsolatedHolder(): Promise<void> {
  using world = await inSync();
  assertRun(
    await world.run("status", "--verbose"),
    0,
    "shop: the standby on node2 is in sync, and has every acknowledged write",
    "fails over after a pause, with every acknowledged write",
  );
  const metrics = prometheusText(JSON.parse(await world.succeed("call", "node3", METRICS_SERVICE)));
  assertStringIncludes(metrics, 'muster_standby_in_sync{app="shop"} 1');
  world.machines.world.cuts.partition([[1], [2, 3]]);
  await world.syncs(2, 3);
  assertEquals(world.losses.length, 1);
  world.machines.world.cuts.heal();
  await world.machines.pass(10_000);
  assertRun(await world.run("status"), 0, LOSSLESS, "jobs and WebSockets");
}

Deno.test("a holder without a quorum acknowledges nothing that is lost", checkIsolatedHolder);

Deno.test("the checks catch a response that does not wait", async () => {
  using _bug = inject(ResponseGate.prototype, "pass", () => () => Promise.resolve());
  await assertRejects(checkIsolatedHolder, Error, "an acknowledged write is lost");
});

Deno.test("a plan says when responses begin to wait, which needs cluster version 9", async () => {
  using world = await StandbyWorld.start();
  const programs = { app: { ...DAEMON, http: { port: 8080 } } };
  const plan = (standby: Json) =>
    world.deploy({ version: "v1" }, { ...STANDBY_FILE, standby, programs }, "--dry-run");
  assertRun(await plan(true), 0, "loses no acknowledged write", "jobs and", "standby as in sync");
  assertRun(await plan({ wait: false }), 0, "asynchronous standby as ready");

  // A member of 0.8.0 would refuse the field, and its proxy would hold nothing.
  const status = { current: 8, behind: ["node2"] };
  using _old = inject(ClusterVersion.prototype, "read", () => () => Promise.resolve(status));
  using _unknown = inject(ClusterVersion.prototype, "require", (require) => {
    return function (this: ClusterVersion, version, feature) {
      return require.call({ known: 8, read: () => this.read() }, version, feature);
    };
  });
  assertRun(await plan(true), 0, "asynchronous standby as ready");
  for (const wait of [true, false]) {
    assertRun(await plan({ wait }), 1, '"wait" needs Muster 0.9.0 on every member');
  }
});

Deno.test("a dead standby delays responses once, and is in sync after its return", async () => {
  using world = await inSync();
  world.process(2).silence();
  const holds = await holdsDuring(world, 40_000);
  assert(Math.max(...holds) < HOLD_MS + 200, holds.join());
  assertEquals(new Set(holds.slice(5)), new Set([0]));
  await world.boot(2);
  await world.syncs(1, 2, 30_000);
});

Deno.test("without the standby, a response waits for a later sync of the holder's disk", async () => {
  using world = await inSync();
  const { clock } = world.process(1);
  const files = world.machines.fileSystem(1);
  let flushes = 0;
  files.flush = () => (flushes++, sleep(clock, 1_000));
  world.process(2).silence();
  const holds = await holdsDuring(world, 20_000);
  assert(holds.slice(1).every((ms) => ms >= 1_000 && ms < HOLD_MS + 300), holds.join());
  assert(flushes < holds.length, `${flushes} syncs for ${holds.length} responses`);

  files.flush = () => Promise.reject(new Error("the disk has failed"));
  await world.machines.pass(2_000);
  assertEquals(new Set(await holdsDuring(world, 2_000)), new Set([Infinity]));
});

Deno.test("a standby that is behind needs a command, even if an old claim arrives", async () => {
  using world = await inSync();
  let claim = () => Promise.resolve(false);
  using _kept = interceptReports((deliver, { isInSync }) => {
    if (isInSync) claim = deliver;
    return deliver();
  });
  await world.machines.pass(3_000);
  world.machines.fileSystem(2).freeBytes = 0;
  await world.machines.pass(5_000);
  assert(await world.machines.until(claim()));
  world.process(1).kill();
  world.machines.fileSystem(2).freeBytes = 2 ** 40;
  await world.machines.pass(60_000);
  assertEquals(world.running, "");
  assertStringIncludes((await world.standbyView()).problem!, "the standby is not in sync: to");
  const adoption = await world.run("volume", "adopt", "shop/db", "node2");
  assertRun(adoption, 0, "node2: writes since 20");
  await world.syncs(2, 3);
});

Deno.test("a standby that is behind takes over within a maxLossMs that is set", async () => {
  using world = await inSync({ ...WAITING_FILE, standby: { maxLossMs: MAX_LOSS_MS } });
  world.machines.fileSystem(2).freeBytes = 0;
  await world.machines.pass(5_000);
  assertRun(await world.run("volume", "list"), 0, "may lack acknowledged writes, and takes over w");
  world.process(1).kill();
  world.machines.fileSystem(2).freeBytes = 2 ** 40;
  await world.syncs(2, 3);
  assertRun(await world.run("status"), 0, "node2: writes since 20");
});

Deno.test("a standby whose disk has gone back is behind until it has caught up", async () => {
  using world = await inSync();
  const restoreDisk = world.snapshot(2);
  await world.machines.pass(5_000);
  await world.succeed("stop", "shop/app");
  await world.machines.pass(3_000);
  restoreDisk();
  world.machines.fileSystem(2).freeBytes = 0;
  await world.machines.pass(15_000);
  assertEquals((await world.standbyView()).isInSync, false);
});

Deno.test("a large file stalls responses ever more rarely, and status names it", async () => {
  using world = await inSync();
  const slowest = { path: "files/video", bytes: 2 ** 31 };
  let delayMs = () => 5_000;
  using _slow = inject(
    OutgoingRounds.prototype,
    "catchUp",
    (catchUp) =>
      async function (this: OutgoingRounds) {
        const ms = delayMs();
        const value = ms > 0 ? slowest : undefined;
        Object.defineProperty(this, "largest", { value, configurable: true });
        if (ms > 0) await sleep(world.process(1).clock, ms);
        await catchUp.call(this);
      },
  );
  const stalls = (holds: number[]) =>
    holds.filter((ms, at) => ms >= HOLD_MS && (holds[at - 1] ?? 0) < HOLD_MS).length;
  assertEquals(stalls(await holdsDuring(world, 45_000)), 1);
  const status = await world.run("status");
  assertRun(status, 0, 'copying "files/video" (2048 MiB) keeps it from', '{"wait": false}');
  assertStringIncludes(await world.succeed("status", "--json"), "STANDBY_FAILING");

  // Now rounds are quick whenever no response waits for them.
  delayMs = () => world.record?.standby?.isInSync ? 5_000 : 0;
  assertEquals(stalls(await holdsDuring(world, 120_000)), 3);
  delayMs = () => 0;
  await world.syncs(1, 2, 130_000);

  // Rounds that each stay within the limit.
  delayMs = () => 300;
  const holds = await holdsDuring(world, 20_000);
  assert(Math.max(...holds) < HOLD_MS, holds.join());
  assertEquals(new Set(holds.slice(15)), new Set([0]));

  // Quick rounds come between the slow ones.
  delayMs = () => 0;
  await world.syncs(1, 2, 330_000);
  for (let stall = 0; stall < 3; stall++) {
    assert(world.record?.standby?.isInSync);
    const delays = [400];
    delayMs = () => delays.pop() ?? 0;
    await world.machines.pass(1_000);
    await world.until(() => delays.length === 0, () => "no round");
    await world.machines.pass(2_000);
  }
  assert(!world.record?.standby?.isInSync);
});

Deno.test("a restart and a handover stay in sync, but a release that does not wait does not", async () => {
  using world = await inSync();
  const seen = new Set<string>();
  world.onWrite = ({ standby }) => seen.add(`${standby?.isInSync}`);
  await world.reboot(1);
  await world.machines.pass(10_000);
  await world.succeed("volume", "move", "shop/db", "node2");
  assertRun(await world.deploy({ version: "v2" }, WAITING_FILE), 0);
  await world.syncs(2, 1);
  assertEquals([...seen], ["true"]);

  const volumes = { ...STANDBY_FILE["volumes"] as object, extra: { path: "extra" } };
  for (const file of [STANDBY_FILE, { ...WAITING_FILE, volumes }]) {
    seen.clear();
    world.onWrite = ({ rollouts, standby }) =>
      seen.add(`${rollouts[0]?.step} ${standby?.isInSync}`);
    assertRun(await world.deploy({ version: "bad", fails: { app: MACHINES } }, file), 1);
    assert(seen.has("switch undefined") && !seen.has("switch true"), [...seen].join());
    await world.syncs(2, 1);
  }

  world.onWrite = () => {};
  world.write({ version: "v3" }, STANDBY_FILE);
  const deploy = world.start(["deploy", "/shop"]);
  await world.until(() => world.ran("install", "v3").includes(2), () => "no install");
  world.process(2).kill();
  assertRun(await world.machines.until(deploy.done), 1, "after the failover");
  await world.syncs(1, 3);
  assertRun(await world.run("status"), 0, LOSSLESS);
});

Deno.test("no failover in sync loses an acknowledged write, with faults in any order", async () => {
  using world = await inSync(WAITING_FILE, SEED);
  const { machines } = world;
  const faults = new Faults(world, MACHINES);
  const delivered: { at: number; deliver: () => Promise<boolean> }[] = [];
  using _unreliable = interceptReports(async (deliver) => {
    const at = machines.world.now;
    delivered.push({ at, deliver });
    const fate = faults.pick(["late", "unanswered", "duplicate", ...Array(9).fill("normal")]);
    const earlier = faults.pick(delivered.filter((each) => each.at > at - 10_000));
    const answer = fate !== "late" && await deliver();
    if (fate === "duplicate") earlier.deliver().catch(() => {});
    return answer && fate !== "unanswered";
  });
  const wait = () => machines.pass(40_000);
  const cut = (from: number) => {
    machines.world.cuts.cut(from, faults.pick(MACHINES.filter((each) => each !== from)));
  };
  const fillDisk = async (machine: number) => {
    machines.fileSystem(machine).freeBytes = 0;
    await machines.pass(faults.pick([600, 5_000]));
    machines.fileSystem(machine).freeBytes = 2 ** 40;
  };
  const isolateHolder = async () => {
    const { holder } = world;
    machines.world.cuts.partition([[holder], MACHINES.filter((each) => each !== holder)]);
    await wait();
    machines.world.cuts.heal();
  };
  const adopt = () => faults.start("volume", "adopt", "shop/db", `node${world.standby || 1}`);
  const move = () => faults.start("volume", "move", "shop/db", `node${faults.pick(MACHINES)}`);
  const files: JsonObject[] = [WAITING_FILE, WAITING_FILE, WAITING_FILE, STANDBY_FILE];
  await faults.run(30, {
    victims: () => [world.holder, world.holder, world.standby || 1],
    file: () => faults.pick(files),
    more: (victim) => [
      () => faults.freeze(victim),
      () => cut(victim),
      () => fillDisk(victim),
      ...[adopt, move, isolateHolder, isolateHolder, wait],
    ],
  });
  await faults.undrain(MACHINES);
  await machines.pass(30_000);
  assertRun(await world.deploy({ version: "v1" }, WAITING_FILE), 0);
  await world.syncs(world.holder, undefined, 330_000);
  await isolateHolder();
  await world.syncs(world.holder);
  assert(world.writes.some(({ isLostInSync }) => isLostInSync));
});
