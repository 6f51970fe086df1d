/**
 * Stops applications while a project's data is moved or restored. The *pause* is a field of the
 * application's replicated record, so not even a restarted member runs it. Members confirm its id.
 */
import { ClusterError, sleep } from "../../../base/core/mod.ts";
import { type AppRecord, rolloutOf } from "../../apps/mod.ts";
import { checkIdle, type Driver, unpausedHosts } from "../../apps/master/mod.ts";
import { awayError } from "../../apps/protocol/mod.ts";
import { PAUSE_CHECK_MS, PAUSE_WAIT_MS } from "../limits.ts";
import type { StepSession } from "./step_session.ts";

/** Whether a restore may have replaced some of a project's data, and has not finished. */
export function isHalfRestored(project: string, records: ReadonlyMap<string, AppRecord>): boolean {
  return records.values().some((record) => record.project === project && record.pause?.restore);
}

/** Changes the record of one of a project's applications, and returns it. */
export function changeRecord(
  driver: Driver,
  project: string,
  app: string,
  change: (record: AppRecord) => AppRecord,
): Promise<AppRecord> {
  return driver.inTurn(async (records) => {
    while (true) {
      const record = records.get(app);
      if (record?.project !== project) {
        throw new ClusterError("APP_NOT_FOUND", `The project ${project} has no application ${app}`);
      }
      const next = change(record);
      if (JSON.stringify(next) === JSON.stringify(record)) return record;
      try {
        await driver.write(record, next);
        return next;
      } catch (error) {
        // Rollouts write records without the lock (`inTurn`), so retry after a conflict.
        if (ClusterError.from(error).code !== "COMPARE_FAILED") throw error;
        records = await driver.read();
      }
    }
  });
}

/**
 * Pauses one application after the other, and waits for every member to confirm it.
 *
 * @param keepsPrograms whether members refuse only commands and tunnels.
 */
export async function pauseApps(
  session: StepSession,
  apps: readonly string[],
  keepsPrograms = false,
): Promise<void> {
  const { clock, signal, operation: { project } } = session;
  const { driver } = await session.dependencies.apps.onMaster();
  await driver.awaitReports(signal);
  for (const app of apps) {
    const giveUpAt = clock.now() + PAUSE_WAIT_MS;
    while (true) {
      signal.throwIfAborted();
      const record = await changeRecord(
        driver,
        project,
        app,
        (each) => paused(each, keepsPrograms),
      );
      const running = unpausedHosts(record, driver);
      if (record.pause && running.length === 0) break;
      const away = running.filter(({ isPresent }) => !isPresent).map(({ name }) => name);
      if (away.length > 0) throw awayError(app, away);
      if (clock.now() >= giveUpAt) {
        const reason = `${app} still has a rollout, a program, a cron run or a muster exec on `;
        throw new ClusterError("FAILED", reason + running.map(({ name }) => name).join(", "));
      }
      await sleep(clock, PAUSE_CHECK_MS, signal);
    }
  }
}

/** The record with a pause. It is unchanged during a rollout, so the caller tries again. */
function paused(record: AppRecord, keepsPrograms: boolean): AppRecord {
  const { pause, version } = record;
  // What members have confirmed of one kind of pause does not hold for the other.
  const isSame = pause && (pause.restore !== undefined || !pause.keepsPrograms === !keepsPrograms);
  if (isSame || rolloutOf(record)) return record;
  checkIdle(record);
  return { ...record, pause: { id: version, ...keepsPrograms && { keepsPrograms } } };
}

/** Ends an application's pause. It does not wait for the programs. */
export async function endPause(driver: Driver, project: string, app: string): Promise<void> {
  await changeRecord(driver, project, app, (each) => each.pause ? { ...each, pause: null } : each);
}

/** Ends a project's pauses. Those that guard half-restored data end only with `isDataWhole`. */
export async function endPauses(
  driver: Driver,
  project: string,
  isDataWhole = false,
): Promise<void> {
  for (const record of [...(await driver.read()).values()]) {
    if (record.project !== project || !record.pause) continue;
    if (isDataWhole || !record.pause.restore) await endPause(driver, project, record.name);
  }
}
