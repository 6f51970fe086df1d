import { type AppRecord, releaseOf } from "../../apps/mod.ts";
import { USER_POOL_TAG } from "../../apps/placement/mod.ts";
import { userPoolAdvice } from "../../apps/protocol/mod.ts";
import type { VolumeHost } from "../../apps/volumes/mod.ts";
import { ClusterError, isoTime, messageOf } from "../../../base/core/mod.ts";
import { BackupReader } from "../../../cluster/state/backup_file/mod.ts";
import { LISTED_CHARACTERS, REPORTED_PARTS } from "../limits.ts";
import type { BackupRequest, Omission, RunChoice, TaskResults } from "../protocol/mod.ts";
import {
  archiveHistories,
  type ArchiveSnapshot,
  chainsOf,
  coverOf,
  historyOf,
  kindOf,
  lineReader,
  readManifest,
  reasonOf,
  type Run,
  runsOf,
  runView,
  selectRun,
  type Snapshot,
  STATE_FILE,
  tagged,
  taggedNumber,
  type VolumeCopy,
  volumePart,
} from "../repository/mod.ts";
import { volumesOf } from "../status.ts";
import { type Session, write } from "./session.ts";

/** Lists the runs. If they do not fit a reply, they come without their parts. */
export async function listRuns(session: Session): Promise<TaskResults["list"]> {
  const { cluster } = session.dependencies;
  let skipped: string | undefined;
  const history = await runsBy(session, { at: Infinity }, (problem) => skipped = problem);
  const runs = history.map(runView);
  if (runs.length === 0 && skipped !== undefined) throw new ClusterError("FAILED", skipped);
  const list = { cluster, runs, ...skipped && { skipped } };
  if (JSON.stringify(runs).length <= LISTED_CHARACTERS) return list;
  const short = runs.map((run) => ({
    ...run,
    parts: [],
    missed: run.missed.slice(0, 1),
    torn: [],
  }));
  return { ...list, runs: short };
}

/** Downloads every part of a run, which restic checks against its hashes. */
export async function verifyRun(
  session: Session,
  choice: RunChoice,
): Promise<TaskResults["verify"]> {
  const { restic, task, dependencies } = session;
  const damaged: Omission[] = [];
  const note = (part: string) => (error: unknown) => {
    task.signal.throwIfAborted();
    if (damaged.length < REPORTED_PARTS) damaged.push({ part, reason: reasonOf(error) });
  };
  const selection = selectRun(await runsBy(session, choice, note("snapshots")), choice);
  if (selection === undefined) throw noBackup("", choice, damaged[0]?.reason);
  const { run, warnings } = selection;
  const view = runView(run);
  await readManifest(restic, run.manifest).catch(note("manifest"));
  let bytes = 0;
  for (const [part, { id, bulk }] of run.parts) {
    const reader = new BackupReader();
    task.tell(part, bytes, view.bytes);
    const dump = (id: string) =>
      restic.dump(id, "/", ({ length }) => task.tell(part, bytes += length, view.bytes));
    await (part === "state"
      ? restic.dump(id, `/${STATE_FILE}`, lineReader((line) => reader.read(line)))
        .then(() => reader.finish())
      : dump(id).then(() => bulk ? dump(bulk) : undefined))
      .catch(note(part));
  }
  if (isLatest(choice)) {
    for (const { id, part } of await archivesAfter(session, run)) {
      const title = part.replace("volume:", "archive:");
      task.tell(title);
      await restic.dump(id, "/", () => {}).catch(note(title));
    }
    await write(dependencies, { damaged: damaged.map(({ part }) => part) });
  }
  return { run: view, damaged, warnings };
}

/** The snapshots that bring a run's volumes up to the ends of their archives. */
async function archivesAfter({ restic }: Session, run: Run): Promise<ArchiveSnapshot[]> {
  const bases = [...run.parts.values()].filter((each) => tagged(each, "span").length > 0);
  if (bases.length === 0) return [];
  const chains = archiveHistories(await restic.listing(), [run.cluster]).flatMap(chainsOf);
  return chains.flatMap((chain) => {
    const base = chain.bases.find(({ snapshot }) => bases.some(({ id }) => id === snapshot.id));
    return base ? coverOf(chain, base.after).map(({ snapshot }) => snapshot) : [];
  });
}

