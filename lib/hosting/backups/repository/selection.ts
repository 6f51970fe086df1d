/**
 * Picks the backup run to restore or verify, from `--at`, `--backup` and `--cluster`. A run is one
 * backup of a cluster. Its parts include the cluster's state, and each volume.
 */
import { badRequest, ClusterError, isoTime } from "../../../base/core/mod.ts";
import type { RunChoice } from "../protocol/mod.ts";
import { holdsWhole, type Run, runId } from "./catalog.ts";

/** A run, and why the operator may have meant another. */
export interface Selection {
  /** The run. */
  readonly run: Run;
  /** One-line messages about other runs that match the choice. */
  readonly warnings: string[];
}

/**
 * Selects the latest run that matches an operator's choice. A run that began exactly at the given
 * time is preferred, because start times can be out of order: a clock may have been set back, or a
 * cluster may have kept making backups after another was restored from it. Otherwise a run in which
 * the part is torn is the last resort.
 *
 * @param history oldest first.
 * @param part a part that the run must hold, like `state` or `volume:shop/uploads`.
 * @throws {ClusterError} if `choice.id` names a run without the part.
 */
export function selectRun(
  history: readonly Run[],
  choice: RunChoice,
  part?: string,
): Selection | undefined {
  const { at, id } = choice;
  const matching = history.filter((run) => matches(run, choice));
  const usable = matching.filter(({ parts }) => part === undefined || parts.has(part));
  const exact = usable.filter(({ startedAt }) => startedAt === at);
  const whole = usable.filter((run) => part === undefined || holdsWhole(run, part));
  const run = exact.at(-1) ?? whole.at(-1) ?? usable.at(-1);
  if (run === undefined) {
    if (id !== undefined && matching.length > 0) throw badRequest(`The backup ${id} lacks ${part}`);
    return undefined;
  }
  const warnings = part === undefined ? [] : tornWarnings(run, part);
  const other = alternativeTo(run, matching, choice);
  if (other === undefined) return { run, warnings };
  let why = whole.includes(other) ? "matches too" : `is not one moment of ${part}`;
  why = usable.includes(other) ? `${why}: choose with --backup` : `lacks ${part}`;
  warnings.push(`The backup ${titleOf(run)} is used. ${titleOf(other)} ${why}`);
  return { run, warnings };
}

/** Warns if a part that is restored from a run is torn. */
export function tornWarnings(run: Run, part: string): string[] {
  return run.torn.filter((each) => each.part === part).map(({ reason }) =>
    `The backup ${titleOf(run)} is not one moment of ${part}, so check its files. ${reason}`
  );
}

/**
 * The newest other run that the operator may have meant. Runs are compared by their start times if
 * a time was given, and otherwise by their order in the history.
 */
function alternativeTo(run: Run, matching: readonly Run[], { at }: RunChoice): Run | undefined {
  if (at === undefined) return matching.slice(matching.indexOf(run) + 1).at(-1);
  return matching.filter((other) => other !== run && other.startedAt >= run.startedAt)
    .sort((a, b) => a.startedAt - b.startedAt).at(-1);
}

/**
 * The run to restore a whole cluster from.
 *
 * @param wanted a cluster's id, or its beginning or end.
 * @param skipped restic's error about an unreadable snapshot, if `runs` may be incomplete.
 * @throws {ClusterError} if there is none, or if several clusters have one.
 */
export function chooseRun(
  runs: readonly Run[],
  wanted = "",
  choice: RunChoice = {},
  skipped?: string,
): Selection {
  const hasState = ({ parts }: Run) => parts.has("state");
  const matching = runs.filter((run) =>
    matches(run, choice) && (run.cluster.startsWith(wanted) || run.cluster.endsWith(wanted))
  );
  const isAmbiguous = new Set(matching.filter(hasState).map(({ cluster }) => cluster)).size > 1;
  if (!isAmbiguous) {
    const selection = selectRun(matching, choice, "state");
    if (selection !== undefined) return preferComplete(selection, matching, choice);
    if (skipped !== undefined) throw new ClusterError("FAILED", skipped);
  }
  const usable = runs.filter(hasState);
  if (usable.length === 0) throw badRequest("The repository has no backup");
  const choices = [...Map.groupBy(usable, ({ cluster }) => cluster)].map(([cluster, own]) => {
    const first = isoTime((own[0] as Run).startedAt);
    const last = isoTime((own.at(-1) as Run).startedAt);
    return `--cluster ${cluster} has backups from ${first} to ${last}`;
  });
  const why = isAmbiguous ? "Several clusters use this repository" : "No backup matches";
  throw badRequest(`${why}: ${choices.join("; ")}`);
}

/**
 * Falls back from an unfinished run to the one before it, if that is complete and the operator did
 * not name the unfinished one. Restoring an unfinished run combines its state with older volumes,
 * so jobs that the state records as done could be missing their files.
 */
function preferComplete(selection: Selection, runs: readonly Run[], { at }: RunChoice): Selection {
  const { run } = selection;
  if (!run.isInterim || run.startedAt === at) return selection;
  const previous = runs.findLast((each) =>
    each.cluster === run.cluster && each.number < run.number
  );
  if (previous === undefined || previous.missed.length > 0) return selection;
  const why = `${titleOf(run)} is unfinished: choose it with --backup`;
  return { run: previous, warnings: [`The backup ${titleOf(previous)} is used. ${why}`] };
}

function matches(run: Run, { at = Infinity, id }: RunChoice): boolean {
  return run.startedAt <= at && (id === undefined || id === runId(run));
}

function titleOf(run: Run): string {
  return `${runId(run)} of ${isoTime(run.startedAt)}`;
}
