/** Follows a simulated cluster from one host to three, and back to one. */
import {
  assert,
  assertEquals,
  assertMatch,
  assertNotMatch,
  assertStringIncludes,
} from "@std/assert";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import {
  type CopiedVolume,
  copyId,
  newGeneration,
  withCopy,
  withoutCopy,
} from "../../../lib/hosting/apps/copies/mod.ts";
import { noteRedundancy, ONE_COPY_NOTE } from "../../../lib/hosting/apps/first_host.ts";
import { newRecord } from "../../../lib/hosting/apps/master/starts.ts";
import type { AppRecord } from "../../../lib/hosting/apps/records.ts";
import { volumeViews } from "../../../lib/hosting/apps/volumes/mod.ts";
import { volumeFaults } from "../../../lib/monitoring/problems/volume_rules.ts";
import { METRICS_SERVICE } from "../../../lib/monitoring/metrics/mod.ts";
import { prometheusText } from "../../../lib/monitoring/metrics/prometheus/mod.ts";
import type { ProblemList } from "../../../lib/monitoring/problems/mod.ts";
import { assertRun, DAEMON, DeployWorld } from "./deploy_world.ts";
import { FLAGS, STANDBY_FILE, StandbyWorld } from "./standby/standby_world.ts";

const V1 = { version: "v1" };
const REPLICATED: JsonObject = { programs: { app: { ...DAEMON, replicas: 2 } } };

/** The problems of applications, like `STANDBY_FAILING warning`. */
async function problemsOf(world: DeployWorld): Promise<string[]> {
  const { problems }: ProblemList = JSON.parse(await world.succeed("status", "--json")).attention;
  return problems.filter(({ subject }) => subject.app !== undefined)
    .map(({ code, severity }) => `${code} ${severity}`);
}

async function metricsOf(world: DeployWorld): Promise<string> {
  return prometheusText(JSON.parse(await world.succeed("call", "node1", METRICS_SERVICE)));
}

/** Deploys to the only host, and checks that nothing complains of that. */
async function deployAlone(world: DeployWorld, file: JsonObject): Promise<void> {
  const deploy = await world.deploy(V1, file);
  assertRun(deploy, 0, "follow by themselves");
  assertNotMatch(deploy.out + deploy.err, /warning|needs|quorum/i);
  await world.machines.pass(60_000);
  assertEquals(await problemsOf(world), []);
  const { problems, warnings } = await world.view();
  assertEquals({ problems, warnings }, { problems: [], warnings: undefined });
  const status = await world.run("status");
  assertEquals(status.err.match(/With three|stops/g), ["With three"]);
}

async function grow(world: DeployWorld): Promise<void> {
  for (const machine of [2, 3]) await world.add(machine, "--voter", FLAGS);
  await world.machines.pass(30_000);
  assertEquals(await problemsOf(world), []);
  assertNotMatch((await world.run("status")).err, /With three/);
}

async function removeHost(world: DeployWorld, machine: number): Promise<void> {
  await world.succeed("remove", `node${machine}`, "--force");
  world.process(machine).kill();
  world.nodes.delete(machine);
  await world.machines.pass(15_000);
}

/** Removes the other hosts, and restarts the first, so that only its stored state remembers. */
async function shrink(world: DeployWorld): Promise<void> {
  for (const machine of [3, 2]) await removeHost(world, machine);
  await world.reboot(1);
  await world.machines.pass(60_000);
}

Deno.test("a standby is no problem on the first host, follows new hosts, and is missed", async () => {
  using world = await StandbyWorld.start(1, []);
  await deployAlone(world, STANDBY_FILE);
  assertRun(await world.run("volume", "list"), 0, "standby follows when hosts join");
  assertNotMatch(await metricsOf(world), /^muster_standby_ready/m);

  await grow(world);
  await world.protects(1);

  await shrink(world);
  assertEquals(await problemsOf(world), ["STANDBY_FAILING warning"]);
  assertMatch(await metricsOf(world), /^muster_standby_ready{app="shop"} 0/m);
});

Deno.test("replicas are no problem on the first host, follow new hosts, and are missed", async () => {
  using world = await DeployWorld.of([FLAGS]);
  await deployAlone(world, REPLICATED);
  assertMatch(await metricsOf(world), /^muster_app_replicas_missing{.*} 0/m);

  await grow(world);
  assertMatch(world.running, /^1:v1 [23]:v1$/);

  await shrink(world);
  assertEquals(await problemsOf(world), ["REPLICAS_MISSING warning"]);
  assertMatch(await metricsOf(world), /^muster_app_replicas_missing{.*} 1/m);
});

Deno.test("a host that is removed before it has run anything is not missed", async () => {
  using world = await DeployWorld.of([FLAGS]);
  assertRun(await world.deploy({ ...V1, fails: { install: [2] } }, REPLICATED), 0);
  await world.add(2, "--voter", FLAGS);
  await world.machines.pass(30_000);
  assert((await problemsOf(world)).includes("REPLICAS_MISSING warning"));
  await removeHost(world, 2);
  assertEquals(await problemsOf(world), []);
});

Deno.test("copies are no problem on the first host, unless it has had others", () => {
  const ada = { id: "1", name: "ada" };
  const first = { id: "id", epoch: 0, kind: "copies", path: "data", holder: ada } as const;
  const alone: CopiedVolume = { ...first, copies: newGeneration(3, ada, 0) };
  const grown = withCopy(alone, { id: "2", name: "bob" }, 1);
  const copy = {
    id: copyId(alone, alone.copies.placed[0]!),
    isPrimary: true,
    isReady: true,
    note: ONE_COPY_NOTE,
  };
  const reports = [{ app: "db", programs: [{ copy }] }];
  const host = { ...ada, isPresent: true, boot: "boot", reports, copies: [], tags: {} };
  const application = { volumes: { data: { path: "data", copies: 3 } }, programs: { app: DAEMON } };
  const deployed = {
    ...newRecord("db"),
    live: { release: 1 },
    releases: [{ number: 1, application }],
  } as unknown as AppRecord;
  const cases = [
    { history: [alone], hosts: [host], codes: [] },
    { history: [alone], hosts: [host, { ...host, id: "2" }], codes: ["COPY_MISSING"] },
    { history: [alone, grown, withoutCopy(grown, "2")], hosts: [host], codes: ["COPY_MISSING"] },
  ];
  for (const { history, hosts, codes } of cases) {
    let record = deployed;
    for (const data of history) record = noteRedundancy({ ...record, volumes: { data } });
    const [volume] = volumeViews(record, hosts as never);
    const faults = volumeFaults({ members: [] } as never, volume!, { down: [], justDown: [] });
    assertEquals([...faults].map(({ code }) => code), codes);
    assertEquals(volume?.replication?.wanted, 3);
    assertEquals(volume?.replication?.warnings.length, 2 * codes.length);
  }
  const monitor = new URL("../../../lib/hosting/postgres/monitor.py", import.meta.url);
  assertStringIncludes(Deno.readTextFileSync(monitor), `"${ONE_COPY_NOTE}"`);
});
