/**
 * Deletes old backups from the restic repository: after each run, and for `muster backups forget`.
 *
 * A run is one backup of the cluster. It has a restic snapshot for each part (the state, a volume,
 * or an application's releases), and a manifest snapshot whose tags list those parts. If an expired
 * run has the last backup of a volume or of releases, it is trimmed: that part stays, under a new
 * manifest. So does a backup that an archive (a volume's log files) is replayed on. `planExpiry`
 * and `planArchiveExpiry` decide what expires, and this file carries that out.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import { DEFAULT_RETENTION } from "../backups_table.ts";
import { DELETION_LOCK_MS, KEEP_ARCHIVE_MS, PRUNE_INTERVAL_MS } from "../limits.ts";
import type { BackupRequest, TaskResults } from "../protocol/mod.ts";
import {
  type ArchiveExpiry,
  archiveHistories,
  type Expiry,
  isFault,
  type Listing,
  MANIFEST_FILE,
  planArchiveExpiry,
  planExpiry,
  reasonOf,
  releasePart,
  retentionStart,
  type Run,
  runsOf,
  type Snapshot,
  volumePart,
} from "../repository/mod.ts";
import { volumesOf } from "../status.ts";
import { type BackupsDependencies, Session, storedRepository, wallTime, write } from "./session.ts";
import type { Task } from "./tasks.ts";

/** The contents of a trimmed run's manifest. It is a stub, since only its tags are needed. */
const TRIMMED_MANIFEST = '{"format":1}';

/** What has expired of this cluster's runs and archives, once the run `latest` has ended. */
export function expiryOf(
  dependencies: BackupsDependencies,
  listing: Listing,
  latest: number,
): Expiry {
  const { cluster, table: { copy: { record: { settings, forgotten } } } } = dependencies;
  const keep = settings?.keep ?? DEFAULT_RETENTION;
  const archives = archiveExpiryOf(dependencies, listing);
  const runs = planExpiry(listing.snapshots, cluster, latest, keep, forgotten, archives.bases);
  return { ...runs, expired: [...runs.expired, ...archives.expired] };
}

function archiveExpiryOf(dependencies: BackupsDependencies, listing: Listing): ArchiveExpiry {
  const { cluster, table } = dependencies;
  const keepMs = table.copy.record.settings?.keepArchiveMs ?? KEEP_ARCHIVE_MS;
  const histories = archiveHistories(listing, [cluster]);
  const since = retentionStart(histories, wallTime(dependencies), keepMs);
  const backedUp = runsOf(listing.snapshots)
    .filter((run) => run.cluster === cluster && run.startedAt >= since)
    .flatMap(({ parts }) => [...parts.keys()]);
  return planArchiveExpiry(histories, since, new Set(backedUp));
}

/** Deletes the archives' expired snapshots, if runs are too rare to do that, or fail. */
export async function cleanUpArchives(
  dependencies: BackupsDependencies,
  task: Task,
): Promise<object> {
  const { access, isExposed } = await storedRepository(dependencies);
  if (isExposed) return {};
  const session = await Session.open(dependencies, task, access);
  let skipped: string | undefined;
  const listing = await session.restic.listing((problem) => skipped = problem);
  const expired = [...archiveExpiryOf(dependencies, listing).expired];
  await prune(session, { manifests: [], expired }, skipped);
  return {};
}

/**
 * Deletes the expired snapshots after a run. Also frees their data with `restic prune`, if that is
 * due or the last attempt failed.
 *
 * @param listingError set if restic could not read a snapshot when it listed the repository.
 * @returns the error message if the deletion failed, or else `null`.
 */
export async function prune(
  session: Session,
  expiry: Expiry,
  listingError: string | undefined,
): Promise<string | null> {
  const { dependencies, restic, task } = session;
  let { prunedAt, pruneError } = dependencies.table.copy.record;
  const now = wallTime(dependencies);
  prunedAt ||= now;
  try {
    // The unreadable snapshot may be a manifest. Its parts would look unused, and be deleted.
    if (listingError !== undefined) throw new Error(listingError);
    using _turn = await beginDeletion(session);
    await expire(session, expiry);
    const isRetry = pruneError !== null;
    if (isRetry || Math.abs(now - prunedAt) >= PRUNE_INTERVAL_MS) {
      // Repacking writes new files before it deletes the old ones. A retry skips it, because a
      // repository that refuses deletions would grow with every attempt.
      const repacks = !isRetry;
      await session.whenUnlocked(() => restic.prune({ repacks }), DELETION_LOCK_MS);
      if (repacks) prunedAt = now;
    }
    pruneError = null;
    dependencies.archives.noteDeletion({ wasLocked: false });
  } catch (error) {
    dependencies.archives.noteDeletion({ wasLocked: isFault(error, "locked") });
    if (!task.signal.aborted && !dependencies.archives.isLockExpected) pruneError = reasonOf(error);
  }
  await write(dependencies, { prunedAt, pruneError });
  return pruneError;
}

