/**
 * Gathers what `muster postgres status` shows. The primary and the backups are asked concurrently,
 * and a failure of either is only a note: the status matters most when something is down.
 */
import type { Millis } from "../../../base/core/mod.ts";
import type { CopyView, ServerUsage } from "../../../hosting/apps/protocol/mod.ts";
import type { ArchiveView } from "../../../hosting/backups/protocol/mod.ts";
import type { Database } from "../../../hosting/procedures/mod.ts";
import { faultsOfApp } from "../../../monitoring/health/mod.ts";
import { archiveIn, backupStatus, type Caller, usageOf } from "../../programs/database_servers.ts";

/** One server, as `--json` prints it. */
export interface ServerStatus {
  readonly name: string;
  readonly port: number;
  readonly wanted: number;
  readonly copies: readonly CopyView[];
  readonly problems: readonly string[];
  /** `null` if the primary did not report it. */
  readonly usage: ServerUsage | null;
  /** What can be restored; `null` if that is unknown, or there is no WAL archive. */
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
    const { view, view: { name }, port, replication: { wanted, copies } } = server;
    const measured = await usageOf(client, server, timeoutMs);
    const archived = archiveIn(await backups, name);
    return {
      name,
      port,
      wanted,
      copies,
      problems: faultsOfApp(view),
      usage: measured.usage,
      archive: archived.archive,
      notes: [...archived.notes, ...measured.notes],
    };
  }));
}
