/**
 * Decides which history of a volume an operator means by the time in `--at`.
 *
 * A *history* is a series of a volume's backups, with the archived files (such as a write-ahead
 * log) that can be replayed on them. A restore of the volume or of the cluster ends one history and
 * begins another, and so do `muster volume move` and `muster volume adopt`.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import { RECENT_RESTORE_MS } from "../limits.ts";
import { exactTime, type Period } from "../protocol/mod.ts";

/** A history, as far as the choice depends on it. */
export interface Candidate {
  /** What it can restore, oldest first. */
  readonly periods: readonly Period[];
  /** Whether the volume is still adding to it. */
  readonly isCurrent: boolean;
  /** When a backup had last replaced the volume, or 0. A move does not change it. */
  readonly restoredAt: number;
}

/** The last time that a backup has replaced the volume. */
export interface LastRestore {
  /** When that was. */
  readonly restoredAt: number;
  /** When the volume's last backup before that began, or 0. */
  readonly backedUpAt: number;
}

/** A time within one of a history's periods. */
export interface Choice<History> {
  readonly history: History;
  readonly at: number;
}

/**
 * Chooses the latest history that can restore a time. Histories overlap if a cluster kept running
 * after another was restored from it.
 *
 * @param histories oldest first.
 * @throws {ClusterError} with the nearest times, if none can.
 */
export function chooseTime<History extends Candidate>(
  histories: readonly History[],
  at: number,
): Choice<History> {
  const history = histories.findLast((each) => covers(each, at));
  if (history !== undefined) return { history, at };
  const periods = histories.flatMap(({ periods }) => periods);
  const before = Math.max(...periods.map(({ to }) => to).filter((time) => time < at));
  const after = Math.min(...periods.map(({ from }) => from).filter((time) => time > at));
  const nearest = [before, after].filter(Number.isFinite).map(exactTime);
  if (nearest.length === 0) throw noPeriod(exactTime(at));
  const subject = nearest.length === 1 ? "time in the archive is" : "times in the archive are";
  throw refusal(exactTime(at), `the nearest ${subject} ${nearest.join(" and ")}`);
}

/**
 * Chooses the end of the history that a recent restore has replaced, since the current history then
 * lacks its last writes. Otherwise chooses the end of the current one, if there is no other.
 *
 * @throws {ClusterError} if the operator could mean either, or those writes cannot be restored.
 */
export function chooseLatest<History extends Candidate>(
  histories: readonly History[],
  restore: LastRestore | undefined,
  now: number,
): Choice<History> {
  const ends = endsOf(histories);
  const current = ends.find(({ history }) => history.isCurrent);
  const earlier = ends.findLast(({ history }) => !history.isCurrent);
  if (ends.length === 0) throw noPeriod("latest");
  const choices = [
    ...earlier ? [`--at ${exactTime(earlier.at)} for the earlier data`] : [],
    ...current ? [`--at ${exactTime(current.at)} for the current data`] : [],
  ];
  const refuse = (reason: string) => refusal("latest", `${reason}. Use ${choices.join(", or ")}`);

  const previous = histories.findLast(({ isCurrent }) => !isCurrent);
  const isRecent = restore !== undefined && now - restore.restoredAt <= RECENT_RESTORE_MS;
  // A history carries the time of the restore before it. If the previous history already has the
  // time of the last restore, then that restore did not end it: a later move or adoption did.
  const hasMovedSince = previous?.restoredAt === restore?.restoredAt;
  if (isRecent && !hasMovedSince) {
    if (earlier && earlier.history === previous && earlier.at >= restore.backedUpAt) return earlier;
    throw refuse("no archive continues the last backup from before the volume was restored");
  }
  if (current && earlier === undefined) return current;
  throw refuse("that is ambiguous, since the volume has been restored, moved or created again");
}

/**
 * Warns if the chosen time is in an earlier history, and shortly after another restore. That
 * happens when a first attempt has restored the wrong backup. The writes that the operator wants
 * may then be only in the history that the first attempt replaced.
 */
export function repeatedRestoreNotes(
  histories: readonly Candidate[],
  { history, at }: Choice<Candidate>,
): string[] {
  if (history.isCurrent) return [];
  const before = endsOf(histories.slice(0, histories.indexOf(history)));
  const replaced = before.findLast((end) => end.history.restoredAt !== history.restoredAt);
  if (replaced === undefined || at - history.restoredAt > RECENT_RESTORE_MS) return [];
  return [
    `The volume was also restored at ${exactTime(history.restoredAt)}. For the data before that, ` +
    `use --at ${exactTime(replaced.at)}`,
  ];
}

/** The last restorable time of each history that has one. */
function endsOf<History extends Candidate>(histories: readonly History[]): Choice<History>[] {
  return histories.flatMap((history) =>
    history.periods.slice(-1).map(({ to }) => ({ history, at: to }))
  );
}

/** Whether a history can restore a time. */
export function covers({ periods }: Candidate, at: number): boolean {
  return periods.some(({ from, to }) => from <= at && at <= to);
}

function noPeriod(time: string): ClusterError {
  return refusal(time, "the repository has no backup with an archive after it");
}

function refusal(time: string, reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `Cannot restore to ${time}: ${reason}`);
}
