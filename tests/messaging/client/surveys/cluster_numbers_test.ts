import { assert, assertEquals } from "@std/assert";
import {
  ClusterNumbers,
  type NumbersView,
  type SurveyAccess,
} from "../../../../lib/messaging/client/surveys/mod.ts";
import {
  ClusterError,
  type Json,
  type JsonObject,
  LatencyHistogram,
} from "../../../../lib/base/core/mod.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { ROUND_TRIP_MEMBERS } from "../../../../lib/messaging/client/surveys/limits.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** What a member answers: its uptime in seconds, its calls, and what it says beside. */
function answer(seconds: number, ok: number, failed: number, more: Json[] = []): Json {
  const latency = new LatencyHistogram();
  for (let call = 0; call < ok; call++) latency.add(call < 10 ? 100 : 2);
  return JSON.parse(JSON.stringify({
    version: "0.1.0",
    uptimeMs: seconds * 1_000,
    metrics: [
      ["muster_calls_total", ok, { service: "a", outcome: "ok" }],
      ["muster_calls_total", failed, { service: "a", outcome: "TIMEOUT" }],
      ["muster_calls_per_second", 7, { outcome: "ok" }],
      ["muster_calls_per_second", 3, { outcome: "failed" }],
      ["muster_call_seconds", { sumMs: latency.sumMs, counts: latency }, { service: "a" }],
      ["process_cpu_seconds_total", seconds / 2],
      ...more,
    ],
  }));
}

/** Members that answer as they are told, by id. */
function accessTo(
  answers: Readonly<Record<string, Json | Error>>,
  states: Readonly<Record<string, string>> = {},
): SurveyAccess {
  const members = Object.keys(answers)
    .map((id) => ({ id, name: `n${id}`, state: states[id] ?? "alive" }));
  return {
    timeoutMs: 1_000,
    ask: () => Promise.resolve({ master: "1", term: 2, members }),
    client: {
      call: ({ node }) => {
        const told = answers[node ?? ""] as Json | Error;
        return told instanceof Error ? Promise.reject(told) : Promise.resolve(told);
      },
    },
  };
}

const numbersOf = ({ members }: NumbersView, index = 0) => members[index]?.numbers;

Deno.test("the members of a secured cluster tell how old their policy is, and the oldest counts", async () => {
  const aged = (seconds: number) => answer(9, 0, 0, [["muster_policy_age_seconds", seconds]]);
  const look = (answers: Readonly<Record<string, Json>>) =>
    new ClusterNumbers(new ManualClock()).look(accessTo(answers));
  const secured = await look({ 1: aged(0), 2: aged(4) });
  assertEquals([numbersOf(secured, 1)?.policyAgeMs, secured.totals.policyAgeMs], [4_000, 4_000]);
  assertEquals((await look({ 1: answer(9, 0, 0) })).totals.policyAgeMs, null);
});

Deno.test("rates cover the time between polls, or the last ten seconds at first", async () => {
  const numbers = new ClusterNumbers(new ManualClock());
  const first = await numbers.look(accessTo({ 1: answer(100, 10, 0) }));
  const { callsPerSecond, failuresPerSecond, p50Ms, cpu } = numbersOf(first) ?? {};
  assertEquals([callsPerSecond, failuresPerSecond, cpu], [10, 3, null]);
  assert(Math.abs((p50Ms ?? 0) - 100) < 13);
  const then = numbersOf(await numbers.look(accessTo({ 1: answer(102, 50, 4) })));
  assertEquals([then?.callsPerSecond, then?.failuresPerSecond, then?.cpu], [22, 2, 0.5]);
  // The ten slow calls were before.
  assert((then?.p99Ms ?? 100) < 3);
  const idle = numbersOf(await numbers.look(accessTo({ 1: answer(103, 50, 4) })));
  assertEquals([idle?.callsPerSecond, idle?.p50Ms, idle?.p99Ms], [0, null, null]);
});

