/**
 * Tests the rules, root causes and planned work of `assess` on fabricated reports.
 *
 * Reports are what one survey (poll) of the cluster returns. A problem does not alert if planned
 * work, such as a deploy, explains it, or if it has the lowest severity, `advice`.
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { DEPLOYS_TAG } from "../../../lib/hosting/apps/protocol/mod.ts";
import { attentionLines } from "../../../lib/cli/commands/status/findings.ts";
import type { Metric } from "../../../lib/base/core/mod.ts";
import { Hold } from "../../../lib/cluster/state/mod.ts";
import { PROBLEM_CODES } from "../../../lib/monitoring/health/codes.ts";
import {
  EVENT_LISTED_MS,
  PLANNED_RESTART_MS,
  PLANNED_WORK_MS,
} from "../../../lib/monitoring/health/limits.ts";
import {
  assess,
  CounterSamples,
  isOver,
  needsAttention,
  NO_MEMORY,
  remember,
  type Snapshot,
} from "../../../lib/monitoring/health/mod.ts";
import { readMemberMetrics } from "../../../lib/base/wire/mod.ts";
import { ALERT_RULES } from "../../../scripts/dev/monitoring/alert_rules.ts";

const NOW = 1e12;
/** Sensitive output of a program, which may appear only in a problem's `detail`. */
const OUTPUT = "password=hunter2";

/** How a secured cluster of two members, ada (the master) and bob, differs from a healthy one. */
interface Scenario {
  /** The metrics that ada reports. */
  readonly metrics?: Metric[];
  /** The state of bob. A `forgotten` member is no longer in the member list. */
  readonly bob?: "dead" | "left" | "forgotten";
  /** How long ago bob's state changed. */
  readonly agoMs?: number;
  readonly master?: null;
  readonly apps?: object[];
  readonly drained?: object[];
  readonly backups?: object;
  readonly channels?: object[];
}

function snapshotOf(scenario: Scenario): Snapshot {
  const { master = "ada", bob = "alive", agoMs = 0, channels = [{ name: "ops" }] } = scenario;
  const members = Object.entries({ ada: "alive", bob }).filter(([, state]) => state !== "forgotten")
    .map(([name, state]) => ({ id: name, name, state, tags: { [DEPLOYS_TAG]: "true" } }));
  const samples = Map.groupBy(readMemberMetrics(scenario).samples, ({ name }) => name);
  const lists = {
    members: [],
    releases: [],
    placement: [],
    risks: [],
    privatePorts: [],
    sites: [],
    notes: [],
  };
  const apps = scenario.apps?.map((app) => ({ name: "shop", live: 1, ...lists, ...app })) ?? [];
  return {
    time: NOW,
    view: { master, members },
    stateSince: new Map([["bob", NOW - agoMs]]),
    masterSince: 0,
    status: { security: {} },
    members: [{ id: "ada", name: "ada", uptimeMs: 1_000, samples }],
    silent: new Map(),
    apps: { value: { apps, drained: scenario.drained } },
    backups: { value: scenario.backups },
    channels: { value: { channels } },
    memory: { open: [{ id: "MEMBER_DRAINED:bob", since: NOW }], outages: [] },
  } as unknown as Snapshot;
}

function rootCausesIn(scenario: Scenario): string[] {
  return assess(snapshotOf(scenario)).problems.flatMap(({ id, cause }) => cause ? [] : id);
}

const WEB = { program: "shop/web" };
const LOOPING: Metric = ["muster_program_crash_looping", 1, WEB];
const RUNNING: Metric = ["muster_program_crash_looping", 0, WEB];
const PORT: Metric = ["muster_http_port", 80, WEB];
const MAIL = { queue: "mail" };
const ADA = { name: "ada", state: "current", programs: ["web"] };
const RUNS = { program: "web", wanted: 1, missing: 0 };
const STOPPED = { ...RUNS, wanted: 0 };
const DATA = { app: "shop", name: "data", path: "data", copies: [] };
const ONE_COPY_READY = {
  wanted: 2,
  warnings: [OUTPUT],
  copies: [{ member: ADA, isReady: true }, { member: { name: "bob" }, isReady: false }],
};

