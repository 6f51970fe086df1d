import { ClusterError } from "../../../base/core/mod.ts";
import { PRUNE_INTERVAL_MS } from "../limits.ts";
import type { BackupRequest, TaskResults } from "../protocol/mod.ts";
import {
  type Expiry,
  MANIFEST_FILE,
  planExpiry,
  reasonOf,
  releasePart,
  runsOf,
  volumePart,
} from "../repository/mod.ts";
import { volumesOf } from "../status.ts";
import { type Session, storedRepository, wallTime, write } from "./session.ts";

/** The tags of a trimmed run say all that is left to say about it. */
const TRIMMED_MANIFEST = '{"format":1}';

/** Returns why it failed, if it did. It waits for no lock, since the next run tries again. */
export async function prune(
  session: Session,
  expiry: Expiry,
  skipped: string | undefined,
): Promise<string | null> {
  const { dependencies, restic, task } = session;
  let { prunedAt, pruneError } = dependencies.table.copy.record;
  const now = wallTime(dependencies);
  prunedAt ||= now;
  try {
    // It may be a manifest, whose parts would then look unused.
    if (skipped !== undefined) throw new Error(skipped);
    await expire(session, expiry);
    if (pruneError !== null || Math.abs(now - prunedAt) >= PRUNE_INTERVAL_MS) {
      // In a repository that refuses deletions, each repack would add another copy.
      const repacks = pruneError === null;
      await session.whenUnlocked(() => restic.prune({ repacks }), 0);
      if (repacks) prunedAt = now;
    }
    pruneError = null;
  } catch (error) {
    if (!task.signal.aborted) pruneError = reasonOf(error);
  }
  await write(dependencies, { prunedAt, pruneError });
  return pruneError;
}

/** Stops keeping the last copies of an application or volume that runs no longer store. */
export async function forget(
  session: Session,
  { app, volume }: BackupRequest<"forget">,
): Promise<TaskResults["forget"]> {
  const { dependencies, dependencies: { cluster }, restic } = session;
  const title = volume === undefined ? app : `${app}/${volume}`;
  const isMeant = (part: string) =>
    volume === undefined
      ? part === releasePart(app) || part.startsWith(volumePart(app, ""))
      : part === volumePart(app, volume);
  const inUse = (await currentParts(session, app)).find(isMeant);
  if (inUse !== undefined) {
    const reason = `${inUse} is still backed up: see muster undeploy and muster volume delete`;
    throw new ClusterError("BAD_REQUEST", `Cannot forget ${title}, as ${reason}`);
  }
  const snapshots = await restic.snapshots((problem) => {
    throw new ClusterError("FAILED", `Nothing was deleted: ${problem}`);
  });
  const own = snapshots.filter((each) => each.cluster === cluster);
  const meant = own.filter(({ part }) => isMeant(part));
  if (meant.length === 0) {
    throw new ClusterError("BAD_REQUEST", `This cluster has no backup of ${title}`);
  }

  const runs = runsOf(own);
  const latest = runs.at(-1)?.number ?? 0;
  const { settings: { keep } } = await storedRepository(dependencies);
  const earlier = Object.entries(dependencies.table.copy.record.forgotten ?? {})
    .filter(([part]) => own.some((each) => each.part === part));
  const forgotten = Object.fromEntries([...earlier, ...meant.map(({ part }) => [part, latest])]);
  await write(dependencies, { forgotten });
  const expiry = planExpiry(own, cluster, latest, keep, forgotten);
  await expire(session, expiry);

  const left = meant.filter(({ id }) => !expiry.expired.includes(id));
  const holding = runs.filter(({ manifest, parts }) =>
    !expiry.expired.includes(manifest) && parts.keys().some(isMeant)
  );
  // A failed run holds snapshots that no manifest names.
  const recent = left.map(({ run }) => run).filter((run) => run >= latest);
  const remaining = new Set([...holding.map(({ number }) => number), ...recent]).size;
  return { deleted: meant.length - left.length, remaining };
}

/** The parts of an application that the next run would store. */
async function currentParts({ dependencies }: Session, app: string): Promise<string[]> {
  const { driver } = await dependencies.apps.onMaster();
  const record = (await driver.read()).get(app);
  if (record === undefined) return [];
  const volumes = volumesOf(record).filter(({ leftOut }) => leftOut === undefined);
  return volumes.map(({ name }) => volumePart(app, name)).concat(
    record.live ? releasePart(app) : [],
  );
}

/** The new manifests come first, so that an interruption leaves no kept part without one. */
async function expire(session: Session, { manifests, expired }: Expiry): Promise<void> {
  const { restic, task } = session;
  const bytes = new TextEncoder().encode(TRIMMED_MANIFEST);
  task.tell("deleting old backups");
  for (const tags of manifests) {
    await session.whenUnlocked(() => restic.storeWhole(MANIFEST_FILE, tags, bytes), 0);
  }
  await session.whenUnlocked(() => restic.forget(expired), 0);
}