Deno.test("what members count in seconds is told in milliseconds, as people read it", async () => {
  const more: Json[] = [
    ["muster_round_trip_seconds", 0.25, { name: "eve" }],
    ["muster_round_trip_seconds", 0.001, { name: "bob" }],
    ["muster_loop_lag_seconds", 0.5],
    ["muster_links", 3, { channel: "data" }],
    ["muster_links", 2, { channel: "control" }],
  ];
  const numbers = new ClusterNumbers(new ManualClock());
  const told = numbersOf(await numbers.look(accessTo({ 1: answer(100, 10, 0, more) })));
  assertEquals(told?.roundTripsMs, { eve: 250, bob: 1 });
  assertEquals([told?.loopLagMs, told?.links, told?.uptimeMs], [500, 5, 100_000]);
  const crowd = Object.fromEntries(
    Array.from({ length: ROUND_TRIP_MEMBERS + 1 }, (_, at) => [at + 1, answer(100, 10, 0, more)]),
  );
  assertEquals(numbersOf(await numbers.look(accessTo(crowd)))?.roundTripsMs, {});
});

Deno.test("a member that was started again begins anew", async () => {
  const numbers = new ClusterNumbers(new ManualClock());
  await numbers.look(accessTo({ 1: answer(100, 50, 0) }));
  const again = numbersOf(await numbers.look(accessTo({ 1: answer(1, 2, 0) })));
  assertEquals([again?.callsPerSecond, again?.cpu, again?.uptimeMs], [10, null, 1_000]);
});

Deno.test("a silent member has no numbers, but a reason", async () => {
  const numbers = new ClusterNumbers(new ManualClock());
  const view = await numbers.look(accessTo({
    1: answer(10, 1, 0, [
      ["muster_is_master", 1],
      ["muster_applied_index", 90],
      ["muster_follower_lag_entries", 3, { name: "n4" }],
    ]),
    2: new ClusterError("UNREACHABLE", "it is down"),
    3: new ClusterError("TIMEOUT", "it took too long"),
    4: answer(10, 0, 0, [["muster_applied_index", 87]]),
    5: answer(10, 0, 0),
    6: "nonsense",
  }));
  assertEquals(view.members.map(({ error }) => error), [
    null,
    "it is down",
    "it took too long",
    null,
    null,
    null,
  ]);
  assertEquals(view.members.map(({ numbers }) => numbers?.lag), [
    0,
    undefined,
    undefined,
    3,
    null,
    null,
  ]);
  const { totals: { callsPerSecond, appliedIndex, lag, version } } = view;
  assertEquals([callsPerSecond, appliedIndex, lag, version], [30, 90, 3, "0.1.0"]);
  assert(Math.abs((view.totals.p50Ms ?? 0) - 100) < 13);
});

Deno.test("three nodes report their statistics, and the master its commit latency", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b", "c");
  assert(a !== undefined && b !== undefined);
  b.handle("greet", (name) => `Hello ${name}`);
  const client = await cluster.client(a);
  const access: SurveyAccess = {
    client,
    timeoutMs: 2_000,
    ask: async (message) => await client.request(message, 2_000),
  };
  const numbers = new ClusterNumbers({
    now: () => performance.now(),
    wallTime: () => Date.now(),
    setTimer: () => ({ cancel: () => {} }),
  });
  await numbers.look(access);
  for (let call = 0; call < 5; call++) await a.call("greet", "Ada", { node: b.id });
  await a.kv.put("color", "blue");
  const view = await numbers.look(access);
  assertEquals(view.members.map(({ member, numbers }) => [member.name, numbers === null]), [
    ["a", false],
    ["b", false],
    ["c", false],
  ]);
  const [ofA, ofB] = [numbersOf(view, 0), numbersOf(view, 1)];
  assert(ofB !== undefined && ofB !== null && ofB.callsPerSecond > 0 && ofB.p50Ms !== null);
  assertEquals(view.totals.callsPerSecond, ofB.callsPerSecond);
  assertEquals([ofA?.callsPerSecond, ofA?.lag, ofB.commitMs], [0, 0, null]);
  assert((ofA?.commitMs ?? 0) > 0 && (ofA?.residentBytes ?? 0) > 1e6 && (ofA?.links ?? 0) > 2);
  assertEquals([view.health.level, view.master, ofB.version], ["good", a.id, ofA?.version]);
});