function disk(freeBytes: number): Metric[] {
  return [["muster_disk_size_bytes", 1e11], ["muster_disk_free_bytes", freeBytes]];
}

function backupFault(kind: string): Scenario {
  return { backups: { faults: [{ kind, text: kind, reason: OUTPUT }] } };
}

/** For each Prometheus rule, a cluster in which it would fire. */
const FIRING: Record<string, Scenario> = {
  NoMaster: { master: null },
  NoQuorum: { metrics: [["muster_quorum", 0]] },
  MemberDown: { bob: "dead" },
  CrashLoop: { metrics: [LOOPING] },
  CheckFailing: { metrics: [RUNNING, ["muster_program_check_failing", 1, WEB]] },
  WebErrors: { metrics: [PORT, ["muster_http_requests_per_second", 1, { ...WEB, status: "5xx" }]] },
  ProxyFailing: { metrics: [["muster_http_proxy_restarts_total", 4]] },
  DiskLow: { metrics: disk(9e9) },
  ReleaseBehind: { apps: [{ members: [{ ...ADA, state: "behind", problem: OUTPUT }] }] },
  ReplicasMissing: { apps: [{ placement: [{ program: "web", wanted: 2, missing: 1 }] }] },
  NoPrimary: { apps: [{ volumes: [{ ...DATA, problem: OUTPUT, replication: ONE_COPY_READY }] }] },
  StandbyNotReady: {
    apps: [{
      volumes: [{
        ...DATA,
        standby: { member: ADA, state: "behind", ageMs: 400_000, problem: OUTPUT },
      }],
    }],
  },
  CopyMissing: { apps: [{ volumes: [{ ...DATA, replication: ONE_COPY_READY }] }] },
  SinglePointOfFailure: {
    apps: [{ members: [ADA, ADA], risks: [{ ...ADA, member: ADA, effect: "stops", uses: [] }] }],
  },
  MemberDrained: { drained: [ADA] },
  NoBackup: backupFault("unset"),
  BackupOverdue: backupFault("overdue"),
  VolumeBackupOverdue: backupFault("overdue"),
  ArchiveStale: backupFault("archive-stale"),
  ArchiveGap: backupFault("archive-gap"),
  BackupPruneFailing: backupFault("prune"),
  CronFailed: { apps: [{ cron: [{ program: "sum", last: { state: "failed", reason: OUTPUT } }] }] },
  CronBlocked: { apps: [{ cron: [{ program: "sum", problem: OUTPUT }] }] },
  HttpsOrderFailing: { apps: [{ certificates: [{ host: "a.test", problem: OUTPUT }] }] },
  CertificateEnds: { metrics: [["muster_certificate_expiry_timestamp_seconds", NOW / 1_000 + 9]] },
  TransactionInDoubt: {
    metrics: [["muster_transaction_oldest_age_seconds", 61, { state: "committing" }]],
  },
  QueueFilling: { metrics: [["muster_queue_usage_ratio", 0.81, MAIL]] },
  QueueStalled: { metrics: [["muster_queue_oldest_age_seconds", 601, MAIL]] },
  QueueBlocked: { metrics: [["muster_queue_blocked", 1, MAIL]] },
  ScheduleBlocked: { metrics: [["muster_schedule_blocked", 1, { schedule: "nightly" }]] },
  DeadJobs: { metrics: [["muster_queue_jobs", 1, { ...MAIL, state: "dead" }]] },
  LoopLag: { metrics: [["muster_loop_lag_seconds", 0.6]] },
};

