/** Recognizes the servers of `muster postgres`, and asks for their databases and archives. */
import { type Clock, ClusterError, type Millis, sleep } from "../../base/core/mod.ts";
import type { Send } from "../../base/core/shapes/mod.ts";
import { primaryOf } from "../../hosting/apps/copies/mod.ts";
import {
  type AppView,
  DATABASE_USAGE_SERVICE,
  isPostgresRelease,
  type ReplicationView,
  type ServerUsage,
  type VolumeView,
} from "../../hosting/apps/protocol/mod.ts";
import {
  type ArchiveView,
  BACKUPS_SERVICE,
  type BackupStatus,
} from "../../hosting/backups/protocol/mod.ts";
import type { FailoverClient } from "../../messaging/client/mod.ts";
import { COPY_REPORTS_CHECK_MS, COPY_REPORTS_MS } from "../limits.ts";

/** What these requests need of a client. */
export type Caller = Pick<FailoverClient, "call" | "askMaster">;

/** An application that `muster postgres create` has deployed. */
export interface Database {
  readonly view: AppView;
  readonly volume: VolumeView;
  readonly replication: ReplicationView;
  /** Where clients reach the primary. */
  readonly port: number;
}

/** Returns the application as a database, or `undefined` if it is not one. */
export function databaseIn(view: AppView): Database | undefined {
  const live = view.releases.find(({ number }) => number === view.live);
  const volume = view.volumes?.find(({ name }) => name === "data");
  const port = view.privatePorts?.[0]?.port;
  if (!live || !isPostgresRelease(live) || !volume?.replication || !port) return undefined;
  return { view, volume, replication: volume.replication, port };
}

/**
 * The databases among the applications that `fetch` returns. A master that has just been elected
 * knows no primary and no ready replica, so this waits a little for the members' reports.
 */
export async function onceReported(
  clock: Clock,
  fetch: () => Promise<readonly AppView[]>,
): Promise<Database[]> {
  let giveUpAt: Millis | undefined;
  while (true) {
    const databases = (await fetch()).flatMap((view) => databaseIn(view) ?? []);
    // The first request may itself have waited for the election.
    giveUpAt ??= clock.now() + COPY_REPORTS_MS;
    const copies = databases.flatMap(({ replication }) => replication.copies);
    if (!copies.some(({ isUnreported }) => isUnreported) || clock.now() >= giveUpAt) {
      return databases;
    }
    await sleep(clock, COPY_REPORTS_CHECK_MS);
  }
}

/** The status of the backups, or the error that has prevented it. */
export function backupStatus(
  client: Caller,
  timeoutMs: Millis,
): Promise<BackupStatus | ClusterError> {
  return BACKUPS_SERVICE
    .call({ op: "status" }, (service, body) => client.askMaster(service, body, { timeoutMs }))
    .catch((error) => ClusterError.from(error));
}

/** A server's databases and queries, or a note on why they are unknown. */
export async function usageOf(
  client: Caller,
  { view: { name: app }, replication }: Database,
  timeoutMs: Millis,
): Promise<{ usage: ServerUsage | null; notes: string[] }> {
  const missing = (reason: string) => ({
    usage: null,
    notes: [`Cannot list its databases: ${reason}`],
  });
  const member = primaryOf(replication.copies)?.member;
  if (member === undefined) return missing("there is no primary");
  const send: Send = (service, body) => client.call({ service, body, node: member.id, timeoutMs });
  try {
    // The text of queries needs an admin token, so ask again without it if that is refused.
    const usage = await DATABASE_USAGE_SERVICE.call({ app, text: true }, send).catch((error) => {
      if (ClusterError.from(error).code !== "FORBIDDEN") throw error;
      return DATABASE_USAGE_SERVICE.call({ app }, send);
    });
    return { usage, notes: [] };
  } catch (error) {
    const { code, message } = ClusterError.from(error);
    if (code === "TIMEOUT") return missing(`${member.name} did not answer in time (--timeout)`);
    return missing(message);
  }
}

/** A server's archive, or a note on why it has none. */
export function archiveIn(
  status: BackupStatus | ClusterError,
  name: string,
): { archive: ArchiveView | null; notes: string[] } {
  if (status instanceof ClusterError) {
    return { archive: null, notes: [`Cannot tell which times can be restored: ${status.message}`] };
  }
  const archive = status.archives?.find(({ app }) => app === name);
  if (archive !== undefined) return { archive, notes: [] };
  const advice = status.settings === null
    ? "backups are off (muster backups setup)"
    : `it has no archive (muster postgres update ${name})`;
  return { archive: null, notes: [`No point in time can be restored: ${advice}`] };
}
