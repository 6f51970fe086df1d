/**
 * Deletes old backups from the restic repository: after each run, and for `muster backups forget`.
 *
 * A run is one backup of the cluster. It has a restic snapshot for each part (the state, a volume,
 * or an application's releases), and a manifest snapshot whose tags list those parts. If an expired
 * run has the last backup of a volume or of releases, it is trimmed: that part stays, under a new
 * manifest. `planExpiry` decides what expires, and this file carries that out.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import { PRUNE_INTERVAL_MS } from "../limits.ts";
import type { BackupRequest, TaskResults } from "../protocol/mod.ts";
import {
  type Expiry,
  MANIFEST_FILE,
  planExpiry,
  reasonOf,
  releasePart,
  type Run,
  runsOf,
  type Snapshot,
  volumePart,
} from "../repository/mod.ts";
import { volumesOf } from "../status.ts";
import { type Session, storedRepository, wallTime, write } from "./session.ts";

/** The contents of a trimmed run's manifest. It is a stub, since only its tags are needed. */
const TRIMMED_MANIFEST = '{"format":1}';

/** The time to wait for a locked repository. Deletion can be left to the next run. */
const NO_WAIT_MS = 0;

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
    await expire(session, expiry);
    const isRetry = pruneError !== null;
    if (isRetry || Math.abs(now - prunedAt) >= PRUNE_INTERVAL_MS) {
      // Repacking writes new files before it deletes the old ones. A retry skips it, because a
      // repository that refuses deletions would grow with every attempt.
      const repacks = !isRetry;
      await session.whenUnlocked(() => restic.prune({ repacks }), NO_WAIT_MS);
      if (repacks) prunedAt = now;
    }
    pruneError = null;
  } catch (error) {
    if (!task.signal.aborted) pruneError = reasonOf(error);
  }
  await write(dependencies, { prunedAt, pruneError });
  return pruneError;
}

/**
 * Deletes the last backups of an application or volume that is no longer backed up, which retention
 * would otherwise keep forever. A run that has not expired keeps those parts until it expires.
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
  const snapshots = await restic.snapshots((problem) => {
    throw new ClusterError("FAILED", `Nothing was deleted: ${problem}`);
  });
  const own = snapshots.filter((each) => each.cluster === cluster);
  const targets = own.filter(({ part }) => isTarget(part));
  if (targets.length === 0) {
    throw new ClusterError("BAD_REQUEST", `This cluster has no backup of ${title}`);
  }

  const runs = runsOf(own);
  const latest = runs.at(-1)?.number ?? 0;
  const { settings: { keep } } = await storedRepository(dependencies);
  const forgotten = Object.fromEntries([
    ...earlierForgotten(session, own),
    ...targets.map(({ part }) => [part, latest]),
  ]);
  await write(dependencies, { forgotten });
  const expiry = planExpiry(own, cluster, latest, keep, forgotten);
  await expire(session, expiry);

  const keptTargets = targets.filter(({ id }) => !expiry.expired.includes(id));
  const keptRuns = runs.filter(({ manifest, parts }) =>
    !expiry.expired.includes(manifest) && parts.keys().some(isTarget)
  );
  return {
    deleted: targets.length - keptTargets.length,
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

/**
 * Stores the manifests of the trimmed runs, and then deletes the expired snapshots. In that order,
 * an interruption cannot leave a kept part without a manifest that lists it.
 */
async function expire(session: Session, { manifests, expired }: Expiry): Promise<void> {
  const { restic, task } = session;
  const bytes = new TextEncoder().encode(TRIMMED_MANIFEST);
  task.tell("deleting old backups");
  for (const tags of manifests) {
    await session.whenUnlocked(() => restic.storeWhole(MANIFEST_FILE, tags, bytes), NO_WAIT_MS);
  }
  await session.whenUnlocked(() => restic.forget(expired), NO_WAIT_MS);
}