Deno.test("each Prometheus rule has a problem, which quotes output only in its detail", () => {
  assertEquals(rootCausesIn({ apps: [{}], metrics: [RUNNING, PORT, ...disk(1e10)] }), []);
  const names = ALERT_RULES.map(({ name }) => name.replace(/^Muster/, ""));
  assertEquals(Object.keys(FIRING).sort(), names.sort());
  for (const [rule, scenario] of Object.entries(FIRING)) {
    const [code] = Object.entries(PROBLEM_CODES).find(([, { rules }]) => rules?.includes(rule))!;
    assertEquals(rootCausesIn(scenario).map((id) => id.split(":")[0]), [code], rule);
    for (const { detail: _detail, ...sent } of assess(snapshotOf(scenario)).problems) {
      assert(!JSON.stringify(sent).includes(OUTPUT), rule);
    }
  }
});

Deno.test("an unreachable queue database is a problem, which explains blocked cron programs", () => {
  assertEquals(rootCausesIn({ metrics: [["muster_queue_database_up", 1]] }), []);
  const scenario: Scenario = {
    ...FIRING["CronBlocked"],
    metrics: [["muster_queue_database_up", 0]],
  };
  assertEquals(rootCausesIn(scenario), ["QUEUE_DATABASE_DOWN:cluster"]);
});

Deno.test("an archive's problem is not over before a new master has checked the archive", () => {
  const listOf = (archive: object) =>
    assess(snapshotOf({ backups: { faults: [], archives: [archive] } }));
  for (const kind of ["archive-stale", "archive-gap"]) {
    const problem = assess(snapshotOf(backupFault(kind))).problems[0]!;
    assert(!isOver(problem, listOf({ isUnchecked: true })), kind);
    assert(isOver(problem, listOf({})), kind);
  }
});

Deno.test("the reference page documents every problem code", () => {
  const page = Deno.readTextFileSync(
    new URL("../../../docs/reference/problems.md", import.meta.url),
  );
  for (const code of Object.keys(PROBLEM_CODES)) assertStringIncludes(page, `\`${code}\``);
});

const DATABASE_ON_BOB: Scenario = {
  metrics: [LOOPING, PORT, ["muster_http_failing", 1, WEB]],
  apps: [{ privatePorts: [{ program: "db/main" }], placement: [RUNS] }, {
    name: "db",
    placement: [{ program: "main", mode: "volume", wanted: 1, missing: 1 }],
    volumes: [{
      ...DATA,
      app: "db",
      problem: "away",
      copies: [{ member: { name: "bob" }, state: "away" }],
    }],
  }],
  backups: {
    last: { state: "partial", missed: [{ part: "volume:db/data" }] },
    faults: [{ kind: "failed" }, { kind: "overdue" }],
  },
};

Deno.test("a database's dead host is the only root cause, even once it is `forgotten`", () => {
  for (const bob of ["dead", "forgotten"] as const) {
    const [root, ...effects] = assess(snapshotOf({ ...DATABASE_ON_BOB, bob })).problems;
    assertEquals([root?.id, root?.severity, root?.planned], [
      "MEMBER_DOWN:bob",
      "critical",
      undefined,
    ]);
    assertEquals(effects.map(({ cause }) => cause), Array(7).fill("MEMBER_DOWN:bob"));
  }
});

Deno.test("a dead host or a low disk hides no unrelated crash loop, but a full disk explains it", () => {
  assertEquals(rootCausesIn({ bob: "dead", metrics: [LOOPING, ...disk(1e9)] }).length, 3);
  assertEquals(rootCausesIn({ metrics: [LOOPING, ...disk(0)] }), ["DISK_LOW:ada"]);
});

Deno.test("a member's note shows a held cluster, and is not listed a second time", () => {
  const notes = Hold.prototype.notes.call({ isHeld: true });
  const { isHeld, problems } = assess({ ...snapshotOf({}), apps: {}, status: { notes } });
  assertEquals([isHeld, problems.map(({ code }) => code)], [true, ["CLUSTER_HELD"]]);
});

Deno.test("a program that only fails its check is not said to run nowhere", () => {
  const apps = [{ placement: [{ program: "web", wanted: 1, missing: 1 }] }];
  const messageWith = (...metrics: Metric[]) =>
    assess(snapshotOf({ apps, metrics })).problems
      .find(({ code }) => code === "REPLICAS_MISSING")?.message;
  const failing: Metric = ["muster_program_check_failing", 1, WEB];
  assertEquals(messageWith(RUNNING, failing), "shop/web has no healthy worker");
  assertEquals(messageWith(LOOPING), "shop/web runs nowhere");
});

