/** What operators see of backups. Times are in Unix milliseconds. */

/** How many runs are kept: the latest of each of that many hours, days and weeks. */
export interface Retention {
  /** Hours. */
  readonly hourly: number;
  /** Days, in UTC. */
  readonly daily: number;
  /** Weeks, from Monday. */
  readonly weekly: number;
}

/** Something that a run does not hold. */
export interface Omission {
  /** `state`, `release:APP`, `volume:APP/NAME`, or what is stored elsewhere, like `queues`. */
  readonly part: string;
  /** Why. */
  readonly reason: string;
  /** Set for a volume that can be restored, but is not one moment. */
  readonly isTorn?: true;
}

/** Something about backups that needs attention. */
export interface BackupFault {
  /** `unset`: not set up. `none`: no run is complete yet. `exposed`: their key was stolen. */
  readonly kind:
    | "unset"
    | "none"
    | "exposed"
    | "failed"
    | "overdue"
    | "prune"
    | "damaged"
    | "archive-stale"
    | "archive-gap"
    | "note";
  /** A one-line summary, without the contents of files or the output of programs. */
  readonly text: string;
  /** The cause. It may quote files and programs, so only callers who may operate see it. */
  readonly reason?: string;
}

/** How a run ended. */
export interface RunReport {
  /** Counts this cluster's runs. */
  readonly number: number;
  /** It holds every write that was acknowledged before this time. */
  readonly startedAt: number;
  /** When it ended. */
  readonly endedAt: number;
  /** A `partial` run lacks what is `missed`. Nothing of a `failed` one can be restored. */
  readonly state: "complete" | "partial" | "failed";
  /** Why it failed. */
  readonly error?: string;
  /** What it should hold, and does not. */
  readonly missed: readonly Omission[];
  /** What no run holds. */
  readonly leftOut: readonly Omission[];
  /** What else the operator should know. */
  readonly notes: readonly string[];
}

/** A run in the repository. */
export interface RunView {
  /** The id by which `--backup` selects the run. */
  readonly id: string;
  /** Set if the run has expired, and only `parts` are kept, because they have no later backup. */
  readonly isTrimmed?: true;
  /** The id of the cluster that made it. */
  readonly cluster: string;
  /** Counts that cluster's runs. */
  readonly number: number;
  /** When it began. */
  readonly startedAt: number;
  /** The parts that it holds. */
  readonly parts: readonly string[];
  /** The parts that it should hold, and does not. */
  readonly missed: readonly string[];
  /** The volumes among those that it does hold, but not as one moment. Absent if there are none. */
  readonly torn?: readonly Omission[];
  /** The size of its volumes and releases, before compression and deduplication. */
  readonly bytes: number;
}

/** Selects a run. Without a field, that is the latest. */
export interface RunChoice {
  /** The run that began at this time, or else the latest before it. */
  readonly at?: number;
  /** The run with this id. */
  readonly id?: string;
}

/** How far some work is. */
export interface Progress {
  /** What is being done, like `volume:shop/uploads`. */
  readonly step: string;
  /** The bytes that are done; 0 if unknown. */
  readonly bytes: number;
  /** The bytes of the step; 0 if unknown. */
  readonly totalBytes: number;
}

/** The backups of one volume. */
export interface VolumeBackup {
  /** The application. */
  readonly app: string;
  /** The volume. */
  readonly name: string;
  /** When the last run that holds it began; `null` if none does. */
  readonly backedUpAt: number | null;
  /** Set while a run is storing it. */
  readonly runningSince?: number;
  /** Why no run is meant to hold it, such as `"backup": false`. */
  readonly leftOut?: string;
}

/** Times to which a volume can be recovered, including both ends. */
export interface Period {
  /** The earliest. */
  readonly from: number;
  /** The latest. */
  readonly to: number;
}

/** The archive of one volume, as of the master's last listing of the repository. */
export interface ArchiveView {
  /** The application. */
  readonly app: string;
  /** The volume. */
  readonly volume: string;
  /** What can be restored, oldest first, including earlier generations and clusters. */
  readonly periods: readonly Period[];
  /** When it was last stored; `null` if never, or if the repository has not been listed yet. */
  readonly storedAt: number | null;
  /** Why `periods` is incomplete or does not reach the present, as a sentence. */
  readonly problem?: string;
  /** Set until this master has stored it. A fault that the last master reported may still exist. */
  readonly isUnchecked?: boolean;
}

/** What a restored cluster has yet to fetch from the repository. */
export interface PendingPart {
  /** `secrets`, `release:APP` or `volume:APP/NAME`. */
  readonly part: string;
  /** The application that needs it; absent if all do. */
  readonly app?: string;
  /** Why the last attempt failed, and what to do. It is tried again. */
  readonly problem?: string;
}

