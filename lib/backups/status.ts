/** What the records say about backups: ages, problems and the schedule. */
import { backupCommandOf, type VolumeOptions } from "../apps/config/mod.ts";
import { type AppRecord, releaseOf, type VolumeRecord } from "../apps/mod.ts";
import { formatAge, type Metric, type Millis } from "../core/mod.ts";
import type { BackupRecord } from "./backups_table.ts";
import { FAILED_RUN_PAUSE_MS, LATE_VOLUME_MS } from "./limits.ts";
import { type BackupStatus, NO_BACKUPS, type RunReport } from "./protocol/mod.ts";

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

/** What a status is made from. */
export interface StatusInput {
  readonly record: BackupRecord;
  readonly apps: readonly AppRecord[];
  readonly now: Millis;
  /** The ids of the volumes that a run is storing now, and since when. */
  readonly saving?: ReadonlyMap<string, number> | undefined;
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
    const leftOut = volume.kind !== "single" && volume.kind !== "copies"
      ? `it has "${volume.kind}"`
      : options.backup === false
      ? 'it has "backup": false'
      : undefined;
    return { app: record.name, name, volume, options, leftOut };
  });
}

/** Whether the schedule calls for a run. So does a clock that was set back. */
export function isRunDue({ settings, last }: BackupRecord, now: Millis): boolean {
  if (settings === null || last === null) return settings !== null;
  const isRetryDue = last.state === "failed" && now - last.endedAt >= FAILED_RUN_PAUSE_MS;
  return isRetryDue || Math.abs(now - last.startedAt) >= settings.everyMs;
}

/** The status, without the work in progress. */
export function statusOf(input: StatusInput): Omit<BackupStatus, "progress" | "pending"> {
  const { record: { settings, last, completeAt, backedUpAt }, apps, now, seesDetails } = input;
  return {
    now,
    settings: settings && {
      ...seesDetails && { repository: settings.repository },
      everyMs: settings.everyMs,
      keep: settings.keep,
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
    problems: [...problemsOf(input), ...lateVolumes(input)],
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
  return { ...run, missed: run.missed.map(({ part }) => ({ part, reason: "" })), notes: [] };
}

function problemsOf({ record, apps, now, isHeld, isExposed, seesDetails }: StatusInput): string[] {
  const { settings, last, completeAt, pruneError, damaged } = record;
  if (isHeld) return [];
  if (settings === null) return apps.some(({ live }) => live) ? [NO_BACKUPS] : [];
  if (isExposed) return [EXPOSED];
  const why = (reason: string | undefined) => seesDetails ? `: ${reason}` : "";
  const ageMs = now - (completeAt ?? now);
  return [
    completeAt === null && "There is no complete backup yet",
    ageMs > 2 * settings.everyMs && `The last complete backup is ${formatAge(ageMs)} old`,
    last?.state === "failed" && `The last backup failed${why(last.error)}`,
    ...last?.missed.map(({ part, reason }) => `The last backup lacks ${part}${why(reason)}`) ?? [],
    ...last?.notes.map((note) => seesDetails && `The last backup notes: ${note}`) ?? [],
    pruneError !== null && `Old backups could not be deleted${why(pruneError)}`,
    damaged.length > 0 && `muster backups verify could not read ${damaged.join(", ")}`,
  ].filter((line) => line !== false);
}
