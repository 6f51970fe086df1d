/**
 * Point-in-time recovery: has a member replay a volume's *archive* (log files, such as PostgreSQL's
 * WAL) on a backup, in a separate directory. The volume's own data is not changed. Planning is a
 * task of its own, so that an operator can confirm the exact time before the long work begins.
 *
 * A *history* is a series of backups with the archive that continues them: see `replay_choice.ts`.
 */
import { replayCommandOf } from "../../apps/config/mod.ts";
import { ClusterError, messageOf, sleep } from "../../../base/core/mod.ts";
import { ABANDONED_REPLAY_MS, PROGRESS_MS } from "../limits.ts";
import { type BackupRequest, exactTime, type TaskResults } from "../protocol/mod.ts";
import {
  type ArchiveHistory,
  historyOf,
  lastCopy,
  type Listing,
  periodsOf,
  planReplay,
  runsOf,
  taggedNumber,
  volumePart,
} from "../repository/mod.ts";
import { type RecordedVolume, volumesOf } from "../status.ts";
import { historiesOf, isCurrentHistory } from "./archives/mod.ts";
import {
  type Candidate,
  type Choice,
  chooseLatest,
  chooseTime,
  covers,
  type LastRestore,
  repeatedRestoreNotes,
} from "./replay_choice.ts";
import { type BackupsDependencies, Session, wallTime } from "./session.ts";
import type { FollowedTask } from "./tasks.ts";

type History = ArchiveHistory & Candidate & { readonly id: string };

/** Finds the history and the time that a request means, or refuses it. */
export async function findReplay(
  session: Session,
  { app, volume: name, at }: BackupRequest<"plan-replay">,
): Promise<TaskResults["plan-replay"]> {
  const { dependencies, task } = session;
  const recorded = archivedVolume(dependencies, app, name);
  if (at !== undefined) {
    const current = (await listHistories(session, recorded)).find(({ isCurrent }) => isCurrent);
    if (current && covers(current, at)) return viewOf({ history: current, at }, []);
  }
  task.tell("storing the archive");
  const failure = await dependencies.archives.flush(app, name, task.signal);
  const notes = failure === undefined ? [] : [`The archive is not up to date: ${failure}`];
  const listing = await session.restic.listing();
  const histories = historiesIn(dependencies, listing, recorded);
  try {
    if (at !== undefined) return viewOf(chooseTime(histories, at), []);
    const restore = lastRestoreOf(dependencies, listing, recorded);
    const choice = chooseLatest(histories, restore, wallTime(dependencies));
    return viewOf(choice, [
      ...choice.history.isCurrent ? notes : [],
      ...laterDataNotes(choice),
      ...repeatedRestoreNotes(histories, choice),
    ]);
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", [messageOf(cause), ...notes].join(". "), { cause });
  }
}

/** Has the primary's member replay the archive. Cancels that if no client follows the task. */
export async function replay(
  dependencies: BackupsDependencies,
  task: FollowedTask,
  request: BackupRequest<"replay">,
): Promise<TaskResults["replay"]> {
  const stop = new AbortController();
  const signal = AbortSignal.any([task.signal, stop.signal]);
  const watch = async () => {
    while (!signal.aborted && task.unfollowedMs() < ABANDONED_REPLAY_MS) {
      await sleep(dependencies.node.ports.clock, PROGRESS_MS, signal);
    }
    stop.abort(new ClusterError("CANCELLED", "The restore was stopped, since nobody followed it"));
  };
  const watching = watch();
  try {
    task.tell("waiting for a deletion in the repository");
    using hold = await dependencies.archives.gate.holdDeletions(signal);
    task.tell("opening the repository");
    const session = await Session.open(dependencies, { signal, tell: task.tell });
    return await replayOnHolder(session, request, () => {
      // The job has all that it needs from the repository, so deletions may go on.
      hold[Symbol.dispose]();
      task.tell("replaying the archive");
    });
  } finally {
    stop.abort();
    await watching;
  }
}

async function replayOnHolder(
  session: Session,
  { app, volume: name, at, history: id, args }: BackupRequest<"replay">,
  onReplay: () => void,
): Promise<TaskResults["replay"]> {
  const failure = (reason: string) =>
    new ClusterError("FAILED", `Cannot replay ${app}/${name} to ${exactTime(at)}: ${reason}`);
  const recorded = archivedVolume(session.dependencies, app, name);
  const history = (await listHistories(session, recorded)).find((each) => each.id === id);
  const plan = history && planReplay(history, at);
  if (plan === undefined) throw failure("the repository no longer has that time");
  const { holder } = recorded.volume;
  if (holder === undefined) throw failure("it has no primary");
  const job = {
    op: "replay",
    app,
    name,
    at,
    last: plan.last,
    snapshot: plan.base.snapshot.id,
    bytes: taggedNumber(plan.base.snapshot, "bytes"),
    archives: plan.snapshots.map(({ id }) => id),
    command: [...recorded.command, ...args],
  } as const;
  const replayed = await session.ask(holder, job, "fetching the backup", onReplay).catch(
    (error) => {
      session.task.signal.throwIfAborted();
      throw failure(messageOf(error));
    },
  );
  return { ...replayed, member: holder.id };
}

function archivedVolume(
  { apps }: BackupsDependencies,
  app: string,
  name: string,
): RecordedVolume & { readonly command: readonly string[] } {
  const record = apps.records.get(app);
  const recorded = record && volumesOf(record).find((each) => each.name === name);
  if (recorded?.options.archive === undefined) {
    throw new ClusterError("BAD_REQUEST", `${app} has no volume ${name} with an "archive"`);
  }
  return { ...recorded, command: replayCommandOf(recorded.options.archive) };
}

async function listHistories(session: Session, recorded: RecordedVolume): Promise<History[]> {
  return historiesIn(session.dependencies, await session.restic.listing(), recorded);
}

function historiesIn(
  dependencies: BackupsDependencies,
  listing: Listing,
  { app, name, volume }: RecordedVolume,
): History[] {
  return historiesOf(dependencies, listing, app, name).map((history) => ({
    ...history,
    id: [history.cluster, history.volume, history.generation, history.restoredAt].join("/"),
    periods: periodsOf(history),
    isCurrent: isCurrentHistory(dependencies, history, volume),
  }));
}

/**
 * Finds the volume's last restore, and its last backup before that. It searches all runs, since a
 * backup that was made while the archive was off is in no history.
 */
function lastRestoreOf(
  { table }: BackupsDependencies,
  { snapshots }: Listing,
  { app, name, volume: { restoredAt } }: RecordedVolume,
): LastRestore | undefined {
  if (restoredAt === undefined) return undefined;
  const runs = historyOf(runsOf(snapshots), table.copy.record.lineage);
  const before = runs.filter(({ startedAt }) => startedAt < restoredAt);
  return { restoredAt, backedUpAt: lastCopy(before, volumePart(app, name))?.startedAt ?? 0 };
}

/** Warns if the history has later writes than the chosen time, which cannot be replayed. */
function laterDataNotes({ history: { bases, archives }, at }: Choice<History>): string[] {
  const backedUpAt = bases.at(-1)?.time ?? 0;
  if (backedUpAt > at) return [`The backup of ${exactTime(backedUpAt)} is later than the archive`];
  const endedAt = archives.at(-1)?.spans.at(-1)?.time ?? 0;
  return endedAt > at ? [`A gap in the archive loses the writes up to ${exactTime(endedAt)}`] : [];
}

function viewOf({ history, at }: Choice<History>, warnings: string[]): TaskResults["plan-replay"] {
  return { at, history: history.id, isCurrent: history.isCurrent, warnings };
}
