/**
 * Tests the rules, root causes and planned work of `findProblems` on fabricated reports.
 *
 * Reports are what one survey (poll) of the cluster returns. A problem does not alert if planned
 * work, such as a deploy, explains it, or if it has the lowest severity, `advice`.
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { DEPLOYS_TAG } from "../../../lib/hosting/apps/protocol/mod.ts";
import { problemLines } from "../../../lib/cli/output/problem_lines.ts";
import type { Metric } from "../../../lib/base/core/mod.ts";
import { Hold } from "../../../lib/cluster/state/mod.ts";
import { PROBLEM_CODES } from "../../../lib/monitoring/problems/codes.ts";
import {
  EVENT_LISTED_MS,
  PLANNED_RESTART_MS,
  PLANNED_WORK_MS,
} from "../../../lib/monitoring/problems/limits.ts";
import { findProblems, isOver, type Reports } from "../../../lib/monitoring/problems/mod.ts";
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

function reportsOf(scenario: Scenario): Reports {
  const { master = "ada", bob = "alive", agoMs = 0, channels = [{ name: "ops" }] } = scenario;
  const members = Object.entries({ ada: "alive", bob }).filter(([, state]) => state !== "forgotten")
    .map(([name, state]) => ({ id: name, name, state, tags: { [DEPLOYS_TAG]: "true" } }));
  const samples = Map.groupBy(readMemberMetrics(scenario).samples, ({ name }) => name);
  const lists = {
    members: [],
    placement: [],
    risks: [],
    privatePorts: [],
    sites: [],
    problems: [],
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
    channels: { value: { channels, since: { "MEMBER_DRAINED:bob": NOW } } },
  } as unknown as Reports;
}

function rootCausesIn(scenario: Scenario): string[] {
  return findProblems(reportsOf(scenario)).problems.flatMap(({ id, cause }) => cause ? [] : id);
}

const WEB = { program: "shop/web" };
const LOOPING: Metric = ["muster_program_crash_looping", 1, WEB];
const RUNNING: Metric = ["muster_program_crash_looping", 0, WEB];
const PORT: Metric = ["muster_http_port", 80, WEB];
const MAIL = { queue: "mail" };
const ADA = { name: "ada", state: "current", programs: ["web"] };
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
    for (const { detail: _detail, ...sent } of findProblems(reportsOf(scenario)).problems) {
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
    findProblems(reportsOf({ backups: { faults: [], archives: [archive] } }));
  for (const kind of ["archive-stale", "archive-gap"]) {
    const problem = findProblems(reportsOf(backupFault(kind))).problems[0]!;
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
  apps: [{ privatePorts: [{ program: "db/main" }] }, {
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
    const [root, ...effects] = findProblems(reportsOf({ ...DATABASE_ON_BOB, bob })).problems;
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
  const { isHeld, problems } = findProblems({ ...reportsOf({}), apps: {}, status: { notes } });
  assertEquals([isHeld, problems.map(({ code }) => code)], [true, ["CLUSTER_HELD"]]);
});

Deno.test("a program that only fails its check is not said to run nowhere", () => {
  const apps = [{ placement: [{ program: "web", wanted: 1, missing: 1 }] }];
  const messageWith = (...metrics: Metric[]) =>
    findProblems(reportsOf({ apps, metrics })).problems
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
    { scenario: { metrics: [LOOPING], apps: [{ rollout }] }, kind: "deploy" },
    { scenario: { metrics: [LOOPING], apps: [{ name: "blog", rollout }] } },
    {
      scenario: { metrics: [LOOPING], apps: [{ maintenance: { since: NOW } }] },
      kind: "maintenance",
    },
    { scenario: { metrics: [LOOPING], apps: [{ maintenance: { since: NOW - PLANNED_WORK_MS } }] } },
  ];
  for (const [index, { scenario, kind }] of cases.entries()) {
    const found = findProblems(reportsOf(scenario)).problems.filter((each) =>
      each.severity !== "advice"
    );
    assertEquals([...new Set(found.map(({ planned }) => planned?.kind))], [kind], `case ${index}`);
  }
});

Deno.test("a problem is not over while the report that showed it cannot be fetched", () => {
  const healthy = reportsOf({});
  const timedOut = {
    ...healthy,
    members: [],
    silent: new Map([["ada", "timeout"]]),
    apps: { error: "timeout" },
    backups: { error: "timeout" },
  };
  for (const rule of ["CrashLoop", "DeadJobs", "CronFailed", "BackupOverdue"]) {
    const problem = findProblems(reportsOf(FIRING[rule]!)).problems[0]!;
    assertEquals(isOver(problem, findProblems(timedOut)), false);
    assertEquals(isOver(problem, findProblems(healthy)), true);
  }
});

Deno.test("low memory keeps its start time, and ends at a higher threshold than it begins", () => {
  const earlier = { since: new Map([["MEMORY_LOW:ada", 7]]), counters: [] };
  const starts = (available: number, seen?: typeof earlier) => {
    const metrics: Metric[] = [
      ["muster_host_memory_bytes", 100],
      ["muster_host_memory_available_bytes", available],
    ];
    return findProblems(reportsOf({ metrics }), seen).problems.map(({ since }) => since);
  };
  assertEquals(starts(11), []);
  assertEquals(starts(9), [null]);
  assertEquals(starts(11, earlier), [7]);
  assertEquals(starts(12, earlier), []);
});

Deno.test("on a low-traffic site, lasting errors are a problem, but one burst is not", () => {
  const countAfter = (...errors: number[]): number => {
    const surveys = errors.map((total, minute) =>
      reportsOf({
        metrics: [
          PORT,
          ["muster_http_requests_total", 5 * minute, { ...WEB, status: "2xx" }],
          ["muster_http_requests_total", total, { ...WEB, status: "5xx" }],
        ],
      })
    );
    const counters = surveys.slice(0, -1).map(({ members }) => members);
    return findProblems(surveys.at(-1)!, { since: new Map(), counters }).problems.length;
  };
  assertEquals([countAfter(0, 1, 2, 3, 3), countAfter(0, 0, 50, 99, 99)], [1, 0]);
});

Deno.test("a failover is listed for a while, with the dead member as its cause", () => {
  const causesAt = (at: number) => {
    const replication = { ...ONE_COPY_READY, failover: { at, from: "bob", to: "ada" } };
    const reports = reportsOf({ bob: "dead", apps: [{ volumes: [{ ...DATA, replication }] }] });
    return findProblems(reports).events.map(({ cause }) => cause);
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
  const lines = problemLines(findProblems(reportsOf({ metrics })).problems, NOW);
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
  const [first] = findProblems(reportsOf({ ...scenario, agoMs: 300_000 })).problems;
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
  const problem = findProblems(reportsOf(FIRING["ProxyFailing"]!)).problems[0]!;
  assertEquals(isOver(problem, findProblems(reportsOf({}))), false);
});

Deno.test("a copy that is not ready yet counts as planned after a restart, but not a crash", () => {
  const replication = { ...ONE_COPY_READY, copies: [{ member: ADA, isReady: false }] };
  const kindAfter = (crash: number) => {
    const metrics: Metric[] = [["muster_started_after_crash", crash]];
    const reports = reportsOf({ metrics, apps: [{ volumes: [{ ...DATA, replication }] }] });
    return findProblems(reports).problems.map(({ planned }) => planned?.kind);
  };
  assertEquals([kindAfter(0), kindAfter(1)], [["restart"], [undefined]]);
});

Deno.test("a dead host's problem names the sites whose DNS records may lead to it", () => {
  const reports = reportsOf({ bob: "dead", apps: [{ sites: [{ hosts: ["shop.test"] }] }] });
  assertStringIncludes(
    String(findProblems(reports).problems[0]?.detail),
    "DNS record of shop.test",
  );
});
