/** Asks the servers of `muster postgres` for their databases and archives. */
import { ClusterError, type Millis } from "../../base/core/mod.ts";
import type { Send } from "../../base/core/shapes/mod.ts";
import { primaryOf } from "../../hosting/apps/copies/mod.ts";
import { DATABASE_USAGE_SERVICE, type ServerUsage } from "../../hosting/apps/protocol/mod.ts";
import {
  type ArchiveView,
  BACKUPS_SERVICE,
  type BackupStatus,
} from "../../hosting/backups/protocol/mod.ts";
import type { Database } from "../../hosting/procedures/mod.ts";
import type { FailoverClient } from "../../messaging/client/mod.ts";

/** What these requests need of a client. */
export type Caller = Pick<FailoverClient, "call" | "askMaster">;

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
