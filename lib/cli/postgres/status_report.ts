/**
 * Gathers what `muster postgres status` shows. The primary and the backups are asked concurrently,
 * and a failure of either is only a note: the status matters most when something is down.
 */
import { ClusterError, type Millis } from "../../base/core/mod.ts";
import { primaryOf } from "../../hosting/apps/copies/mod.ts";
import {
  type CopyView,
  DATABASE_USAGE_SERVICE,
  type ServerUsage,
} from "../../hosting/apps/protocol/mod.ts";
import {
  type ArchiveView,
  BACKUPS_SERVICE,
  type BackupStatus,
} from "../../hosting/backups/protocol/mod.ts";
import type { FailoverClient } from "../../messaging/client/mod.ts";
import type { Database } from "./database.ts";

type Caller = Pick<FailoverClient, "call" | "askMaster">;

/** One server, as `--json` prints it. */
export interface ServerStatus {
  readonly name: string;
  readonly port: number;
  readonly wanted: number;
  readonly copies: readonly CopyView[];
  readonly problems: readonly string[];
  /** `null` if the primary did not report it. */
  readonly usage: ServerUsage | null;
  /** What can be restored; `null` if that is unknown, or there is no archive. */
  readonly archive: ArchiveView | null;
  /** Why `usage` or `archive` is `null`. */
  readonly notes: readonly string[];
}

/** Describes servers. `timeoutMs` limits the wait for their usage and archives. */
export function gatherStatus(
  client: Caller,
  servers: readonly Database[],
  timeoutMs: Millis,
): Promise<ServerStatus[]> {
  if (servers.length === 0) return Promise.resolve([]);
  const backups = backupStatus(client, timeoutMs);
  return Promise.all(servers.map(async (server) => {
    const { view: { name, problems = [] }, port, replication: { wanted, copies } } = server;
    const measured = await usageOf(client, server, timeoutMs);
    const archived = archiveIn(await backups, name);
    return {
      name,
      port,
      wanted,
      copies,
      problems: problems.map(({ message }) => message.replace(/^Volume data:/, `${name}:`)),
      usage: measured.usage,
      archive: archived.archive,
      notes: [...archived.notes, ...measured.notes],
    };
  }));
}

/** The status of the backups, or the error that has prevented it. */
export function backupStatus(
  client: Caller,
  timeoutMs: Millis,
): Promise<BackupStatus | ClusterError> {
  return client.askMaster(BACKUPS_SERVICE, { op: "status" }, { timeoutMs })
    .then((status) => status as unknown as BackupStatus, (error) => ClusterError.from(error));
}

/** A server's databases and queries, or a note on why they are unknown. */
export async function usageOf(
  client: Caller,
  { view: { name: app }, replication }: Database,
  timeoutMs: Millis,
): Promise<Pick<ServerStatus, "usage" | "notes">> {
  const missing = (reason: string) => ({
    usage: null,
    notes: [`Cannot list its databases: ${reason}`],
  });
  const member = primaryOf(replication.copies)?.member;
  if (member === undefined) return missing("there is no primary");
  const call = { service: DATABASE_USAGE_SERVICE, node: member.id, timeoutMs };
  try {
    const usage = await client.call({ ...call, body: { app, text: true } }).catch((error) => {
      if (ClusterError.from(error).code !== "FORBIDDEN") throw error;
      return client.call({ ...call, body: { app } });
    });
    return { usage: usage as unknown as ServerUsage, notes: [] };
  } catch (error) {
    const { code, message } = ClusterError.from(error);
    if (code === "UNKNOWN_SERVICE") return missing("a member's version is too old: upgrade it");
    if (code === "TIMEOUT") return missing(`${member.name} did not answer in time (--timeout)`);
    return missing(message);
  }
}

/** A server's archive, or a note on why it has none. */
export function archiveIn(
  status: BackupStatus | ClusterError,
  name: string,
): Pick<ServerStatus, "archive" | "notes"> {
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
