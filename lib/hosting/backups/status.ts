/** What the records say about backups: ages, problems and the schedule. */
import { backupCommandOf, type VolumeOptions } from "../apps/config/mod.ts";
import { type AppRecord, redirectOf, releaseOf, type VolumeRecord } from "../apps/mod.ts";
import { formatAge, type Metric, type Millis } from "../../base/core/mod.ts";
import { type BackupRecord, scheduleOf } from "./backups_table.ts";
import { FAILED_RUN_PAUSE_MS, LATE_VOLUME_MS } from "./limits.ts";
import {
  type ArchiveView,
  type BackupFault,
  type BackupStatus,
  NO_BACKUPS,
  type PendingPart,
  type RunReport,
} from "./protocol/mod.ts";

/** Why no run starts after `ca --rotate --stolen`. */
export const EXPOSED = "The thief of the CA key may have the repository's key, which cannot " +
  "change, so backups have stopped: run muster backups setup with a new repository and password";

/** A volume on record. */
export interface RecordedVolume {
  readonly app: string;
  readonly name: string;
  readonly volume: VolumeRecord;
  readonly options: VolumeOptions;
  readonly leftOut: string | undefined;
}

/** What the master knows of a volume's archive. */
export interface ArchiveState extends Omit<ArchiveView, "problem"> {
  /** What needs attention. */
  readonly faults: readonly BackupFault[];
  /** The first of those, or else something that is too brief or too deliberate for an alert. */
  readonly notice: Omit<BackupFault, "kind"> | undefined;
  /** How long it has not advanced, under this master. Absent if the application has it off. */
  readonly lagMs?: Millis;
}

/** What a status is made from. */
export interface StatusInput {
  readonly record: BackupRecord;
  readonly apps: readonly AppRecord[];
  readonly now: Millis;
  /** The ids of the volumes that a run is storing now, and since when. */
  readonly saving?: ReadonlyMap<string, number> | undefined;
  /** What a restore has yet to fetch. */
  readonly pending?: readonly PendingPart[];
  readonly archives?: readonly ArchiveState[] | undefined;
  readonly isHeld: boolean;
  readonly isExposed: boolean;
  /** Whether to include the address, and errors, which may quote files and programs. */
  readonly seesDetails: boolean;
}

/** An application's volumes. One that its live release does not declare is stored as files. */
export function volumesOf(record: AppRecord): RecordedVolume[] {
  const declared = new Map(
    Object.entries(releaseOf(record, record.live)?.application.volumes ?? {}),
  );
  return Object.entries(record.volumes ?? {}).map(([name, volume]) => {
    const options = declared.get(name) ?? { path: volume.path, backup: !volume.isLeftOut };
    const leftOut = redirectOf(record)
      ? "its data has moved to a server"
      : exclusionReason(volume, options);
    return { app: record.name, name, volume, options, leftOut };
  });
}

/** Why backups skip a volume, or `undefined` if they store it. */
function exclusionReason({ kind }: VolumeRecord, { backup }: VolumeOptions): string | undefined {
  if (kind !== "single" && kind !== "copies") return `it has "${kind}"`;
  return backup === false ? 'it has "backup": false' : undefined;
}

/**
 * Whether the schedule calls for a run. So does a clock that was set back, and a database that has
 * moved to a server, since a cluster that is recovered from an earlier run uses its old data.
 */
export function isRunDue(
  { settings, last }: BackupRecord,
  apps: readonly AppRecord[],
  now: Millis,
): boolean {
  if (settings === null || last === null) return settings !== null;
  const movedAt = apps.flatMap(({ redirect }) => redirect?.since ?? []);
  if (movedAt.some((at) => last.startedAt < at && at <= now)) return true;
  const isRetryDue = last.state === "failed" && now - last.endedAt >= FAILED_RUN_PAUSE_MS;
  return isRetryDue || Math.abs(now - last.startedAt) >= settings.everyMs;
}

/** The status, without the work in progress. */
export function statusOf(input: StatusInput): Omit<BackupStatus, "progress" | "pending"> {
  const { record: { settings, last, completeAt, backedUpAt }, apps, now, seesDetails } = input;
  const faults = [
    ...input.pending?.map(pendingFault) ?? [],
    ...faultsOf(input),
    ...lateVolumes(input).map((text): BackupFault => ({ kind: "note", text })),
  ];
  const archives = input.archives?.map((each) => archiveView(each, seesDetails)) ?? [];
  return {
    now,
    settings: settings && {
      ...seesDetails && { repository: settings.repository },
      ...scheduleOf(settings),
    },
    completeAt,
    last: last && (seesDetails ? last : withoutDetails(last)),
    volumes: apps.flatMap(volumesOf).map(({ app, name, volume, leftOut }) => {
      const runningSince = input.saving?.get(volume.id);
      return {
        app,
        name,
        backedUpAt: backedUpAt[volume.id] ?? null,
        ...leftOut && { leftOut },
        ...runningSince !== undefined && { runningSince },
      };
    }),
    ...archives.length > 0 && { archives },
    problems: faults.map(lineOf),
    faults,
  };
}