/** Replaces a volume with its backup. */
export async function restoreVolume(
  session: Session,
  { app, volume: name, node, ...choice }: BackupRequest<"restore-volume">,
  beforeReplace?: () => Promise<void>,
): Promise<TaskResults["restore-volume"]> {
  const { restores } = await session.dependencies.apps.onMaster();
  const { record, target } = await restores.plan({ app, name }, node);
  const part = volumePart(app, name);
  let skipped: string | undefined;
  const history = await runsBy(session, choice, (problem) => skipped = problem);
  const selection = selectRun(history, choice, part);
  const snapshot = selection?.run.parts.get(part);
  if (!selection || !snapshot) throw noBackup(` of ${app}/${name}`, choice, skipped);
  const bytes = taggedNumber(snapshot, "bytes");
  const source = { app, name, snapshot: snapshot.id, bytes, ...kindOf(snapshot) };
  const [volumeId] = tagged(snapshot, "volume");
  const warnings = await replaceVolume(session, source, target, { volumeId, beforeReplace });
  warnings.push(...selection.warnings);
  if (skipped !== undefined) warnings.push(`There may be a later backup: ${skipped}`);
  warnings.push(...releaseWarnings(snapshot, record));
  return { run: runView(selection.run), member: target.name, warnings };
}

/** Warns if a volume's snapshot is from another release, and the live one has migrations. */
export function releaseWarnings(snapshot: Pick<Snapshot, "tags">, record: AppRecord): string[] {
  const release = taggedNumber(snapshot, "release");
  const live = releaseOf(record, record.live);
  if (release === 0 || live === undefined || release === live.number) return [];
  const { migrate, programs } = live.application;
  const runOnce = Object.keys(programs).filter((name) => programs[name]?.["once"]);
  return [...migrate === undefined ? [] : ["migrate"], ...runOnce].map((name) =>
    `The backup is from release ${release}, and ${live.number} is live: ${name} has not run`
  );
}

/**
 * Has a member fetch a snapshot while the programs run, and then switches them to it. The volume
 * gets the snapshot's kind of users, which differs if it has been converted since.
 */
export async function replaceVolume(
  session: Session,
  { app, name, snapshot, bytes, hasImageUsers }: VolumeCopy,
  target: VolumeHost,
  { volumeId, beforeReplace }: {
    volumeId?: string | undefined;
    beforeReplace?: (() => Promise<void>) | undefined;
  } = {},
): Promise<string[]> {
  const { dependencies: { apps, archives, node }, task } = session;
  const kind = hasImageUsers && { hasImageUsers };
  if (hasImageUsers) checkRestoresOwners(target, `${app}/${name}`);
  const { driver, restores } = await apps.onMaster();
  const copy = node.ports.ids.next();
  const id = volumeId ?? copy;
  try {
    const job = { op: "fetch-volume", app, name, snapshot, bytes, copy, ...kind } as const;
    await session.ask(target, job, volumePart(app, name)).catch((error) => {
      throw new ClusterError("FAILED", `${app}/${name} is unchanged: ${messageOf(error)}`);
    });
    await beforeReplace?.();
    // The times up to now then stay restorable. A broken volume must be replaced even so.
    await archives.flush(app, name, task.signal);
    task.tell(`waiting for the programs and commands of ${app} to stop`);
    const fetched = { node: target.id, copy, id };
    return await restores.replace({ app, name }, fetched, task.signal);
  } catch (error) {
    const volumes = [...(await driver.read()).values()].flatMap(volumesOf);
    if (!volumes.some(({ volume }) => volume.replacement)) {
      await session.ask(target, { op: "discard-fetched" }).catch(() => {});
    }
    throw error;
  }
}

/** Refuses a member without a user pool, which alone can restore the owners. */
export function checkRestoresOwners(target: VolumeHost, volume: string): void {
  if (USER_POOL_TAG in target.tags) return;
  const advice = userPoolAdvice([target.name]);
  const reason = `The backup of ${volume} is for "users": "image", but ${advice}`;
  throw new ClusterError("NOT_SUPPORTED", reason);
}

/**
 * The runs of this cluster, and of the clusters that it was restored from. Such a cluster may have
 * made further runs after the restored one. They are included only if a time or an id is given.
 */
export async function runsBy(
  { dependencies, restic }: Session,
  choice: RunChoice,
  onSkipped?: (problem: string) => void,
): Promise<Run[]> {
  const { lineage } = (await dependencies.table.read()).record;
  const runs = runsOf(await restic.snapshots(onSkipped));
  if (isLatest(choice)) return historyOf(runs, lineage);
  return historyOf(runs, lineage.map(({ cluster }) => ({ cluster, run: Infinity })));
}

function isLatest({ at, id }: RunChoice): boolean {
  return at === undefined && id === undefined;
}

/** The error for a choice that selects no run. */
export function noBackup(of: string, { at, id }: RunChoice, skipped?: string): ClusterError {
  if (skipped !== undefined) return new ClusterError("FAILED", skipped);
  const when = at === undefined ? "" : ` from ${isoTime(at)} or earlier`;
  const which = id === undefined ? when : ` with the id ${id}`;
  return new ClusterError(
    "BAD_REQUEST",
    `There is no backup${of}${which}: see muster backups list`,
  );
}
