import { ClusterError, sleep } from "../../../base/core/mod.ts";
import { type BackupRecord, scheduleOf } from "../backups_table.ts";
import { DATABASE_MOVE_WAIT_MS, KEPT_ANCESTORS, REPORTED_PARTS, RUN_ATTEMPTS } from "../limits.ts";
import type { RunReport, TaskResults } from "../protocol/mod.ts";
import {
  historyOf,
  lastCopy,
  type Listing,
  reasonOf,
  type Run,
  runsOf,
  volumePart,
} from "../repository/mod.ts";
import { EXPOSED, volumesOf } from "../status.ts";
import { RunContents } from "./contents.ts";
import { expiryOf, prune } from "./deletion.ts";
import { type BackupsDependencies, Session, storedRepository, wallTime, write } from "./session.ts";
import type { Task } from "./tasks.ts";

/**
 * Makes a run, reports it, and deletes the runs that are no longer kept. If a deploy or an undeploy
 * takes a part away meanwhile, that run stays partial and unreported, and another follows.
 */
export async function backUp(
  dependencies: BackupsDependencies,
  task: Task,
  attempt = 1,
): Promise<TaskResults["run"]> {
  const { cluster, table, hold } = dependencies;
  await awaitDatabaseMoves(dependencies, task);
  const { settings, lineage, damaged } = (await table.read()).record;
  if (hold.isHeld) {
    throw new ClusterError(
      "BAD_REQUEST",
      "A restored cluster makes no backups until muster resume",
    );
  }
  if (settings === null) await storedRepository(dependencies);
  const ancestors = lineage.filter((each) => each.cluster !== cluster).slice(-KEPT_ANCESTORS);
  const latest = lineage.find((each) => each.cluster === cluster)?.run ?? 0;
  let running = { number: latest + 1, startedAt: await startTime(dependencies, task) };
  const claim = () =>
    write(dependencies, { running, lineage: [...ancestors, { cluster, run: running.number }] });
  await claim();
  let ended: { session: Session; last: RunReport; listing: Listing };
  let skipped: string | undefined;
  try {
    const { access, isExposed, settings } = await storedRepository(dependencies);
    if (isExposed) throw new Error(EXPOSED);
    const session = await Session.open(dependencies, task, access);
    const before = (await session.restic.snapshots()).filter((each) => each.cluster === cluster);
    const previous = runsOf(before).at(-1);
    // A cluster that was forced from one member may have forgotten its latest runs.
    if (previous && previous.number >= running.number) {
      running = { ...running, number: previous.number + 1 };
      await claim();
    }
    const contents = new RunContents(session, running, damaged[0] ? undefined : previous);
    const { missed, leftOut, notes } = await contents.save({ ancestors, ...scheduleOf(settings) });
    if (contents.isOvertaken && attempt < RUN_ATTEMPTS) {
      return await backUp(dependencies, task, attempt + 1);
    }
    // A base can be replayed only once the archive has reached its end.
    await dependencies.archives.flushAll(task.signal);
    const listing = await session.restic.listing((problem) => skipped = problem);
    const { history, run } = findRun(dependencies, listing, running);
    if (run === undefined) throw new Error("the repository does not list it");
    const last: RunReport = {
      ...running,
      endedAt: wallTime(dependencies),
      state: run.missed.length === 0 ? "complete" : "partial",
      missed: run.missed.slice(0, REPORTED_PARTS).map((part) =>
        missed.find((each) => each.part === part) ??
          { part, reason: "its member has stored it in another repository at that address" }
      ),
      leftOut: leftOut.slice(-REPORTED_PARTS),
      notes: notes.slice(0, REPORTED_PARTS),
    };
    await report(dependencies, last, agesOf(dependencies, history));
    ended = { session, last, listing };
  } catch (error) {
    return await reportFailure(dependencies, running, error);
  }
  const { session, last, listing } = ended;
  const expiry = expiryOf(dependencies, listing, last.number);
  const pruneError = await prune(session, expiry, skipped);
  return { ...last, ...pruneError && { pruneError } };
}