Deno.test("applications that use each other still have a root cause", () => {
  const placement = [{ program: "web", wanted: 1, missing: 1 }];
  const apps = [
    { placement, privatePorts: [{ program: "blog/web" }] },
    { name: "blog", placement, privatePorts: [WEB] },
  ];
  assertEquals(rootCausesIn({ apps }).length, 1);
});

Deno.test("planned work explains only the problems that it can cause, for a limited time", () => {
  const stopped: Scenario = { ...DATABASE_ON_BOB, bob: "left" };
  const drained: Scenario = { bob: "dead", drained: [{ name: "bob" }] };
  const rollout = { startedAt: NOW, endedAt: null, members: [] };
  const behind = { ...ADA, state: "behind" };
  const failed = { ...behind, problem: OUTPUT };
  const lost = { ...RUNS, missing: 1 };
  const cases: { scenario: Scenario; kind?: string }[] = [
    { scenario: stopped, kind: "restart" },
    { scenario: { ...stopped, agoMs: PLANNED_RESTART_MS } },
    { scenario: drained, kind: "drain" },
    { scenario: { ...drained, agoMs: PLANNED_WORK_MS } },
    { scenario: { metrics: disk(0), drained: [ADA] } },
    { scenario: { metrics: [LOOPING], drained: [ADA] } },
    {
      scenario: {
        apps: [{ members: [ADA], placement: [{ program: "web", wanted: 1, missing: 1 }] }],
      },
    },
    { scenario: { apps: [{ members: [behind], placement: [lost] }] }, kind: "restart" },
    { scenario: { apps: [{ members: [failed], placement: [RUNS] }] }, kind: "restart" },
    { scenario: { apps: [{ members: [failed], placement: [lost] }] } },
    { scenario: { metrics: [LOOPING], apps: [{ rollout }] }, kind: "deploy" },
    { scenario: { metrics: [LOOPING], apps: [{ name: "blog", rollout }] } },
    {
      scenario: { metrics: [LOOPING], apps: [{ maintenance: { since: NOW } }] },
      kind: "maintenance",
    },
    { scenario: { metrics: [LOOPING], apps: [{ maintenance: { since: NOW - PLANNED_WORK_MS } }] } },
  ];
  for (const [index, { scenario, kind }] of cases.entries()) {
    const found = assess(snapshotOf(scenario)).problems.filter((each) =>
      each.severity !== "advice"
    );
    assertEquals([...new Set(found.map(({ planned }) => planned?.kind))], [kind], `case ${index}`);
  }
});

Deno.test("a problem is not over while the report that showed it cannot be fetched", () => {
  const healthy = snapshotOf({});
  const timedOut = {
    ...healthy,
    members: [],
    silent: new Map([["ada", "timeout"]]),
    apps: { error: "timeout" },
    backups: { error: "timeout" },
  };
  for (const rule of ["CrashLoop", "DeadJobs", "CronFailed", "BackupOverdue"]) {
    const problem = assess(snapshotOf(FIRING[rule]!)).problems[0]!;
    assertEquals(isOver(problem, assess(timedOut)), false);
    assertEquals(isOver(problem, assess(healthy)), true);
  }
});

Deno.test("low memory keeps its start time, and ends at a higher threshold than it begins", () => {
  const earlier = { open: [{ id: "MEMORY_LOW:ada", since: 7, sources: [] }], outages: [] };
  const starts = (available: number, memory = NO_MEMORY) => {
    const metrics: Metric[] = [
      ["muster_host_memory_bytes", 100],
      ["muster_host_memory_available_bytes", available],
    ];
    return assess({ ...snapshotOf({ metrics }), memory }).problems.map(({ since }) => since);
  };
  assertEquals(starts(11), []);
  assertEquals(starts(9), [null]);
  assertEquals(starts(11, earlier), [7]);
  assertEquals(starts(12, earlier), []);
});