Deno.test("a value that no member reports is null rather than 0, and partial reports are summed", async () => {
  const look = (answers: Readonly<Record<string, Json>>) =>
    new ClusterNumbers(new ManualClock()).look(accessTo(answers));
  const silent = await look({ 1: answer(9, 0, 0) });
  for (const told of [numbersOf(silent), silent.totals]) {
    assertEquals([told?.loopLagMs, told?.residentBytes, told?.cpu], [null, null, null]);
  }
  const own = (lag: number, bytes: number): Json[] => [
    ["muster_loop_lag_seconds", lag],
    ["process_resident_memory_bytes", bytes],
  ];
  const { totals } = await look({
    1: answer(9, 0, 0, own(0.002, 100)),
    2: answer(9, 0, 0, own(0.5, 20)),
    3: answer(9, 0, 0),
  });
  assertEquals([totals.loopLagMs, totals.residentBytes], [500, 120]);
});

Deno.test("only members that are alive or suspect are polled", async () => {
  const answers = {
    1: answer(9, 0, 0),
    2: answer(9, 0, 0),
    3: answer(9, 0, 0),
    4: answer(9, 0, 0),
  };
  const access = accessTo(answers, { 2: "suspect", 3: "dead", 4: "left" });
  const { members } = await new ClusterNumbers(new ManualClock()).look(access);
  assertEquals(members.map(({ numbers }) => numbers !== null), [true, true, false, false]);
});

Deno.test("calls that run are told from those that wait, and the versions from one another", async () => {
  const inFlight = (running: number, waiting: number): Json[] => [
    ["muster_calls_in_flight", running, { state: "running" }],
    ["muster_calls_in_flight", waiting, { state: "waiting" }],
  ];
  const older = { ...answer(9, 0, 0, inFlight(1, 1)) as JsonObject, version: "0.0.9" };
  const access = accessTo({ 1: answer(20, 0, 0, inFlight(3, 2)), 2: older, 3: older });
  const view = await new ClusterNumbers(new ManualClock()).look(access);
  assertEquals([numbersOf(view)?.running, numbersOf(view)?.waiting], [3, 2]);
  const { running, waiting, version, uptimeMs } = view.totals;
  assertEquals([running, waiting, version, uptimeMs], [5, 4, "0.0.9, 0.1.0", 20_000]);
});

Deno.test("commit latency covers the time since the last poll, or else all commits", async () => {
  const commits = (slow: number, fast: number, isMaster = 1): Json => {
    const latency = new LatencyHistogram();
    for (let commit = 0; commit < slow; commit++) latency.add(100);
    for (let commit = 0; commit < fast; commit++) latency.add(2);
    const times = JSON.parse(JSON.stringify({ sumMs: latency.sumMs, counts: latency }));
    return [["muster_commit_seconds", times], ["muster_is_master", isMaster]];
  };
  const numbers = new ClusterNumbers(new ManualClock());
  let seconds = 0;
  const look = async (told: Json) => {
    const access = accessTo({ 1: answer(++seconds, 0, 0, told as Json[]) });
    return Math.round((numbersOf(await numbers.look(access))?.commitMs ?? 0) / 50);
  };
  assertEquals([await look(commits(9, 0)), await look(commits(9, 5))], [2, 0]);
  assertEquals(await look(commits(9, 5)), 2, "none since: those of before");
  assertEquals(await look(commits(9, 5, 0)), 0, "another is the master");
});

Deno.test("two polls at the same instant give the same rates as a first poll", async () => {
  const numbers = new ClusterNumbers(new ManualClock());
  const look = async () => numbersOf(await numbers.look(accessTo({ 1: answer(100, 10, 0) })));
  assertEquals((await look())?.callsPerSecond, 10);
  const again = await look();
  assertEquals([again?.callsPerSecond, again?.cpu], [10, null]);
});
