/**
 * Decides which history of a volume an operator's time refers to. A restore of the volume or of the
 * cluster ends one history and begins another, and so does a move or an adoption.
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
 * lacks its last writes. Without earlier histories, chooses the end of the current one.
 *
 * @param restoredAgoMs the age of the current history, if it began with a restore.
 * @throws {ClusterError} if the operator could mean either.
 */
export function chooseLatest<History extends Candidate>(
  histories: readonly History[],
  restoredAgoMs: number | undefined,
): Choice<History> {
  const ends = histories.flatMap((history) =>
    history.periods.slice(-1).map(({ to }) => ({ history, at: to }))
  );
  const current = ends.find(({ history }) => history.isCurrent);
  const earlier = ends.findLast(({ history }) => !history.isCurrent);
  if (earlier === undefined) {
    if (current === undefined) throw noPeriod("latest");
    return current;
  }
  const isPredecessor = earlier.history === histories.findLast(({ isCurrent }) => !isCurrent);
  if (isPredecessor && (restoredAgoMs ?? Infinity) <= RECENT_RESTORE_MS) return earlier;
  const choices = [`--at ${exactTime(earlier.at)} for the data before that`];
  if (current !== undefined) choices.push(`--at ${exactTime(current.at)} for the current data`);
  const reason = "that is ambiguous, since the volume has been restored, moved or created again";
  throw refusal("latest", `${reason}. Use ${choices.join(", or ")}`);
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
