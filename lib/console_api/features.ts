/** Finds out which features a cluster uses, so that the console can fold away the others. */
import { type Clock, isCronName } from "../base/core/mod.ts";
import { GROUP_LOCK_PREFIX, type MetricSample } from "../base/wire/mod.ts";
import { isPostgresRelease } from "../hosting/apps/protocol/mod.ts";
import { clusterLocks, type SurveyAccess } from "../messaging/client/surveys/mod.ts";
import { type Snapshot, takeSnapshot } from "../monitoring/health/mod.ts";

/** Sorts after the keys of Muster itself, which begin with `$`. */
const AFTER_SYSTEM_KEYS = "$~";

/**
 * The features that are known to be in use, sorted. What Muster creates for its own work does not
 * count, and neither does a report that is missing or that the caller may not read.
 */
export async function featuresInUse(access: SurveyAccess, clock: Clock): Promise<string[]> {
  const [snapshot, hasKeys, hasLocks] = await Promise.all([
    takeSnapshot(access, clock),
    usesKeys(access).catch(() => false),
    usesLocks(access).catch(() => false),
  ]);
  const used = [...featuresIn(snapshot), hasKeys && "keys", hasLocks && "locks"];
  return [...new Set(used.filter((feature) => feature !== false))].sort();
}

function featuresIn({ view, members, apps, channels }: Snapshot): (string | false)[] {
  const deployed = apps.value?.apps ?? [];
  return [
    deployed.length > 0 && "apps",
    deployed.some(({ releases }) => releases.some(isPostgresRelease)) && "databases",
    view.members.some(({ services }) => services.length > 0) && "services",
    Boolean(channels.value?.channels.length) && "alerts",
    ...members.flatMap(({ samples }) => [...samples.values()].flat()).map(featureOf),
  ];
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

async function usesKeys({ client, timeoutMs }: SurveyAccess): Promise<boolean> {
  const body = { op: "list", prefix: "", after: AFTER_SYSTEM_KEYS, limit: 1, stale: true };
  const reply = await client.call({ service: "muster.kv", body, timeoutMs });
  return (reply as { result: { entries: unknown[] } }).result.entries.length > 0;
}

async function usesLocks(access: SurveyAccess): Promise<boolean> {
  const { locks } = await clusterLocks(access);
  return locks.some(({ name }) => !name.startsWith(GROUP_LOCK_PREFIX));
}
