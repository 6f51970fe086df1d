/** Follows a simulated cluster from one host to three, and back to one. */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import {
  type CopiedVolume,
  copyId,
  newGeneration,
  withCopy,
  withoutCopy,
} from "../../../../lib/hosting/apps/copies/mod.ts";
import { noteRedundancy } from "../../../../lib/hosting/apps/first_host.ts";
import { newRecord } from "../../../../lib/hosting/apps/master/starts.ts";
import type { AppRecord } from "../../../../lib/hosting/apps/records.ts";
import { volumeViews } from "../../../../lib/hosting/apps/volumes/mod.ts";
import { LINK_KEY } from "../../../../lib/hosting/postgres/mod.ts";
import { readAnswer } from "../../../../lib/hosting/workers/programs/copy_probe.ts";
import { volumeFaults } from "../../../../lib/monitoring/health/volume_rules.ts";
import { METRICS_SERVICE } from "../../../../lib/monitoring/metrics/mod.ts";
import { prometheusText } from "../../../../lib/monitoring/metrics/prometheus/mod.ts";
import type { Health } from "../../../../lib/monitoring/health/mod.ts";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";
import { FLAGS, STANDBY_FILE, StandbyWorld } from "../standby/standby_world.ts";

const V1 = { version: "v1" };
const REPLICATED: JsonObject = { programs: { app: { ...DAEMON, replicas: 2 } } };

/** The problems of applications, like `STANDBY_FAILING warning`. */
async function problemsOf(world: DeployWorld): Promise<string[]> {
  const { problems }: Health = JSON.parse(await world.succeed("status", "--json")).attention;
  return problems.filter(({ subject }) => subject.app !== undefined)
    .map(({ code, severity }) => `${code} ${severity}`);
}

async function metricsOf(world: DeployWorld): Promise<string> {
  return prometheusText(JSON.parse(await world.succeed("call", "node1", METRICS_SERVICE)));
}

/** Deploys to the only host, and checks that nothing complains of that. */
async function deployAlone(world: DeployWorld, file: JsonObject): Promise<void> {
  const deploy = await world.deploy(V1, file);
  assertRun(deploy, 0, "that you have configured follow by themselves");
  assertNotMatch(deploy.out + deploy.err, /warning|needs|quorum/i);
  await world.machines.pass(60_000);
  assertEquals(await problemsOf(world), []);
  const view = await world.view();
  assertEquals([faultsOfApp(view), view.warnings], [[], undefined]);
  const status = await world.run("status");
  assertEquals(status.out.match(/With three|stops/g), ["With three"]);
}

