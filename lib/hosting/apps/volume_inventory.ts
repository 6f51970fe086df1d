/** What a member reports to the master about the directories that it has for volumes. */
import type { VolumeRecord } from "./records.ts";

/** Says which volume a directory is. `epoch` grows with each move, and so exposes an old copy. */
export type Marker = Pick<VolumeRecord, "id" | "epoch" | "hasImageUsers">;

/** Names a volume. With `source`, it is in that directory, and not in the data directory. */
export interface VolumePlace {
  /** The application. */
  readonly app: string;
  /** The volume. */
  readonly name: string;
  /** The operator's mount. */
  readonly source?: string | undefined;
}

/** A directory that a member has for a volume. */
export interface Copy extends VolumePlace {
  /** Absent if it is `perMember`, or an operator has made it. */
  readonly marker?: Marker | undefined;
  /** Where its files are. */
  readonly directory: string;
  /** Where the files of its newest previous copy are. */
  readonly previous?: string;
  /** The copy's replication position, if its program has recorded one. */
  readonly position?: string;
  /** The disk space that it took when it was last counted. */
  readonly bytes: number | null;
  /** Whether a command or cron run of its application is in progress. */
  readonly hasCommands: boolean;
}

/** Names a previous copy of a volume. */
export interface PreviousPlace extends VolumePlace {
  /** When it was set aside, like `20260102T030405Z`; or `undated`. */
  readonly id: string;
}

/** A copy that a restore or move has set aside. */
export interface PreviousCopy
  extends PreviousPlace, Pick<Copy, "directory" | "bytes">, Pick<Marker, "hasImageUsers"> {}

/** All the volume directories that a member has. */
export interface Inventory {
  /** The copies under the volumes' own names: at most one for each volume. */
  readonly copies: readonly Copy[];
  /** The copies that have been set aside. Each volume's newest comes first. */
  readonly previous: readonly PreviousCopy[];
}

/** A volume is `new` until a first start changes its files, and `done` once a start succeeds. */
export type SetupState = "new" | "unfinished" | "done";
