/**
 * Backs up the files of an application's releases, as one restic snapshot. The master reuses the
 * snapshot of the previous backup run if it can, and otherwise asks members until one succeeds.
 *
 * The snapshot's tag `files` identifies the live release's files, and its `kept` tags those of all
 * its releases, including the earlier ones that a rollback may need.
 */
import { type AppRecord, releaseOf } from "../../apps/mod.ts";
import type { Saved, SavedReleases } from "../jobs.ts";
import type { Omission } from "../protocol/mod.ts";
import { releasePart, type Snapshot, tagged, tagsOf } from "../repository/mod.ts";
import type { Session } from "./session.ts";

/** What a run knows when it stores an application's releases. */
interface ReleasesRequest {
  readonly record: AppRecord;
  /** The previous run's snapshot of the releases. It is reused if it holds all the current ones. */
  readonly known: Snapshot | undefined;
  readonly tags: readonly string[];
}

/** The snapshot, and the earlier releases that it lacks. */
interface StoredReleases extends Saved {
  /** The releases that could not be stored this time. The run is then reported as `partial`. */
  readonly missed: Omission[];
  /**
   * The releases that no member has any more. They do not make the run partial, since the cluster
   * itself cannot roll back to them.
   */
  readonly leftOut: Omission[];
}

/** Has one member store the live release, and those that are kept for a rollback. */
export async function saveReleases(
  session: Session,
  { record, known, tags }: ReleasesRequest,
): Promise<StoredReleases> {
  const { files } = releaseOf(record, record.live) as AppRecord["releases"][number];
  const earlier = record.releases.filter((each) => each.wasLive && each.files.id !== files.id);
  const kept = [files.id, ...earlier.map((each) => each.files.id)];
  if (known && isReusable(known, files.id, kept)) {
    return { snapshot: known.id, missed: [], leftOut: [] };
  }

  const part = releasePart(record.name);
  const hosts = (await session.dependencies.apps.onMaster()).driver.roster.hosts();
  const present = hosts.filter(({ isPresent }) => isPresent);
  const candidates = present.filter(({ isTrusted }) => isTrusted);
  const areAllMembersUp = present.length === hosts.length;
  let failure: unknown = "no member that has its files is up";
  for (const host of candidates) {
    try {
      const saved = await session.ask(host, {
        op: "save-release",
        app: record.name,
        files,
        tags: [...tags, ...tagsOf({ files: files.id, bytes: files.bytes })],
        sources: present.map(({ id }) => id),
        earlier: earlier.map((each) => each.files),
      }, part);
      return outcomeOf(saved, part, earlier, areAllMembersUp);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** Whether a snapshot has the same live release, and holds all the kept ones. */
function isReusable(snapshot: Snapshot, liveId: string, keptIds: readonly string[]): boolean {
  return tagged(snapshot, "files")[0] === liveId &&
    keptIds.every((id) => tagged(snapshot, "kept").includes(id));
}

/**
 * Sorts the releases that a member could not store into `missed` and `leftOut`. A release counts
 * as lost only if all members are up, since one that is down may still have it.
 */
function outcomeOf(
  { snapshot, lacking }: SavedReleases,
  part: string,
  earlier: AppRecord["releases"],
  areAllMembersUp: boolean,
): StoredReleases {
  const outcome: StoredReleases = { snapshot, missed: [], leftOut: [] };
  for (const { number, files } of earlier) {
    const lack = lacking.find(({ id }) => id === files.id);
    if (lack === undefined) continue;
    const isLost = lack.isUnavailable && areAllMembersUp;
    const omissions = isLost ? outcome.leftOut : outcome.missed;
    omissions.push({ part: `${part}/${number}`, reason: lack.reason });
  }
  return outcome;
}