/** A deploy that moves a database pauses applications, which then run no `backup` command. */
async function awaitDatabaseMoves({ apps }: BackupsDependencies, task: Task): Promise<void> {
  const isCalm = () => apps.records.values().every(({ pause }) => !pause || pause.restore);
  if (isCalm()) return;
  task.tell("waiting for a deploy that moves a database");
  await (await apps.onMaster()).driver.until(isCalm, DATABASE_MOVE_WAIT_MS, task.signal);
}

/**
 * The start time of a new run, in whole seconds, as operators see it and pass it to `--at`. If the
 * last run began in the same second, this waits for the next, so that the two times differ.
 */
async function startTime(dependencies: BackupsDependencies, { signal }: Task): Promise<number> {
  const second = () => Math.floor(wallTime(dependencies) / 1_000) * 1_000;
  const { running, last } = dependencies.table.copy.record;
  while (second() === (running ?? last)?.startedAt && !signal.aborted) {
    await sleep(dependencies.node.ports.clock, 1_000 - wallTime(dependencies) % 1_000, signal);
  }
  return second();
}

/**
 * Reports the run that an earlier master has left. That master may have stored all of it, and only
 * lost its role before the report, so the repository decides.
 */
export async function reportAbandoned(
  dependencies: BackupsDependencies,
  task: Task,
  running: Pick<RunReport, "number" | "startedAt">,
): Promise<RunReport> {
  const listing = await Session.open(dependencies, task)
    .then(({ restic }) => restic.listing(() => {})).catch(() => undefined);
  const { history, run } = listing ? findRun(dependencies, listing, running) : {};
  if (!history || !run || run.isInterim || run.missed.length > 0) {
    return await reportFailure(dependencies, running, "the master changed");
  }
  const last: RunReport = { ...endOf(dependencies, running), state: "complete" };
  await report(dependencies, last, agesOf(dependencies, history));
  return last;
}

function findRun(
  { cluster, table }: BackupsDependencies,
  { snapshots }: Listing,
  { number }: Pick<RunReport, "number">,
): { history: Run[]; run: Run | undefined } {
  const history = historyOf(runsOf(snapshots), table.copy.record.lineage);
  return {
    history,
    run: history.find((each) => each.cluster === cluster && each.number === number),
  };
}

/** The report of a run that ends now, without details. */
function endOf(
  dependencies: BackupsDependencies,
  running: Pick<RunReport, "number" | "startedAt">,
): Omit<RunReport, "state"> {
  return { ...running, endedAt: wallTime(dependencies), missed: [], leftOut: [], notes: [] };
}

async function reportFailure(
  dependencies: BackupsDependencies,
  running: Pick<RunReport, "number" | "startedAt">,
  error: unknown,
): Promise<RunReport> {
  const last: RunReport = {
    ...endOf(dependencies, running),
    state: "failed",
    error: reasonOf(error),
  };
  await report(dependencies, last, {});
  return last;
}

/** When these runs last held everything, and each volume. */
export function agesOf(
  { apps }: BackupsDependencies,
  history: readonly Run[],
): Pick<BackupRecord, "completeAt" | "backedUpAt"> {
  const times = [...apps.records.values()].flatMap(volumesOf).flatMap(({ app, name, volume }) => {
    const run = lastCopy(history, volumePart(app, name), volume.id);
    return run ? [[volume.id, run.startedAt]] : [];
  });
  return {
    completeAt: history.findLast(({ missed }) => missed.length === 0)?.startedAt ?? null,
    backedUpAt: Object.fromEntries(times),
  };
}

async function report(
  dependencies: BackupsDependencies,
  last: RunReport,
  fields: Partial<BackupRecord>,
): Promise<void> {
  await write(dependencies, { ...fields, last, running: null });
  if (last.state === "complete") return;
  // Any token can watch events, so the reasons stay out.
  const message = `Backup ${last.number} ${last.state === "failed" ? "failed" : "is partial"}`;
  dependencies.node.events.emit({
    event: "warning",
    code: "FAILED",
    message: `${message}: see muster status`,
  });
}
