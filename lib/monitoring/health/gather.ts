/**
 * Takes a snapshot of a cluster through any member, with or without a quorum. It uses the caller's
 * rights, and gives up on a report after a few seconds.
 */
import {
  type AppList,
  APPS_SERVICE,
  DEPLOYS_TAG,
  wholeList,
} from "../../hosting/apps/protocol/mod.ts";
import { BACKUPS_SERVICE, type BackupStatus } from "../../hosting/backups/protocol/mod.ts";
import {
  askEach,
  quorumReadMs,
  type SurveyAccess,
  timeOfView,
} from "../../messaging/client/surveys/mod.ts";
import {
  type Clock,
  ClusterError,
  isJsonObject,
  type JsonObject,
  messageOf,
  type Millis,
} from "../../base/core/mod.ts";
import type { Send } from "../../base/core/shapes/mod.ts";
import { type MembersView, readMemberMetrics, readMembersView } from "../../base/wire/mod.ts";
import { MASTER_REPORT_MS, MEMBER_REPORTS_MS } from "./limits.ts";
import { type HealthMemory, NO_MEMORY } from "./memory.ts";
import { type NodeState, nodeStateOf } from "./node_rules.ts";
import type { ChannelsReport, Report, Snapshot } from "./snapshot.ts";

/** The reports that the contacted member gives without asking other members. */
export type OwnReports = Pick<Snapshot, "view" | "status">;

/** Fetches those reports. Throws a `ClusterError` if the member is silent or refuses. */
export async function ownReports(access: SurveyAccess): Promise<OwnReports> {
  const view = readMembersView(await access.ask({ type: "members" }));
  return { view, status: await access.ask({ type: "status" }) };
}

/**
 * Finds the state of one node from its status and, if it has a master, one linearizable `read` of a
 * key, which needs a fresh response from a majority.
 */
export async function probeNode(
  status: JsonObject,
  read: (key: string, timeoutMs: Millis) => Promise<unknown>,
): Promise<NodeState> {
  const node = nodeStateOf(status);
  if (node.phase !== "member" || !node.hasMaster) return node;
  try {
    await read("health", quorumReadMs(status["profile"]));
    return node;
  } catch (error) {
    return { ...node, lacksQuorum: true, readError: ClusterError.from(error).toJSON() };
  }
}

/**
 * Fetches the reports of the master and all members concurrently.
 *
 * @throws {ClusterError} only if the contacted member is silent or refuses.
 */
export async function takeSnapshot(
  access: SurveyAccess,
  clock: Clock,
  known: Partial<Pick<Snapshot, "memory">> & { own?: OwnReports; hasApps?: boolean } = {},
): Promise<Snapshot> {
  const { view, status } = known.own ?? await ownReports(access);
  const hasDeploys = known.hasApps || view.members.some(({ tags }) => DEPLOYS_TAG in tags);
  const isSecured = isJsonObject(status["security"]);
  const ask = <Value>(isUsed: boolean, service: string, op: string): Promise<Report<Value>> =>
    isUsed ? askMaster(access, view, service, op) : Promise.resolve({});
  const [members, apps, backups, channels, memory] = await Promise.all([
    askMembers(access, view, clock),
    ask<AppList>(hasDeploys, APPS_SERVICE, "list"),
    ask<BackupStatus>(isSecured, BACKUPS_SERVICE.name, "status"),
    ask<ChannelsReport>(isSecured, "muster.alerts-report", "report"),
    known.memory ?? askMemory(access),
  ]);
  return {
    time: timeOfView(view, clock.wallTime()),
    view,
    stateSince: new Map(view.members.map(({ id, since }) => [id, Date.parse(since)])),
    masterSince: Date.parse(view.masterSince ?? "") || 0,
    status,
    ...members,
    apps,
    backups,
    channels,
    memory,
  };
}

/** Without an answer, problems are still found, but have only the start times that they report. */
async function askMemory({ client, timeoutMs }: SurveyAccess): Promise<HealthMemory> {
  const limitMs = Math.min(timeoutMs, MASTER_REPORT_MS);
  const reply = await client.call({ service: "muster.health", body: {}, timeoutMs: limitMs })
    .catch(() => undefined);
  return { ...NO_MEMORY, ...reply as Partial<HealthMemory> };
}

async function askMaster<Value>(
  access: SurveyAccess,
  { master }: MembersView,
  service: string,
  op: string,
): Promise<Report<Value>> {
  if (master === null) return { error: "there is no master" };
  try {
    const timeoutMs = Math.min(access.timeoutMs, MASTER_REPORT_MS);
    const send: Send = (service, body) => access.client.call({ service, body, timeoutMs });
    return {
      value: await (service === APPS_SERVICE ? wholeList(send) : send(service, { op })) as Value,
    };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

async function askMembers(
  access: SurveyAccess,
  view: MembersView,
  clock: Clock,
): Promise<Pick<Snapshot, "members" | "silent">> {
  const giveUpAt = clock.now() + MEMBER_REPORTS_MS;
  // Suspected members are asked last, so that their timeouts do not use up the shared deadline.
  const living = ["alive", "suspect"]
    .flatMap((wanted) => view.members.filter(({ state }) => state === wanted));
  const { answers, silent } = await askEach(access, living, async ({ id, name }, limitMs) => {
    const timeoutMs = Math.min(limitMs, Math.floor(giveUpAt - clock.now()));
    if (timeoutMs < 1) throw new ClusterError("TIMEOUT", "it was not asked in time");
    const call = { service: "muster.metrics", node: id, body: { usage: "host" }, timeoutMs };
    const { uptimeMs, samples } = readMemberMetrics(await access.client.call(call));
    return { id, name, uptimeMs, samples: Map.groupBy(samples, (sample) => sample.name) };
  });
  return {
    members: answers.map(({ answer }) => answer),
    silent: new Map(silent.map(({ member, error }) => [member.name, error.message])),
  };
}