/** The gauges, which only the master reports. */
export function* metricsOf(record: BackupRecord, apps: readonly AppRecord[]): Iterable<Metric> {
  const { settings, completeAt, pruneError, backedUpAt } = record;
  if (settings === null && !apps.some(({ live }) => live)) return;
  yield ["muster_backup_timestamp_seconds", (completeAt ?? 0) / 1_000];
  if (settings !== null) yield ["muster_backup_interval_seconds", settings.everyMs / 1_000];
  yield ["muster_backup_prune_failing", Number(pruneError !== null)];
  for (const { app, name, volume, leftOut } of apps.flatMap(volumesOf)) {
    const seconds = (backedUpAt[volume.id] ?? 0) / 1_000;
    if (!leftOut) yield ["muster_volume_backup_timestamp_seconds", seconds, { app, volume: name }];
  }
}

/** Likewise for the archives that are on. */
export function* archiveMetricsOf(archives: readonly ArchiveState[]): Iterable<Metric> {
  for (const { app, volume, lagMs, faults } of archives) {
    if (lagMs === undefined) continue;
    const hasGap = faults.some(({ kind }) => kind === "archive-gap");
    yield ["muster_volume_archive_lag_seconds", Math.floor(lagMs / 1_000), { app, volume }];
    yield ["muster_volume_archive_gap", Number(hasGap), { app, volume }];
  }
}

function archiveView(state: ArchiveState, seesDetails: boolean): ArchiveView {
  const { app, volume, periods, storedAt, notice, isUnchecked } = state;
  const problem = notice && (seesDetails ? lineOf(notice) : notice.text);
  return {
    app,
    volume,
    periods,
    storedAt,
    ...problem && { problem },
    ...isUnchecked && { isUnchecked },
  };
}

function lineOf({ text, reason }: Omit<BackupFault, "kind">): string {
  return reason === undefined ? text : `${text}: ${reason}`;
}

function lateVolumes({ record: { settings }, apps, now, saving }: StatusInput): string[] {
  const limitMs = Math.min(LATE_VOLUME_MS, settings?.everyMs ?? Infinity);
  return apps.flatMap(volumesOf).flatMap(({ app, name, volume, options }) => {
    const waitedMs = now - (saving?.get(volume.id) ?? now);
    if (waitedMs < limitMs) return [];
    const advice = backupCommandOf(options) ? `: see muster logs ${app}/backup` : "";
    return `The backup of ${app}/${name} has been running for ${formatAge(waitedMs)}${advice}`;
  });
}

function withoutDetails({ error: _error, ...run }: RunReport): RunReport {
  return { ...run, missed: run.missed.map((each) => ({ ...each, reason: "" })), notes: [] };
}

function* faultsOf(input: StatusInput): Iterable<BackupFault> {
  const { record, apps, now, isHeld, isExposed, seesDetails } = input;
  const { settings, last, completeAt, pruneError, damaged } = record;
  const fault = (kind: BackupFault["kind"], text: string, reason?: string): BackupFault => (
    { kind, text, ...seesDetails && reason !== undefined && { reason } }
  );
  if (isHeld) return;
  if (settings === null) {
    if (apps.some(({ live }) => live)) yield fault("unset", NO_BACKUPS);
    return;
  }
  if (isExposed) return yield fault("exposed", EXPOSED);
  if (completeAt === null) yield fault("none", "There is no complete backup yet");
  const runningMs = now - Math.min(now, ...input.saving?.values() ?? []);
  if (completeAt === null && runningMs > 2 * settings.everyMs) {
    yield fault("overdue", `The first backup has not ended after ${formatAge(runningMs)}`);
  }
  const ageMs = now - (completeAt ?? now);
  if (ageMs > 2 * settings.everyMs) {
    yield fault("overdue", `The last complete backup is ${formatAge(ageMs)} old`);
  }
  if (last?.state === "failed") yield fault("failed", "The last backup failed", last.error);
  for (const { part, reason, isTorn } of last?.missed ?? []) {
    yield fault("failed", `The last backup lacks ${isTorn ? "one moment of " : ""}${part}`, reason);
  }
  for (const note of last?.notes ?? []) {
    if (seesDetails) yield fault("note", "The last backup notes", note);
  }
  for (const { kind, text, reason } of input.archives?.flatMap(({ faults }) => faults) ?? []) {
    yield fault(kind, text, reason);
  }
  if (pruneError !== null) yield fault("prune", "Old backups could not be deleted", pruneError);
  if (damaged.length > 0) {
    yield fault("damaged", `muster backups verify could not read ${damaged.join(", ")}`);
  }
}

function pendingFault({ part, problem }: PendingPart): BackupFault {
  return { kind: "note", text: `Not restored yet: ${part}`, ...problem && { reason: problem } };
}
