import { ClusterError, isoTime } from "../../../base/core/mod.ts";
import type { RunChoice } from "../protocol/mod.ts";
import { type Run, runId } from "./catalog.ts";

/** A run, and why the operator may have meant another. */
export interface Selection {
  /** The run. */
  readonly run: Run;
  /** One line each. */
  readonly warnings: string[];
}

/**
 * Applies an operator's choice. A run's own time selects it even if times are out of order, as when
 * a clock was set back, or an earlier cluster went on after a recovery.
 *
 * @param history oldest first.
 * @param part what the run must hold.
 * @throws {ClusterError} if an id names a run without the part.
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
  const run = exact.at(-1) ?? usable.at(-1);
  if (run === undefined) {
    if (id !== undefined && matching.length > 0) throw refusal(`The backup ${id} lacks ${part}`);
    return undefined;
  }
  const rivals = at === undefined
    ? matching.slice(matching.indexOf(run) + 1)
    : matching.filter((other) => other !== run && other.startedAt >= run.startedAt)
      .sort((a, b) => a.startedAt - b.startedAt);
  const rival = rivals.at(-1);
  if (rival === undefined) return { run, warnings: [] };
  const why = usable.includes(rival) ? "matches too: choose with --backup" : `lacks ${part}`;
  return { run, warnings: [`The backup ${titleOf(run)} is used. ${titleOf(rival)} ${why}`] };
}

/**
 * The run to restore a whole cluster from.
 *
 * @param wanted a cluster's id, or its beginning or end.
 * @param skipped why the listing may be incomplete.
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
  if (usable.length === 0) throw refusal("The repository has no backup");
  const choices = [...Map.groupBy(usable, ({ cluster }) => cluster)].map(([cluster, own]) => {
    const first = isoTime((own[0] as Run).startedAt);
    const last = isoTime((own.at(-1) as Run).startedAt);
    return `--cluster ${cluster} has backups from ${first} to ${last}`;
  });
  const why = isAmbiguous ? "Several clusters use this repository" : "No backup matches";
  throw refusal(`${why}: ${choices.join("; ")}`);
}

/** An unfinished run pairs its state with older volumes, which lack what jobs wrote since. */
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

function refusal(reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", reason);
}