Deno.test("on a low-traffic site, lasting errors are a problem, but one burst is not", () => {
  const countAfter = (...errors: number[]): number => {
    const surveys = errors.map((total, minute) =>
      snapshotOf({
        metrics: [
          PORT,
          ["muster_http_requests_total", 5 * minute, { ...WEB, status: "2xx" }],
          ["muster_http_requests_total", total, { ...WEB, status: "5xx" }],
        ],
      })
    );
    const counters = new CounterSamples();
    const trends = surveys.map((snapshot, minute) => counters.trendsAt(minute * 60_000, snapshot));
    return assess({ ...surveys.at(-1)!, memory: { ...NO_MEMORY, trends: trends.at(-1)! } })
      .problems.length;
  };
  assertEquals([countAfter(0, 1, 2, 3, 3), countAfter(0, 0, 50, 99, 99)], [1, 0]);
});

Deno.test("the 503s of a stopped site are no lasting errors once it has started", () => {
  const counters = new CounterSamples();
  const erring = [STOPPED, STOPPED, STOPPED, STOPPED, STOPPED, RUNS, RUNS].map((site, minute) => {
    const failed: Metric = ["muster_http_requests_total", 100 * Math.min(minute, 5), {
      ...WEB,
      status: "5xx",
    }];
    const snapshot = snapshotOf({ apps: [{ placement: [site] }], metrics: [PORT, failed] });
    return counters.trendsAt(minute * 60_000, snapshot).erring;
  });
  assertEquals(erring.slice(-2), [[], []]);
});

Deno.test("a failover is listed for a while, with the dead member as its cause", () => {
  const causesAt = (at: number) => {
    const replication = { ...ONE_COPY_READY, failover: { at, from: "bob", to: "ada" } };
    const snapshot = snapshotOf({ bob: "dead", apps: [{ volumes: [{ ...DATA, replication }] }] });
    return assess(snapshot).events.map(({ cause }) => cause);
  };
  assertEquals([causesAt(NOW), causesAt(NOW - EVENT_LISTED_MS)], [["MEMBER_DOWN:bob"], []]);
});

Deno.test("a channel that fails is a problem, and having none is advice", () => {
  assertEquals(rootCausesIn({ channels: [{ name: "ops", error: "500" }] }), [
    "CHANNEL_FAILING:ops",
  ]);
  assertEquals(rootCausesIn({ channels: [], apps: [{}] }), ["NO_CHANNEL:cluster"]);
  assertEquals(rootCausesIn({ channels: [{ isHeartbeat: true }], apps: [{}] }), [
    "NO_CHANNEL:cluster",
  ]);
  assertEquals(rootCausesIn({ channels: [] }), []);
});

Deno.test("status lists 20 of 1,000 failing programs, and shell-quotes names in commands", () => {
  const metrics = Array.from(
    { length: 1_000 },
    (_, n): Metric => [LOOPING[0], 1, { program: `a';${n}` }],
  );
  const snapshot = snapshotOf({ metrics });
  const lines = attentionLines(snapshot, assess(snapshot), (_, text) => text);
  assertEquals(lines[2], "    Next: muster logs 'a'\\'';0'");
  assertEquals(lines.at(-1), "  and 980 more: --json lists all");
});

Deno.test("one stopped copy of three explains a missing primary only during a failover", () => {
  const copies = ["ada", "bob", "cat"].map((name) => ({ member: { name }, isReady: false }));
  const replication = { wanted: 3, copies, warnings: [] };
  const scenario: Scenario = {
    bob: "left",
    apps: [{ volumes: [{ ...DATA, problem: "", replication }] }],
  };
  assertEquals(rootCausesIn(scenario), ["MEMBER_DOWN:bob"]);
  const [first] = assess(snapshotOf({ ...scenario, agoMs: 300_000 })).problems;
  assertEquals([first?.id, first?.planned], ["VOLUME_UNAVAILABLE:shop/data", undefined]);
});

