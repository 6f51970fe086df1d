import type { ReleaseFiles, VolumeOptions } from "../../apps/files/mod.ts";
import type { VolumeRecord } from "../../apps/mod.ts";

/** Each job, as a pair of its arguments and its result. It streams `[bytes, totalBytes]`. */
export interface Jobs {
  /** Checks that restic can run. With `tidies`, deletes what failed restores have fetched. */
  describe: [{ tidies: boolean }, Description];
  /** Opens the repository, and with `tags` also stores an empty snapshot. */
  prove: [{ tags?: string[] }, { id: string; snapshot?: string }];
  /** Removes stale locks. */
  unlock: [object, object];
  /** Stores the files of an application's releases, once those of the live one are verified. */
  "save-release": [{ app: string; files: ReleaseFiles; tags: string[] }, Saved];
  /** Fetches them. Only the first release must be there. */
  "fetch-release": [{ app: string; releases: ReleaseFiles[]; snapshot: string }, object];
  /** Stores a volume. */
  "save-volume": [
    { app: string; name: string; volume: VolumeRecord; options: VolumeOptions; tags: string[] },
    Saved,
  ];
  /** Fetches a volume as the unused `copy`. */
  "fetch-volume": [
    { app: string; name: string; snapshot: string; bytes: number; copy: string },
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
