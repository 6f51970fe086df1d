/** Clusters in several conditions, as their members' replies, and what each view must say. */
import { DEPLOYS_TAG } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { SurveyAccess } from "../../../lib/messaging/client/surveys/mod.ts";
import { membersAnswer } from "../../cli/played_member.ts";

/** The time of every snapshot. */
export const NOW = 1e12;
const NAMES = ["ada", "bob", "eve"];

/** A secured cluster of ada, bob and eve, with the applications `shop` and `db`. */
export interface Cluster {
  readonly name: string;
  /** The replies, by request type or service. */
  readonly replies: Readonly<Record<string, object>>;
  readonly verdict: string;
  readonly tone: string;
  /** The state of `shop`, and how much of it runs. Absent if there is no master to say. */
  readonly shop?: { readonly state: string; readonly running: string | null };
  /** The messages of the root causes. Each began two minutes ago. */
  readonly causes: readonly string[];
  /** The codes with which `/readyz` fails on ada, the contacted member. Default: none. */
  readonly unready?: readonly string[];
}

interface Condition {
  readonly dead?: readonly string[];
  readonly web?: object;
  readonly isDatabaseStopped?: boolean;
  readonly metrics?: readonly unknown[];
  readonly open?: readonly string[];
  /** Further fields of ada's status. */
  readonly status?: object;
  /** Whether every member knows a master, but reaches no quorum. */
  readonly isCutOff?: boolean;
  /** The state of shop/web in `ps`. */
  readonly state?: string;
}

function repliesOf(condition: Condition): Cluster["replies"] {
  const { dead = [], web, isDatabaseStopped, metrics = [], open = [] } = condition;
  const { status, isCutOff, state = "running" } = condition;
  const view = membersAnswer(
    Object.fromEntries(NAMES.map((name) => [name, dead.includes(name) ? "dead" : "alive"])),
  ) as { members: object[]; master: string };
  const master = dead.length > 1 ? null : view.master;
  const common = { live: 2, rollout: null, notes: [], risks: [], sites: [] };
  const shop = {
    ...common,
    name: "shop",
    releases: [{ number: 2, state: "live", deployedAt: NOW }, { number: 1, state: "previous" }],
    members: NAMES.map((name) => ({ name, state: "current", programs: name < "c" ? ["web"] : [] })),
    placement: [{ program: "web", mode: "volume", wanted: 1, missing: 0, ...web }],
    privatePorts: [{ program: "db/main" }],
  };
  const replication = { wanted: 3, copies: [], warnings: [], phase: "stopped" };
  const volume = { app: "db", name: "data", copies: [], problem: "it is stopped", replication };
  const db = {
    ...common,
    name: "db",
    releases: [],
    members: [],
    placement: [{ program: "main", mode: "copies", wanted: isDatabaseStopped ? 0 : 3, missing: 0 }],
    privatePorts: [],
    ...isDatabaseStopped && { volumes: [volume] },
  };
  return {
    members: {
      ...view,
      master,
      time: new Date(NOW).toISOString(),
      members: view.members.map((each) => ({ ...each, tags: { [DEPLOYS_TAG]: "true" } })),
    },
    status: { name: "ada", phase: "member", master, security: {}, ...status },
    ...!isCutOff && { "muster.kv": {} },
    "muster.metrics": { metrics: [...metrics, ["muster_quorum", Number(!isCutOff)]] },
    "muster.serving": { programs: [{ program: "shop/web", services: [], state, workers: [] }] },
    "muster.apps": { apps: [db, shop] },
    "muster.backups": { now: NOW, settings: {}, completeAt: NOW, volumes: [], faults: [] },
    "muster.alerts-report": { channels: [{ name: "team" }], silences: [] },
    "muster.health": {
      open: open.map((id) => ({ id, since: NOW - 120_000, sources: [] })),
      outages: [],
    },
  };
}

export const CLUSTERS: readonly Cluster[] = [
  {
    name: "healthy, with shop on one of three members",
    replies: repliesOf({}),
    verdict: "Everything is all right",
    tone: "good",
    shop: { state: "ok", running: "1 of 1" },
    causes: [],
  },
  {
    name: "a site and its database are stopped",
    replies: repliesOf({ web: { wanted: 0 }, isDatabaseStopped: true }),
    verdict: "No problems, but db is stopped, shop is stopped",
    tone: "doubtful",
    shop: { state: "stopped", running: null },
    causes: [],
  },
  {
    name: "a crash loop",
    replies: repliesOf({
      web: { missing: 1 },
      state: "crash-looping",
      metrics: [["muster_program_crash_looping", 1, { program: "shop/web" }]],
      open: ["PROGRAM_FAILING:shop/web"],
    }),
    verdict: "Critical: there is 1 problem",
    tone: "bad",
    shop: { state: "failing", running: "0 of 1" },
    causes: ["shop/web is crash-looping on ada, bob, eve with release 2: see muster logs shop/web"],
  },
  {
    name: "a host is lost with one of two replicas",
    replies: repliesOf({
      dead: ["bob"],
      web: { mode: "replicas", wanted: 2, missing: 1 },
      open: ["MEMBER_DOWN:bob"],
    }),
    verdict: "There is 1 problem",
    tone: "doubtful",
    shop: { state: "degraded", running: "1 of 2" },
    causes: ["bob is down"],
  },
  {
    name: "the quorum is lost",
    replies: repliesOf({
      dead: ["bob", "eve"],
      open: ["NO_MASTER:cluster", "MEMBER_DOWN:bob", "MEMBER_DOWN:eve"],
    }),
    verdict: "Critical: there are 3 problems",
    tone: "bad",
    causes: [
      "There is no master: nothing can be written without bob, eve",
      "bob is down",
      "eve is down",
    ],
    unready: ["NO_QUORUM"],
  },
  {
    name: "the master has lost its quorum, and has not stepped down yet",
    replies: repliesOf({ isCutOff: true, open: NAMES.map((name) => `NO_QUORUM:${name}`) }),
    verdict: "Critical: there are 3 problems",
    tone: "bad",
    shop: { state: "ok", running: "1 of 1" },
    causes: NAMES.map((name) => `${name} cannot reach a master with a quorum`),
    unready: ["NO_QUORUM"],
  },
  {
    name: "the contacted member's disk has just stalled",
    replies: repliesOf({
      status: { consensus: { blockedBy: ["ada"] } },
      open: ["DISK_STALLED:ada"],
    }),
    verdict: "Critical: there is 1 problem",
    tone: "bad",
    shop: { state: "ok", running: "1 of 1" },
    causes: ["The disk of ada is stalled"],
    unready: ["DISK_STALLED"],
  },
  {
    name: "the contacted member is leaving",
    replies: repliesOf({ status: { phase: "leaving" }, open: ["NOT_A_MEMBER:ada"] }),
    verdict: "There is 1 problem",
    tone: "doubtful",
    shop: { state: "ok", running: "1 of 1" },
    causes: ["ada is leaving, not a member"],
    unready: ["SHUTTING_DOWN"],
  },
];

/** A connection to a member of that cluster. */
export function accessTo({ replies }: Cluster): SurveyAccess {
  const reply = (name: string) => Promise.resolve(replies[name] as never);
  return {
    timeoutMs: 1_000,
    client: { call: ({ service }) => reply(service) },
    ask: ({ type }) => reply(type),
  };
}
