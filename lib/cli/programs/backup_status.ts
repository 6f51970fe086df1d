import type { BackupStatus } from "../../hosting/backups/protocol/mod.ts";
import { formatAge } from "../../base/core/mod.ts";
import { hasLiveApps, type Reports, UNSECURED_BACKUPS } from "../../monitoring/problems/mod.ts";
import { sanitize } from "../terminal/mod.ts";

/** What `muster status` says about backups: only `problems`, unless the master has answered. */
export type ShownBackups = BackupStatus | Pick<BackupStatus, "problems">;

/** Returns `undefined` if there are no backups, and none are needed. */
export function backupStatus(reports: Reports): ShownBackups | undefined {
  const { value: status, error } = reports.backups;
  const hasApps = hasLiveApps(reports);
  if (reports.view.master === null) return undefined;
  if (error !== undefined) return { problems: [`Cannot check backups: ${error}`] };
  if (status === undefined) return hasApps ? { problems: [UNSECURED_BACKUPS] } : undefined;
  return hasApps || status.settings !== null || status.problems.length > 0 ? status : undefined;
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