Deno.test("a failing primary is a problem, and so is having no standby that can take over", () => {
  const rootsWith = (primary: object, standby: object) => {
    const copies = [
      { member: ADA, role: "primary", isReady: true, ...primary },
      { member: { name: "bob" }, role: "standby", isReady: true, canTakeOver: true, ...standby },
    ];
    const replication = { wanted: 2, copies, warnings: [] };
    return rootCausesIn({ apps: [{ volumes: [{ ...DATA, replication }] }] });
  };
  assertEquals(rootsWith({}, {}), []);
  assertEquals(rootsWith({ isReady: false, isFailing: true }, {}), [
    "VOLUME_UNAVAILABLE:shop/data",
  ]);
  assertEquals(rootsWith({}, { canTakeOver: false }), ["COPY_MISSING:shop/data"]);
});

Deno.test("a problem based on a rate is not over without earlier counters to compare", () => {
  const problem = assess(snapshotOf(FIRING["ProxyFailing"]!)).problems[0]!;
  assertEquals(isOver(problem, assess(snapshotOf({}))), false);
});

Deno.test("a copy that is not ready yet counts as planned after a restart, but not a crash", () => {
  const replication = { ...ONE_COPY_READY, copies: [{ member: ADA, isReady: false }] };
  const kindAfter = (crash: number) => {
    const metrics: Metric[] = [["muster_started_after_crash", crash]];
    const snapshot = snapshotOf({ metrics, apps: [{ volumes: [{ ...DATA, replication }] }] });
    return assess(snapshot).problems.map(({ planned }) => planned?.kind);
  };
  assertEquals([kindAfter(0), kindAfter(1)], [["restart"], [undefined]]);
});

Deno.test("a dead host's problem names the sites whose DNS records may lead to it", () => {
  const snapshot = snapshotOf({ bob: "dead", apps: [{ sites: [{ hosts: ["shop.test"] }] }] });
  assertStringIncludes(
    String(assess(snapshot).problems[0]?.detail),
    "DNS record of shop.test",
  );
});

Deno.test("a member that is down is not also said to lack the live release", () => {
  const behind = (name: string) => ({ name, state: "behind", programs: [] });
  const messagesWith = (...members: object[]) =>
    assess(snapshotOf({ bob: "dead", apps: [{ members }] })).problems
      .map(({ message, cause }) => [message, cause]);
  assertEquals(messagesWith(behind("bob")), [["bob is down", undefined]]);
  assertEquals(messagesWith(behind("ada"), behind("bob")), [
    ["bob is down", undefined],
    ["shop does not run its live release on ada", undefined],
  ]);
});

Deno.test("what an operator has stopped is a problem only for what still runs and uses it", () => {
  const replication = { wanted: 3, copies: [], warnings: [], phase: "stopped" };
  const database = {
    name: "db",
    placement: [{ ...STOPPED, program: "main", mode: "copies" }],
    volumes: [{ ...DATA, app: "db", problem: "it is stopped", replication }],
  };
  const healthWith = (site: object, ...metrics: Metric[]) => {
    const shop = { placement: [site], privatePorts: [{ program: "db/main" }] };
    return assess(snapshotOf({ apps: [database, shop], metrics }));
  };
  // The proxy answers the visitors of a stopped site with 503.
  const stopped = healthWith(STOPPED, PORT, ["muster_http_failing", 1, WEB]);
  assertEquals(stopped.problems.map(({ code, severity }) => [code, severity]), [
    ["VOLUME_STOPPED", "advice"],
  ]);
  assertEquals(stopped.apps.map(({ state }) => state.text), ["stopped", "stopped"]);
  assertEquals(stopped.down, []);
  const [cause, effect] = healthWith(RUNS).problems;
  assertEquals([cause?.severity, cause?.next], ["critical", "muster start db/main"]);
  assertEquals(effect?.message, "shop uses db/main, which is stopped");
});

