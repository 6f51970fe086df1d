import { BACKUPS_SERVICE, type BackupStatus } from "../../backups/protocol/mod.ts";
import { ClusterError, formatAge, isJsonObject } from "../../core/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";
import { APP_PROBLEMS_MS } from "../limits.ts";
import { sanitize } from "../terminal/mod.ts";

const UNSECURED = "The applications have no backups: muster backups needs a secured cluster";

/** What `muster status` says about backups: only `problems`, unless the master has answered. */
export type ShownBackups = BackupStatus | Pick<BackupStatus, "problems">;

/** Asks the master about backups. Returns `undefined` if there are none, and none are needed. */
export async function backupStatus(
  access: ClusterAccess,
  hasApps: boolean,
): Promise<ShownBackups | undefined> {
  try {
    // An older secured member also lacks the service, although its master may make backups.
    const { security } = await access.ask({ type: "status" });
    if (!isJsonObject(security)) return hasApps ? { problems: [UNSECURED] } : undefined;
    const status = await access.client.call({
      service: BACKUPS_SERVICE,
      body: { op: "status" },
      timeoutMs: Math.min(access.timeoutMs, APP_PROBLEMS_MS),
    }) as unknown as BackupStatus;
    return hasApps || status.settings !== null || status.problems.length > 0 ? status : undefined;
  } catch (error) {
    const { code, message } = ClusterError.from(error);
    if (!hasApps && (code === "UNKNOWN_SERVICE" || code === "NOT_SUPPORTED")) return undefined;
    return { problems: [`Cannot check backups: ${message}`] };
  }
}

/** The age of the last complete run and of each volume's backup, by the master's clock. */
export function backupLines(backups: ShownBackups | undefined): string[] {
  if (backups === undefined || !("now" in backups)) return [];
  const { now, settings, completeAt, volumes } = backups;
  if (settings === null && completeAt === null) return [];
  const age = (at: number | null) =>
    at === null ? "none" : `${formatAge(Math.max(0, now - at))} ago`;
  const running = (since: number | undefined) =>
    since === undefined ? "" : `; the next has been running for ${formatAge(now - since)}`;
  return [
    `Last complete backup: ${age(completeAt)}`,
    ...volumes.map(({ app, name, backedUpAt, leftOut, runningSince }) =>
      sanitize(`  ${app}/${name}: ${leftOut ? `left out (${leftOut})` : age(backedUpAt)}`) +
      running(runningSince)
    ),
  ];
}
