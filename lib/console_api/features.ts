/** Finds out which features a cluster uses, so that the console can fold away the others. */
import { isCronName, type Json } from "../base/core/mod.ts";
import {
  GROUP_LOCK_PREFIX,
  type MemberView,
  type MetricSample,
  readMemberMetrics,
  readMembersView,
} from "../base/wire/mod.ts";
import {
  type AppList,
  APPS_SERVICE,
  DEPLOYS_TAG,
  isPostgresRelease,
} from "../hosting/apps/protocol/mod.ts";
import { askEach, clusterLocks, type SurveyAccess } from "../messaging/client/surveys/mod.ts";
import type { ChannelsReport } from "../monitoring/health/mod.ts";

/** Sorts after the keys of Muster itself, which begin with `$`. */
const AFTER_SYSTEM_KEYS = "$~";

/**
 * The features that are known to be in use, sorted. What Muster creates for its own work does not
 * count, and neither does a report that is missing or that the caller may not read.
 */
export async function featuresInUse(access: SurveyAccess): Promise<string[]> {
  const { members } = readMembersView(await access.ask({ type: "members" }));
  const hasDeploys = members.some(({ tags }) => DEPLOYS_TAG in tags);
  const found = await Promise.allSettled([
    hasDeploys ? fromApps(access) : [],
    members.some(({ services }) => services.length > 0) ? ["services"] : [],
    fromMetrics(access, members.filter(({ state }) => state === "alive")),
    fromChannels(access),
    fromKeys(access),
    fromLocks(access),
  ]);
  const used = found.flatMap((each) => each.status === "fulfilled" ? each.value : []);
  return [...new Set(used)].sort();
}

async function fromApps(access: SurveyAccess): Promise<string[]> {
  const { apps } = await call<AppList>(access, APPS_SERVICE, { op: "list" });
  if (apps.some(({ releases }) => releases.some(isPostgresRelease))) return ["apps", "databases"];
  return apps.length > 0 ? ["apps"] : [];
}

async function fromMetrics(access: SurveyAccess, alive: readonly MemberView[]): Promise<string[]> {
  const { answers } = await askEach(access, alive, async ({ id: node }, timeoutMs) => {
    const request = { service: "muster.metrics", node, body: { usage: false }, timeoutMs };
    return readMemberMetrics(await access.client.call(request)).samples;
  });
  return answers.flatMap(({ answer }) => answer).flatMap((sample) => featureOf(sample) || []);
}

function featureOf({ name, value, labels }: MetricSample): string | false {
  switch (name) {
    case "muster_backup_interval_seconds":
      return "backups";
    case "muster_program_crash_looping":
      // Every program has this gauge. A deployed one, named `APP/PROGRAM`, counts under "apps".
      return !labels["program"]?.includes("/") && "services";
    case "muster_queue_jobs":
      return !isCronName(labels["queue"]) && "queues";
    case "muster_schedule_blocked":
      return !isCronName(labels["schedule"]) && "schedules";
    case "muster_transactions":
    case "muster_transaction_decisions_total":
      return value !== 0 && "transactions";
    case "muster_subscriptions":
    case "muster_events_published_total":
      return value !== 0 && "topics";
    default:
      return false;
  }
}

async function fromChannels(access: SurveyAccess): Promise<string[]> {
  const { channels } = await call<ChannelsReport>(access, "muster.alerts-report", {});
  return channels.length > 0 ? ["alerts"] : [];
}

async function fromKeys(access: SurveyAccess): Promise<string[]> {
  const request = { op: "list", prefix: "", after: AFTER_SYSTEM_KEYS, limit: 1, stale: true };
  const { result } = await call<{ result: { entries: unknown[] } }>(access, "muster.kv", request);
  return result.entries.length > 0 ? ["keys"] : [];
}

async function fromLocks(access: SurveyAccess): Promise<string[]> {
  const { locks } = await clusterLocks(access);
  return locks.some(({ name }) => !name.startsWith(GROUP_LOCK_PREFIX)) ? ["locks"] : [];
}

async function call<Reply>(
  { client, timeoutMs }: SurveyAccess,
  service: string,
  body: Json,
): Promise<Reply> {
  return await client.call({ service, body, timeoutMs }) as Reply;
}
