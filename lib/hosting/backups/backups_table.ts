import { isInteger, isJsonObject } from "../../base/core/mod.ts";
import {
  bad,
  CommandError,
  type ReplicatedTable,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../cluster/state/store/mod.ts";
import type { Retention, RunReport } from "./protocol/mod.ts";
import type { Ancestor, Forgotten, RecoveryOrder } from "./repository/mod.ts";

/** The runs that are kept by default: two months, in 46 runs. */
export const DEFAULT_RETENTION: Retention = { hourly: 24, daily: 14, weekly: 8 };

/** When backups are made, and how long they are kept. */
export interface Schedule {
  readonly everyMs: number;
  readonly keep: Retention;
  /** Absent unless an operator has set it. */
  readonly keepArchiveMs?: number;
}

/** Copies only the fields of a schedule. */
export function scheduleOf({ everyMs, keep, keepArchiveMs }: Schedule): Schedule {
  return { everyMs, keep, ...keepArchiveMs !== undefined && { keepArchiveMs } };
}

/** What `backups setup` has stored. */
export interface BackupSettings extends Schedule {
  /** The repository's address, without credentials. */
  readonly repository: string;
  /** restic's id for it. */
  readonly id: string;
  /** The name of the cluster's secret that holds the `RepositoryAccess`. */
  readonly secret: string;
}

/** All that the cluster stores about backups. The runs themselves are listed in the repository. */
export interface BackupRecord {
  readonly settings: BackupSettings | null;
  /** From before `backups off`: the default retention would delete runs that this one keeps. */
  readonly lastSchedule?: Schedule;
  /** Where its earlier repositories were. `setup` creates no other there, unless it is told to. */
  readonly addresses?: readonly string[];
  /** The clusters before this one, oldest first, and this one with its latest run. */
  readonly lineage: readonly Ancestor[];
  /** A run that has no report yet. The next master looks it up in the repository. */
  readonly running: Pick<RunReport, "number" | "startedAt"> | null;
  readonly last: RunReport | null;
  readonly completeAt: number | null;
  /** When each volume's last good run began, by the volume's id. */
  readonly backedUpAt: Readonly<Record<string, number>>;
  /** From `backups forget`. Each use drops the parts that have left the repository. */
  readonly forgotten?: Forgotten;
  readonly prunedAt: number;
  readonly pruneError: string | null;
  /** What the last `verify` of the latest run could not read. */
  readonly damaged: readonly string[];
  /** Set in a restored cluster until it has fetched everything. */
  readonly recovery: Omit<RecoveryOrder, "access"> | null;
}

/** The fields that describe the runs in one repository, before the first. */
export const NO_RUNS: Omit<BackupRecord, "settings" | "lineage"> = {
  running: null,
  last: null,
  completeAt: null,
  backedUpAt: {},
  forgotten: {},
  prunedAt: 0,
  pruneError: null,
  damaged: [],
  recovery: null,
};

/** The table's only command. It is refused unless the table is still at the revision `base`. */
export interface BackupsWrite {
  readonly type: "backups-write";
  readonly base: number;
  readonly fields: Partial<BackupRecord>;
}

/** The replicated table of backups. A backup omits it. */
export const BACKUPS_TABLE: TableKind = {
  name: "backups",
  isSecret: true,
  sections: ["backups"],
  commands: {
    "backups-write": {
      parse: ({ base, fields }) =>
        isInteger(base, 0) && isJsonObject(fields)
          ? undefined
          : bad("A change of backups needs a revision and fields"),
    },
  },
  make: () => new BackupsTable(),
};

/** It only compares and swaps. The master decides. */
export class BackupsTable implements ReplicatedTable {
  revision = 0;
  record: BackupRecord = { settings: null, lineage: [], ...NO_RUNS };

  apply({ base, fields }: BackupsWrite): object | CommandError {
    if (base !== this.revision) {
      return new CommandError("COMPARE_FAILED", "The backups changed meanwhile: try again");
    }
    this.revision++;
    this.record = { ...this.record, ...fields };
    return { type: "done", changed: true };
  }

  snapshot(): SnapshotSection[] {
    return [sectionOf("backups", [this.revision, this.record])];
  }

  restore(contents: SnapshotContents): void {
    const [revision = 0, record] = contents.of("backups") as [number?, BackupRecord?];
    this.revision = revision;
    this.record = { ...this.record, ...record };
  }
}
