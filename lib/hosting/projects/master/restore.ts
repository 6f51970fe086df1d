/**
 * Restores a project's volumes and databases, one at a time.
 *
 *     fetch ─► pause the project ─► mark it as half restored ─► replace
 *
 * The project serves while the first part is fetched, and a failure up to the mark leaves it as it
 * was. From the mark on, its pause outlasts the operation.
 */
import { isInDoubt } from "../../../base/core/mod.ts";
import type { BackupCaller } from "../../backups/mod.ts";
import { checkLoad, loadDatabase } from "../../procedures/postgres/mod.ts";
import type { Action, RestoreSubject } from "../protocol/mod.ts";
import { changeRecord, endPauses, isHalfRestored, pauseApps } from "./pauses.ts";
import type { StepSession } from "./step_session.ts";

/** Replaces a volume. Its files stay as a previous copy. */
export async function restoreVolume(
  session: StepSession,
  { name: volume, member: node }: Action<"restore-volume">,
): Promise<void> {
  const request = { app: session.step.app, volume, id: subjectOf(session).backup, node };
  const beforeReplace = () => pauseForRestore(session);
  await session.data.backups.perform("restore-volume", request, {
    ...callerOf(session),
    beforeReplace,
  });
}

/** Replaces a database from the server's WAL archive. The old one stays under another name. */
export async function restoreDatabase(
  session: StepSession,
  { name, owner, bytes, volume, at, history }: Action<"restore-database">,
): Promise<void> {
  const { dependencies: { apps }, step: { app }, operation: { project } } = session;
  const load = await checkLoad(session, { app, name, owner, bytes, isRestore: true });
  const replay = { app, volume, at, history, args: [load.database] };
  const { member, path, output } = await session.data.backups
    .perform("replay", replay, callerOf(session));
  session.warn(JSON.parse(output).warnings);
  const wasWhole = !isHalfRestored(project, apps.records);
  await pauseForRestore(session);
  try {
    const loaded = await loadDatabase(session, load, { type: "directory", member, path });
    await session.save({ loaded });
  } catch (error) {
    // If the first load has certainly failed, no data has been replaced, so the project may run.
    if (wasWhole && !isInDoubt(error)) {
      await endPauses((await apps.onMaster()).driver, project, /* isDataWhole */ true);
    }
    throw error;
  }
}

async function pauseForRestore(session: StepSession): Promise<void> {
  const { dependencies: { apps }, operation: { project }, signal } = session;
  const { backup, apps: names } = subjectOf(session);
  const { driver } = await apps.onMaster();
  const wasRunning = names.some((app) => !apps.records.get(app)?.pause);
  try {
    await pauseApps(session, names);
  } catch (error) {
    // The site need not wait for another attempt, unless it is half restored.
    if (!isHalfRestored(project, apps.records)) await endPauses(driver, project);
    throw error;
  }
  for (const app of names) {
    await changeRecord(driver, project, app, (record) => {
      // A cancellation takes the same lock, and so either sees the mark or prevents it.
      signal.throwIfAborted();
      return { ...record, pause: record.pause ? { ...record.pause, restore: { backup } } : null };
    });
  }
  if (wasRunning) session.say(`${project} is paused until the restore has finished`);
}

function subjectOf({ operation }: StepSession): RestoreSubject {
  return operation.restore as RestoreSubject;
}

function callerOf(session: StepSession): BackupCaller {
  return {
    signal: session.signal,
    tell: (step, bytes = 0, totalBytes = 0) => session.show({ step, bytes, totalBytes }),
    isPatient: session.step.failures !== undefined,
  };
}