Deno.test("a pause that fails, hangs or has no operation alerts once, with its remedy", () => {
  const busy = { isRestore: false, isFailing: false, idleMs: 899_999 };
  const idle = { ...busy, idleMs: 900_000 };
  const restore = "muster volume restore --project mall";
  const cases: { pause?: object; next?: string }[] = [
    // A master of the previous release says no more than that it is paused.
    {},
    { pause: { operation: busy } },
    { pause: { operation: { ...busy, isRestore: true }, isHalfRestored: true } },
    { pause: {}, next: "muster deploy --project mall" },
    { pause: { operation: idle }, next: "muster deploy --project mall --cancel" },
    { pause: { operation: { ...idle, rollingOut: "db" } }, next: "muster releases db" },
    { pause: { operation: { ...idle, isRestore: true } }, next: `${restore} --cancel` },
    { pause: { isHalfRestored: true }, next: restore },
    { pause: { operation: busy, isHalfRestored: true }, next: restore },
    {
      pause: { operation: { ...busy, isRestore: true, isFailing: true }, isHalfRestored: true },
      next: restore,
    },
  ];
  for (const { pause, next } of cases) {
    const apps = ["shop", "blog"].map((name) => ({ name, project: "mall", isPaused: true, pause }));
    const roots = assess(snapshotOf({ apps })).problems.filter(needsAttention);
    assertEquals(
      roots.map(({ id, severity, planned, next }) => [id, severity, planned, next]),
      next ? [["PAUSE_STUCK:shop", "critical", undefined, next]] : [],
      JSON.stringify(pause),
    );
  }
});

Deno.test("a crash loop names the rollback, if there is a release to go back to", () => {
  const cases = [
    { releases: [{ number: 1, state: "previous" }], next: "muster rollback shop" },
    { releases: [{ number: 1, state: "failed" }], next: "muster logs shop/web" },
    { releases: [{ number: 3, state: "previous" }], next: "muster logs shop/web" },
    {
      releases: [{ number: 1, state: "previous", kind: "postgres" }],
      next: "muster logs shop/web",
    },
  ];
  for (const { releases, next } of cases) {
    const [problem] = assess(snapshotOf({ metrics: [LOOPING], apps: [{ live: 2, releases }] }))
      .problems;
    assertEquals(problem?.next, next);
    assertStringIncludes(`${problem?.message} ${next}`, "muster logs shop/web");
  }
});

Deno.test("an outage counts once it is confirmed, and outlasts reports that are missing", () => {
  const lost = { ...RUNS, missing: 1 };
  const rollout = { startedAt: NOW, endedAt: null, members: [] };
  const steps: { app: object; isMasterNew?: true; change?: object }[] = [
    { app: { placement: [lost] } },
    { app: { placement: [RUNS] } },
    { app: { placement: [lost], rollout } },
    { app: { placement: [lost], rollout } },
    { app: { placement: [RUNS] } },
    { app: { placement: [{ ...lost, starting: 1 }] } },
    { app: { placement: [{ ...lost, starting: 1 }] } },
    { app: { placement: [lost] }, change: { since: NOW + 5 } },
    { app: { placement: [{ ...lost, unknown: 1 }] }, isMasterNew: true },
    { app: { placement: [{ ...lost, unknown: 1 }] } },
    { app: { placement: [{ ...lost, starting: 1 }] } },
    { app: { placement: [RUNS] }, change: { since: NOW + 5, endedAt: NOW + 11 } },
    // A silent member does not begin an outage.
    { app: { placement: [{ ...lost, unknown: 1 }] } },
    { app: { placement: [{ ...lost, unknown: 1 }] } },
  ];
  let memory = NO_MEMORY;
  for (const [index, { app, isMasterNew, change }] of steps.entries()) {
    const time = NOW + index;
    const masterSince = isMasterNew ? time : 0;
    const next = remember(
      memory,
      assess({ ...snapshotOf({ apps: [app] }), time, masterSince, memory }),
    );
    assertEquals<object>(
      next.changes,
      change ? [{ program: "shop/web", ...change }] : [],
      `${index}`,
    );
    memory = next.memory;
  }
  assertEquals(memory.outages, []);
  assertEquals(remember(memory, assess(snapshotOf({}))).memory, NO_MEMORY);
});
