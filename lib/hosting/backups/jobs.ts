/** The backup and restore jobs that the master gives to the members that may vote. */
import {
  array,
  boolean,
  type Fields,
  number,
  openObject,
  reply,
  type ReplyIn,
  type Shape,
  string,
  tableService,
  type TypeOf,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import type { VolumeOptions } from "../apps/config/mod.ts";
import type { ReleaseFiles } from "../apps/files/mod.ts";
import type { VolumeRecord } from "../apps/mod.ts";
import { REPOSITORY_ACCESS } from "./protocol/mod.ts";

const access = REPOSITORY_ACCESS;
const strings: Shape<readonly string[]> = array(string, Infinity);
// These come from the replicated table, which has checked them.
const files = unchecked<ReleaseFiles>();
const volume = unchecked<VolumeRecord>();
const nothing = reply<object>();
const volumeName: Fields<{ app: string; name: string }> = { app: string, name: string };

/** Each job gets the repository's `access`, and streams its `JobProgress`. */
const JOBS = {
  /** Checks that restic can run. */
  describe: { request: openObject({ access }), reply: reply<Description>() },
  /** Deletes what failed restores have fetched. */
  "discard-fetched": { request: openObject({ access }), reply: nothing },
  /** Opens the repository, and with `tags` also stores an empty snapshot. */
  prove: {
    request: openObject({ access }, { tags: strings }),
    reply: reply<{ id: string; snapshot?: string }>(),
  },
  /** Removes stale locks. */
  unlock: { request: openObject({ access }), reply: nothing },
  /**
   * Verifies and stores the live release, and the `earlier` ones. The member fetches those that it
   * lacks from the members in `sources`.
   */
  "save-release": {
    request: openObject({ access, app: string, files, tags: strings, sources: strings }, {
      earlier: array(files, Infinity),
    }),
    reply: reply<SavedReleases>(),
  },
  /** Fetches releases from a snapshot. Only the first must be in it. */
  "fetch-release": {
    request: openObject({
      access,
      app: string,
      releases: array(files, Infinity),
      snapshot: string,
    }),
    reply: nothing,
  },
  /**
   * Stores the files of an application's volumes, all as of one moment. With `mayRollBack`, it uses
   * the format of the previous release.
   */
  "save-moment": {
    request: openObject({
      access,
      app: string,
      volumes: array(openObject({ name: string, volume, tags: strings }), Infinity),
      mayRollBack: boolean,
    }),
    reply: reply<(Saved | { error: string })[]>(),
  },
  /**
   * Stores the output of a volume's `backup` command. Without `isConcurrent`, the member first
   * cancels its other jobs.
   */
  "save-volume": {
    request: openObject(
      { access, ...volumeName, volume, options: unchecked<VolumeOptions>(), tags: strings },
      { isConcurrent: boolean },
    ),
    reply: reply<Saved>(),
  },
  /** Runs the `flush` command, which may delete the files up to `kept`, and stores the archive. */
  "save-archive": {
    request: openObject(
      { access, ...volumeName, volume, path: string, command: strings, tags: strings },
      { kept: string },
    ),
    reply: reply<SavedArchive>(),
  },
  /**
   * Runs `command` on the base `snapshot` and the `archives`. `path` is the result in the volume,
   * and `output` the command's last line.
   */
  replay: {
    request: openObject({
      access,
      ...volumeName,
      snapshot: string,
      bytes: number,
      archives: strings,
      command: strings,
      at: number,
      last: string,
    }),
    reply: reply<{ path: string; output: string }>(),
  },
  /** Fetches a volume as the unused `copy`. `hasImageUsers` describes the snapshot. */
  "fetch-volume": {
    request: openObject({ access, ...volumeName, snapshot: string, bytes: number, copy: string }, {
      hasImageUsers: unchecked<true>(),
    }),
    reply: nothing,
  },
};

/** A member's service for the master's jobs. */
export const BACKUP_JOBS_SERVICE = tableService("muster.backups-jobs", { from: "voter" }, JOBS);

/** A job, without the `access` that it travels with. */
export type Job<Op extends keyof typeof JOBS = keyof typeof JOBS> = {
  [Name in Op]: { op: Name } & Omit<TypeOf<typeof JOBS[Name]["request"]>, "access">;
}[Op];

/** A job's result. */
export type JobResult<Op extends Job["op"]> = ReplyIn<typeof JOBS[Op]>;

/** What a member says about itself. */
export interface Description {
  /** The system packages of `muster machine --install`. */
  readonly packages: string[];
  /** The packages' own servers that are enabled. Absent if that list cannot be read. */
  readonly servers?: string[];
  /** Set if its restic is too old. */
  readonly versionProblem?: string;
}

/** A part that has been stored. */
export interface Saved {
  /** The beginning of its snapshot's id. */
  readonly snapshot: string;
  /** What the operator should know. */
  readonly note?: string;
  /** Set if it is not one moment: the file that is to blame, and the remedy. */
  readonly torn?: string;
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
  readonly lacking: readonly LackingRelease[];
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