async function grow(world: DeployWorld): Promise<void> {
  for (const machine of [2, 3]) await world.add(machine, "--voter", FLAGS);
  await world.machines.pass(30_000);
  assertEquals(await problemsOf(world), []);
  assertNotMatch((await world.run("status")).out, /With three/);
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

const ADA = { id: "1", name: "ada" };
const ALONE: CopiedVolume = {
  id: "id",
  epoch: 0,
  kind: "copies",
  path: "data",
  holder: ADA,
  copies: newGeneration(3, ADA, 0),
};
const ONE_COPY = { note: "it has no standby", noteCode: "ONE_COPY" };

/** The state of a database whose volume has this history, and whose primary gives this answer. */
function databaseState(history: readonly CopiedVolume[], hostCount: number, answer: JsonObject) {
  const id = copyId(ALONE, ALONE.copies.placed[0]!);
  const copy = { id, ...readAnswer(200, JSON.stringify(answer)) };
  const reports = [{ app: "db", programs: [{ copy }] }];
  const host = { ...ADA, isPresent: true, boot: "boot", reports, copies: [], tags: {} };
  const hosts = [host, { ...host, id: "2" }].slice(0, hostCount);
  const volumes = { data: { path: "data", copies: 3 } };
  const application = { volumes, secrets: [LINK_KEY], programs: { app: DAEMON } };
  let record = {
    ...newRecord("db"),
    live: { release: 1 },
    releases: [{ number: 1, application }],
  } as unknown as AppRecord;
  for (const data of history) record = noteRedundancy({ ...record, volumes: { data } });
  const [volume] = volumeViews(record, hosts as never);
  const faults = volumeFaults({ members: [], placement: [] } as never, volume!, {
    down: [],
    justDown: [],
  });
  return { codes: [...faults].map(({ code }) => code), replication: volume?.replication };
}

Deno.test("copies are no problem on the first host, unless it has had others", () => {
  const grown = withCopy(ALONE, { id: "2", name: "bob" }, 1);
  const cases = [
    { history: [ALONE], hostCount: 1, expected: [] },
    { history: [ALONE], hostCount: 2, expected: ["COPY_MISSING"] },
    { history: [ALONE, grown], hostCount: 1, expected: ["COPY_MISSING"] },
  ];
  for (const { history, hostCount, expected } of cases) {
    const { codes, replication } = databaseState(history, hostCount, ONE_COPY);
    assertEquals(codes, expected);
    assertEquals(replication?.wanted, 3);
    assertEquals(replication?.warnings.length === 0, expected.length === 0);
  }
});

Deno.test("copies that were removed are missed, until the operator accepts one copy", () => {
  const grown = withCopy(ALONE, { id: "2", name: "bob" }, 1);
  const shrunk = [ALONE, grown, withoutCopy(grown, "2")];
  const { codes, replication } = databaseState(shrunk, 1, { note: "writes wait for a standby" });
  assertEquals(codes, ["COPY_MISSING"]);
  assertEquals(databaseState(shrunk, 1, ONE_COPY).codes, []);
  assertEquals(databaseState(shrunk, 2, ONE_COPY).codes, ["COPY_MISSING"]);
  assertMatch(
    replication!.warnings.join(),
    /writes wait.*muster postgres set db --accept-one-copy/,
  );
  assertNotMatch(databaseState(shrunk, 2, ONE_COPY).replication!.warnings.join(), /accept-one/);
});

Deno.test("a first host shows a primary's notes, except that it is the only copy", () => {
  const codesOf = (answer: JsonObject) => databaseState([ALONE], 1, answer).codes;
  assertEquals(codesOf({ note: "its disk is full" }), ["APP_NOTE"]);
  assertEquals(codesOf(ONE_COPY), []);
  const ofOldScripts = "commits are acknowledged with one copy, until it has a synchronous standby";
  assertEquals(codesOf({ note: ofOldScripts }), []);
});

Deno.test("a database that an operator has stopped needs a start, not a restore", () => {
  const copy = { id: copyId(ALONE, ALONE.copies.placed[0]!) };
  const reports = [{ app: "db", programs: [{ copy, override: { isStopped: true } }] }];
  const host = { ...ADA, isPresent: true, boot: "boot", reports, copies: [], tags: {} };
  const app = { ...DAEMON, tcp: { port: 5432, primary: "http://127.0.0.1:$PORT/" } };
  const application = { volumes: { data: { path: "data", copies: 3 } }, programs: { app } };
  const record = {
    ...newRecord("db"),
    live: { release: 1 },
    releases: [{ number: 1, application }],
    volumes: { data: { ...ALONE, copies: { ...ALONE.copies, hasBegun: true } } },
  } as unknown as AppRecord;
  const [volume] = volumeViews(record, [host] as never);
  assertEquals(volume?.problem, "it is stopped: run muster start db/app");
  assertEquals(volume?.replication?.phase, "stopped");

  // The loss of a copy that nobody has stopped is an outage.
  const [first] = ALONE.copies.placed;
  const placed = [first, { ...first, number: 2, member: { id: "gone", name: "gone" } }];
  const data = { ...ALONE, copies: { ...ALONE.copies, hasBegun: true, placed } };
  const [partly] = volumeViews({ ...record, volumes: { data } } as never, [host] as never);
  assertEquals(partly?.replication?.copies.map(({ role }) => role), ["stopped", "away"]);
  assertEquals(partly?.replication?.phase, undefined);
});
