/** Builds the part of `muster status` that is about applications, volumes and backups. */
import {
  expectedCopies,
  type ReplicationView,
  type RiskView,
  standbyText,
  type StandbyView,
} from "../../hosting/apps/protocol/mod.ts";
import type { JsonObject } from "../../base/core/mod.ts";
import type { Reports } from "../../monitoring/problems/mod.ts";
import { formatBytes } from "../terminal/mod.ts";
import { backupStatus, type ShownBackups } from "./backup_status.ts";

/** A problem of an application. Without `app`, the applications could not be checked. */
export interface StatusProblem extends JsonObject {
  readonly app: string | null;
  readonly message: string;
}

/** The status of backups and, if any member accepts deploys, of applications. */
export interface DeployStatus {
  /** The problems of all applications as the master words them, for scripts that read `--json`. */
  readonly problems?: StatusProblem[];
  /** The names of the members with `--isolate`; absent if the master does not say. */
  readonly isolating?: string[];
  /** The names of the drained members; absent if there are none. */
  readonly drained?: string[];
  /** What the failure of one member would interrupt; absent if the master does not say. */
  readonly risks?: (RiskView & { readonly app: string })[];
  /** The replicated volumes in use, each named `APP/NAME`; absent if there are none. */
  readonly replicated?: (ReplicationView & { readonly volume: string })[];
  /** The applications' standbys; absent if there are none. */
  readonly standbys?: (StandbyView & { readonly app: string })[];
  /** Absent if there are neither applications nor backups, or the master is unavailable. */
  readonly backups?: ShownBackups;
}

/** Extracts the status from the master's reports on applications and backups. */
export function deployStatus(reports: Reports): DeployStatus {
  const { view: { members }, apps: { value: list, error } } = reports;
  if (error !== undefined) {
    return { problems: [{ app: null, message: `Cannot check applications: ${error}` }] };
  }
  const backups = backupStatus(reports);
  if (list === undefined) return backups ? { backups } : {};
  const { apps, isolating: ids = [], drained } = list;
  const problems = apps.flatMap(({ name, problems }) =>
    problems.map((problem) => ({ app: name, ...problem }))
  );
  const isolating = members.filter(({ id }) => ids.includes(id)).map(({ name }) => name).sort();
  const risks = apps.flatMap(({ name: app, risks }) => risks.map((risk) => ({ app, ...risk })));
  // A volume's `path` is `null` if the live release does not declare it.
  const replicated = apps.flatMap(({ volumes = [] }) => volumes)
    .flatMap(({ app, name, path, replication }) =>
      replication && path !== null ? { volume: `${app}/${name}`, ...replication } : []
    );
  const standbys = apps.flatMap(({ name: app, volumes = [] }) => {
    const standby = volumes.find((each) => each.standby)?.standby;
    return standby ? { app, ...standby } : [];
  });
  return {
    problems,
    isolating,
    ...drained && { drained: drained.map(({ name }) => name).sort() },
    ...apps.every((app) => app.risks) && { risks },
    ...replicated.length > 0 && { replicated },
    ...standbys.length > 0 && { standbys },
    ...backups && { backups },
  };
}

/** One line for each replicated volume. The caller must sanitize them for the terminal. */
export function replicationLines(replicated: DeployStatus["replicated"] = []): string[] {
  return replicated.map((replication) => {
    const { volume, copies } = replication;
    const wanted = expectedCopies(replication);
    const primary = copies.find(({ role }) => role === "primary")?.member.name;
    const lags = copies.flatMap(({ lagBytes }) => lagBytes ?? []);
    return `${volume}: ` + [
      primary === undefined ? "no primary" : `primary on ${primary}`,
      `${copies.filter(({ isReady }) => isReady).length} of ${wanted} copies ready`,
      ...lags.length > 0 ? [`lag ${formatBytes(Math.max(...lags))}`] : [],
    ].join(", ");
  });
}

/** Likewise for each standby. */
export function standbyLines(standbys: DeployStatus["standbys"] = []): string[] {
  return standbys.map((standby) => `${standby.app}: ${standbyText(standby)}`);
}
