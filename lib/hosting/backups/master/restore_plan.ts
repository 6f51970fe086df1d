/**
 * Plans the restore of a project: checks that one backup (a *run*, with a *part* for each volume)
 * can bring back all its applications. The volumes of `apps` return to their snapshots, and the
 * database `servers` *replay* their WAL archives up to the run's beginning. It changes nothing.
 */
import { type AppRecord, redirectOf, releaseOf } from "../../apps/mod.ts";
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import { type BackupRequest, exactTime, type TaskResults } from "../protocol/mod.ts";
import {
  archiveHistories,
  holdsWhole,
  kindOf,
  type Run,
  runView,
  selectRun,
  taggedNumber,
  tornWarnings,
  volumePart,
} from "../repository/mod.ts";
import { type RecordedVolume, volumesOf } from "../status.ts";
import { checkRestoresOwners, noBackup, releaseWarnings, runsBy } from "./reading.ts";
import { findReplay } from "./replay.ts";
import type { Session } from "./session.ts";

type Plan = TaskResults["plan-restore"];

/** Chooses the backup, and refuses unless each volume and archive can return to it. */
export async function planRestore(
  session: Session,
  { apps, servers, node, ...choice }: BackupRequest<"plan-restore">,
): Promise<Plan> {
  const { driver, restores } = await session.dependencies.apps.onMaster();
  const all = await driver.read();
  const records = apps.flatMap((app) => all.get(app) ?? []);
  const used = records.flatMap((record) =>
    volumesOf(record).filter(({ name }) => uses(record, name))
  );
  let skipped: string | undefined;
  const history = await runsBy(session, choice, (problem) => skipped = problem);
  const ownVolume = (part: string) => ownVolumeIn(records, part);
  // Once all volumes have been deleted, the latest backups have none of them.
  const isPurged = used.length === 0 && servers.length === 0;
  const candidates = history.filter(({ parts }) => !isPurged || parts.keys().some(ownVolume));
  const selection = selectRun(candidates, choice);
  if (selection === undefined) throw noBackup(" with its volumes", choice, skipped);
  const { run, warnings } = selection;
  if (skipped !== undefined) warnings.push(`There may be a later backup: ${skipped}`);
  checkNoMoveSince(run, [...apps, ...servers], [...all.values()]);
  const needed = used.filter(({ leftOut }) => leftOut === undefined)
    .map(({ app, name }) => volumePart(app, name));
  // An operator who names a backup also gets volumes that are torn (not of one moment).
  const parts = [...new Set([...needed, ...run.missed.filter(ownVolume)])];
  if (!choice.id || !parts.every((part) => run.parts.has(part))) {
    checkComplete(run, candidates, parts);
  }
  warnings.push(...parts.flatMap((part) => tornWarnings(run, part)));
  for (const { app, name, leftOut } of used) {
    const isKept = !run.parts.has(volumePart(app, name));
    if (isKept) warnings.push(`${app}/${name} stays as it is, because ${leftOut}`);
  }

  const volumes: Plan["volumes"][number][] = [];
  // The backup's parts also name the volumes that have been deleted since.
  for (const [part, snapshot] of run.parts) {
    const own = ownVolume(part);
    if (own === undefined) continue;
    const { record, record: { name: app }, name } = own;
    const { target } = await restores.plan({ app, name }, node);
    if (kindOf(snapshot).hasImageUsers) checkRestoresOwners(target, `${app}/${name}`);
    warnings.push(...releaseWarnings(snapshot, record).map((text) => `${app}/${name}: ${text}`));
    volumes.push({ app, volume: name, member: target.id, bytes: taggedNumber(snapshot, "bytes") });
  }

  const replays: Plan["replays"][number][] = [];
  for (const volume of servers.flatMap((app) => all.get(app) ?? []).flatMap(volumesOf)) {
    const { at, history } = await replayFor(session, run, volume);
    replays.push({ app: volume.app, volume: volume.name, at, history });
    if (at === run.startedAt) continue;
    warnings.push(
      `The archive of ${volume.app} begins during this backup, so it returns to ${exactTime(at)}`,
    );
  }
  return { run: runView(run), volumes, replays, warnings };
}

/** Whether the live release has a volume. Without a live release, the next one may have any. */
function uses(record: AppRecord, volume: string): boolean {
  const live = releaseOf(record, record.live)?.application;
  return live === undefined || Object.hasOwn(live.volumes ?? {}, volume);
}

/** The volume that a backup's part holds, if one of these applications uses it. */
function ownVolumeIn(
  records: readonly AppRecord[],
  part: string,
): { record: AppRecord; name: string } | undefined {
  const [, app, name = ""] = /^volume:(.+)\/(.+)$/.exec(part) ?? [];
  const record = records.find((each) => each.name === app);
  return record && uses(record, name) ? { record, name } : undefined;
}

/** Refuses a backup from before a service's data has moved to one of these applications. */
function checkNoMoveSince(run: Run, apps: readonly string[], records: readonly AppRecord[]): void {
  for (const record of records) {
    const redirect = redirectOf(record);
    if (redirect === undefined || redirect.since <= run.startedAt) continue;
    if (!apps.some((app) => redirect.target.startsWith(`${app}/`))) continue;
    const reason = `Cannot restore the backup ${runView(run).id}: ${record.name} has been ` +
      `replicated since ${exactTime(redirect.since)}, and earlier backups do not fit its server`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
}

function checkComplete(run: Run, history: readonly Run[], needed: readonly string[]): void {
  const missing = needed.filter((part) => !holdsWhole(run, part)).sort();
  if (missing.length === 0) return;
  const complete = history.findLast((other) => needed.every((part) => holdsWhole(other, part)));
  const advice = complete
    ? `the latest with all volumes is --backup ${runView(complete).id}`
    : "none has all volumes, so restore them one by one";
  const reason = `The backup ${runView(run).id} lacks ${missing.join(", ")}: ${advice}`;
  throw new ClusterError("BAD_REQUEST", reason);
}

/**
 * Plans the replay to the run's beginning. That needs an earlier base backup. If the run has the
 * oldest, the nearest time is the end of that, which is as close as the run's other volumes are.
 */
async function replayFor(
  session: Session,
  run: Run,
  { app, name }: RecordedVolume,
): Promise<TaskResults["plan-replay"]> {
  const request = { op: "plan-replay", task: "", app, volume: name } as const;
  try {
    return await findReplay(session, { ...request, at: run.startedAt });
  } catch (cause) {
    if (ClusterError.from(cause).code !== "BAD_REQUEST") throw cause;
    const own = run.parts.get(volumePart(app, name));
    const base = archiveHistories(await session.restic.listing(), [run.cluster])
      .flatMap(({ bases }) => bases).find(({ snapshot }) => snapshot.id === own?.id);
    const refusal = new ClusterError("BAD_REQUEST", `${app}: ${messageOf(cause)}`, { cause });
    if (base === undefined) throw refusal;
    return await findReplay(session, { ...request, at: base.time }).catch(() =>
      Promise.reject(refusal)
    );
  }
}