/** The state of a cluster's backups. The master knows it without asking the repository. */
export interface BackupStatus {
  /** The master's time. */
  readonly now: number;
  /** `null` until `backups setup`. */
  readonly settings: {
    /** The repository's address, without credentials; absent without the right to operate. */
    readonly repository?: string;
    /** From the start of one run to the next. */
    readonly everyMs: number;
    /** What is kept. */
    readonly keep: Retention;
    /** How long archives are kept. Absent unless it was set: the default is 7 days. */
    readonly keepArchiveMs?: number;
  } | null;
  /** When the last complete run began. */
  readonly completeAt: number | null;
  /** The last run that has ended. Its reasons and notes need the right to operate. */
  readonly last: RunReport | null;
  /** The work in progress. */
  readonly progress: Progress | null;
  /** Every volume on record. */
  readonly volumes: readonly VolumeBackup[];
  /** The volumes that have an `archive`. Absent if there is none, or backups are off. */
  readonly archives?: readonly ArchiveView[];
  /** What needs attention, one line each. It includes that applications have no backup. */
  readonly problems: readonly string[];
  /** The same problems, each with its kind. */
  readonly faults: readonly BackupFault[];
  /** Empty except in a cluster from `restore --from` that is still fetching its data. */
  readonly pending: readonly PendingPart[];
}

/** A request that takes a while. It ends without a result if the master changes. */
export interface TaskView<Result = unknown> {
  /** Set until it has ended. */
  readonly progress?: Progress;
  /** Set once it has succeeded. */
  readonly result?: Result;
  /** Set once it has failed. */
  readonly error?: { readonly code: string; readonly message: string };
}

/** The result of each request that starts a task. */
export interface TaskResults {
  /** With `needsPassword`, the repository does not exist yet and nothing was changed. */
  readonly setup: { readonly needsPassword?: true; readonly members: readonly string[] };
  /** Nothing. */
  readonly off: Record<string, never>;
  /** A failure to delete old runs does not fail the run. */
  readonly run: RunReport & { readonly pruneError?: string };
  /** Oldest first. With `skipped`, a snapshot is unreadable, and runs may be missing. */
  readonly list: {
    readonly cluster: string;
    readonly runs: readonly RunView[];
    readonly skipped?: string;
  };
  /** The parts that could not be read back. */
  readonly verify: {
    readonly run: RunView;
    readonly damaged: readonly Omission[];
    readonly warnings?: readonly string[];
  };
  /** How many snapshots were deleted, and how many unexpired runs still hold a forgotten part. */
  readonly forget: { readonly deleted: number; readonly remaining: number };
  /** The backup, the member that gets each volume, and each server's plan for `replay`. */
  readonly "plan-restore": {
    readonly run: RunView;
    readonly volumes: readonly { app: string; volume: string; member: string; bytes: number }[];
    readonly replays: readonly { app: string; volume: string; at: number; history: string }[];
    readonly warnings: readonly string[];
  };
  /** The exact time, the id of its history, and whether the volume still adds to that. */
  readonly "plan-replay": {
    readonly at: number;
    readonly history: string;
    readonly isCurrent: boolean;
    readonly warnings: readonly string[];
  };
  /** The result is at `path` in the copy of the member with this id. `output` is the last line. */
  readonly replay: { readonly member: string; readonly path: string; readonly output: string };
  /** `member` now holds the volume. */
  readonly "restore-volume": {
    readonly run: RunView;
    readonly member: string;
    readonly warnings: readonly string[];
  };
}

/** A member, as a run records it. */
export interface BackedUpMember {
  /** Its name. */
  readonly name: string;
  /** The tags that its operator gave it. */
  readonly tags: Readonly<Record<string, string>>;
  /** Whether it may vote. */
  readonly mayVote: boolean;
  /** The system packages of `muster machine --install`. */
  readonly packages: readonly string[];
  /** The packages' own servers that are enabled. Absent if the member did not say. */
  readonly servers?: readonly string[];
}

/** What `muster restore --from --json` prints, also with `--dry-run`. */
export interface RestorePlan {
  /** The chosen run. */
  readonly run: RunView;
  /** The members at that time. */
  readonly members: readonly BackedUpMember[];
  /** The volumes that will be restored. `member` is the name of the new one, after `--map`. */
  readonly volumes: readonly { app: string; name: string; member: string; backedUpAt: number }[];
  /** The applications with an archive, which can have later writes. Absent if there are none. */
  readonly archived?: readonly string[];
  /** What is missing, or from an earlier run. */
  readonly warnings: readonly string[];
}