/**
 * Deletes the last backups of an application or volume that is no longer backed up, which retention
 * would otherwise keep forever. A run that has not expired keeps those parts until it expires.
 * Their archives are deleted at once.
 */
export async function forget(
  session: Session,
  { app, volume }: BackupRequest<"forget">,
): Promise<TaskResults["forget"]> {
  const { dependencies, restic } = session;
  const { cluster } = dependencies;
  const title = volume === undefined ? app : `${app}/${volume}`;
  const isTarget = (part: string) =>
    volume === undefined
      ? part === releasePart(app) || part.startsWith(volumePart(app, ""))
      : part === volumePart(app, volume);
  const inUse = (await currentParts(session, app)).find(isTarget);
  if (inUse !== undefined) {
    const reason = `${inUse} is still backed up: see muster undeploy and muster volume delete`;
    throw new ClusterError("BAD_REQUEST", `Cannot forget ${title}, as ${reason}`);
  }
  const { snapshots, archives } = await restic.listing((problem) => {
    throw new ClusterError("FAILED", `Nothing was deleted: ${problem}`);
  });
  const own = snapshots.filter((each) => each.cluster === cluster);
  const targets = own.filter(({ part }) => isTarget(part));
  const archived = archives.filter((each) => each.cluster === cluster && isTarget(each.part));
  if (targets.length + archived.length === 0) {
    throw new ClusterError("BAD_REQUEST", `This cluster has no backup of ${title}`);
  }

  const runs = runsOf(own);
  const latest = runs.at(-1)?.number ?? 0;
  const forgotten = Object.fromEntries([
    ...earlierForgotten(session, own),
    ...targets.map(({ part }) => [part, latest]),
  ]);
  await write(dependencies, { forgotten });
  await dependencies.table.read();
  const others = archives.filter(({ part }) => !isTarget(part));
  const expiry = expiryOf(dependencies, { snapshots, archives: others }, latest);
  const expired = [...expiry.expired, ...archived.map(({ id }) => id)];
  using _turn = await beginDeletion(session);
  await expire(session, { ...expiry, expired });

  const keptTargets = targets.filter(({ id }) => !expiry.expired.includes(id));
  const keptRuns = runs.filter(({ manifest, parts }) =>
    !expiry.expired.includes(manifest) && parts.keys().some(isTarget)
  );
  return {
    deleted: targets.length - keptTargets.length + archived.length,
    remaining: countHoldingRuns(keptRuns, keptTargets, latest),
  };
}

/**
 * The parts that earlier `forget` commands named, each with the number of the latest run at that
 * time. Parts that have no snapshot left are omitted.
 */
function earlierForgotten(
  { dependencies }: Session,
  snapshots: readonly Snapshot[],
): [part: string, run: number][] {
  return Object.entries(dependencies.table.copy.record.forgotten ?? {})
    .filter(([part]) => snapshots.some((each) => each.part === part));
}

/**
 * Counts the runs that still hold a forgotten part. A run that failed after `latest` has no
 * manifest, so it is missing from `runs`, and only its snapshots reveal it.
 */
function countHoldingRuns(
  runs: readonly Run[],
  snapshots: readonly Snapshot[],
  latest: number,
): number {
  const recent = snapshots.map(({ run }) => run).filter((run) => run >= latest);
  return new Set([...runs.map(({ number }) => number), ...recent]).size;
}

/** The parts of an application that the next run would store. */
async function currentParts({ dependencies }: Session, app: string): Promise<string[]> {
  const { driver } = await dependencies.apps.onMaster();
  const record = (await driver.read()).get(app);
  if (record === undefined) return [];
  const volumes = volumesOf(record).filter(({ leftOut }) => leftOut === undefined);
  const parts = volumes.map(({ name }) => volumePart(app, name));
  if (record.live) parts.push(releasePart(app));
  return parts;
}

function beginDeletion({ dependencies, task }: Session): Promise<Disposable> {
  task.tell("waiting to delete old backups");
  return dependencies.archives.gate.beginDeletion(task.signal);
}

/**
 * Stores the manifests of the trimmed runs, and then deletes the expired snapshots. In that order,
 * an interruption cannot leave a kept part without a manifest that lists it.
 */
async function expire(session: Session, { manifests, expired }: Expiry): Promise<void> {
  const { restic, task } = session;
  const bytes = new TextEncoder().encode(TRIMMED_MANIFEST);
  task.tell("deleting old backups");
  for (const tags of manifests) {
    await session.whenUnlocked(
      () => restic.storeWhole(MANIFEST_FILE, tags, bytes),
      DELETION_LOCK_MS,
    );
  }
  await session.whenUnlocked(() => restic.forget(expired), DELETION_LOCK_MS);
  if (expired.length > 0) await session.dependencies.archives.refresh(restic);
}
