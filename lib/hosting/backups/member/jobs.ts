import type { VolumeOptions } from "../../apps/config/mod.ts";
import type { ReleaseFiles } from "../../apps/files/mod.ts";
import type { VolumeRecord } from "../../apps/mod.ts";

/** Each job, as a pair of its arguments and its result. It streams its `JobProgress`. */
export interface Jobs {
  /** Checks that restic can run. */
  describe: [object, Description];
  /** Deletes what failed restores have fetched. */
  "discard-fetched": [object, object];
  /** Opens the repository, and with `tags` also stores an empty snapshot. */
  prove: [{ tags?: string[] }, { id: string; snapshot?: string }];
  /** Removes stale locks. */
  unlock: [object, object];
  /**
   * Verifies and stores the live release, and the `earlier` ones. The member fetches those that it
   * lacks from the members in `sources`.
   */
  "save-release": [
    {
      app: string;
      files: ReleaseFiles;
      tags: string[];
      earlier?: ReleaseFiles[];
      sources?: string[];
    },
    SavedReleases,
  ];
  /** Fetches them. Only the first release must be there. */
  "fetch-release": [{ app: string; releases: ReleaseFiles[]; snapshot: string }, object];
  /** Stores a volume. Without `isConcurrent`, the member first cancels its other jobs. */
  "save-volume": [
    {
      app: string;
      name: string;
      volume: VolumeRecord;
      options: VolumeOptions;
      tags: string[];
      isConcurrent?: boolean;
    },
    Saved,
  ];
  /** Runs the `flush` command, which may delete the files up to `kept`, and stores the archive. */
  "save-archive": [
    {
      app: string;
      name: string;
      volume: VolumeRecord;
      path: string;
      command: readonly string[];
      tags: string[];
      kept?: string;
    },
    SavedArchive,
  ];
  /**
   * Runs `command` on the base `snapshot` and the `archives`. `path` is the result in the volume,
   * and `output` the command's last line.
   */
  replay: [
    {
      app: string;
      name: string;
      snapshot: string;
      bytes: number;
      archives: readonly string[];
      command: readonly string[];
      at: number;
      last: string;
    },
    { path: string; output: string },
  ];
  /** Fetches a volume as the unused `copy`. `hasImageUsers` describes the snapshot. */
  "fetch-volume": [
    {
      app: string;
      name: string;
      snapshot: string;
      bytes: number;
      copy: string;
      hasImageUsers?: true;
    },
    object,
  ];
}

/** A request from the master. It travels with the repository's `access`. */
export type Job<Op extends keyof Jobs = keyof Jobs> = {
  [Name in Op]: { op: Name } & Jobs[Name][0];
}[Op];

/** What a member says about itself. */
export interface Description {
  /** The system packages of `muster machine --install`. */
  readonly packages: string[];
  /** The packages' own servers that are enabled. Absent if unknown, as before 0.7.0. */
  readonly servers?: string[];
  /** The version of this protocol: 2 with `earlier` and `isConcurrent`, which 0.5.0 ignores. */
  readonly revision?: number;
  /** Set if its restic is too old. */
  readonly versionProblem?: string;
}

/** A part that has been stored. */
export interface Saved {
  /** The beginning of its snapshot's id. */
  readonly snapshot: string;
  /** What the operator should know. */
  readonly note?: string;
}

/** An archive that has been stored, or is not in use. */
export interface SavedArchive {
  /** The beginning of its snapshot's id. */
  readonly snapshot?: string;
  /** Why the application keeps no archive. */
  readonly off?: string;
}

/** Releases that have been stored. */
export interface SavedReleases extends Saved {
  /** The earlier releases that could not be stored. */
  readonly lacking?: readonly LackingRelease[];
}

/** An earlier release that a member could not store. */
export interface LackingRelease {
  /** The id of its files. */
  readonly id: string;
  /** The error message. */
  readonly reason: string;
  /** Whether no source has supplied it. Otherwise the fault is this member's own. */
  readonly isUnavailable: boolean;
}
