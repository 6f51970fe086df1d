/** The service through which a member says what uses its disk, and deletes logs and caches. */
import {
  matching,
  object,
  reply,
  type RequestOf,
  tableService,
} from "../../../base/core/shapes/mod.ts";

/** A deploy token must not erase the log of what it did. */
const deletion = {
  request: object({ app: matching("the name of an application", /^[a-z0-9][a-z0-9_-]{0,62}$/) }),
  reply: reply<boolean>("Whether there was anything to delete"),
  rights: ["admin"],
} as const;

/** @internal Each member with `--deploys` serves it for itself, also without a quorum. */
export const DISK_SERVICE = tableService("muster.disk", {
  from: "anyone",
  token: "direct-or-relayed",
}, {
  "usage": { request: object({}), reply: reply<DiskReport>(), rights: ["see"] },
  "delete-logs": deletion,
  "delete-home": deletion,
});

/** A request to {@linkcode DISK_SERVICE}. */
export type DiskRequest = RequestOf<typeof DISK_SERVICE>;

/** What disk space is used for. `docs/reference/disk-space.md` describes each kind. */
export type DiskUseKind =
  | "volume"
  | "wal"
  | "wal-archive"
  | "standby"
  | "previous"
  | "image"
  | "old-images"
  | "layer"
  | "releases"
  | "home"
  | "logs"
  | "backups"
  | "temporary"
  | "state"
  | "reserve"
  | "history"
  | "other"
  | "outside";

/** One use of a disk. */
export interface DiskUse {
  /** What it is. */
  readonly kind: DiskUseKind;
  /** Its application; several for image layers that they share, and none for the node's files. */
  readonly apps: readonly string[];
  /** The name of the volume, or of a writable layer's program. */
  readonly name?: string | undefined;
  /** For `releases`, how many the member keeps. */
  readonly count?: number | undefined;
}

/** A use of a disk, with its size. */
export interface DiskRow extends DiskUse {
  /** The allocated space. A file with several hard links counts in one row only. */
  readonly bytes: number;
  /** The number of files and directories. It is counted only while the disk is short of inodes. */
  readonly inodes?: number | undefined;
}

/** A file system that has a part of the data directory. */
export interface DiskView {
  /** Its mount point. */
  readonly mount: string;
  /** Its size, including any space that only root may use. */
  readonly bytes: number;
  /** The space in use, which the rows add up to. */
  readonly usedBytes: number;
  /** The space that programs may still write. */
  readonly freeBytes: number;
  /** What uses it, largest first. */
  readonly rows: readonly DiskRow[];
}

/** What uses a member's disks. */
export interface DiskReport {
  /** The data directory's disk, and then any that is mounted at `volumes`, `apps` or `logs`. */
  readonly disks: readonly DiskView[];
  /** Whether some files could not be counted. Their space is then in the row `outside`. */
  readonly isPartial: boolean;
  /** The time since the measurement ended. */
  readonly ageMs: number;
}

const TITLES: Readonly<Record<DiskUseKind, string>> = {
  "volume": "volume",
  "wal": "WAL",
  "wal-archive": "WAL archive",
  "standby": "standby copy",
  "previous": "previous copies",
  "image": "image",
  "old-images": "old images",
  "layer": "writable layer",
  "releases": "releases",
  "home": "home directory",
  "logs": "logs",
  "backups": "backup cache",
  "temporary": "temporary files",
  "state": "cluster state",
  "reserve": "reserve",
  "history": "history",
  "other": "other files in --data",
  "outside": "files outside Muster",
};

/** The words for a kind of use. A kind from a later version is shown as it is. */
export function diskUseTitle(kind: string): string {
  return Object.hasOwn(TITLES, kind) ? TITLES[kind as DiskUseKind] : kind;
}
