import type { Millis } from "../../../base/core/mod.ts";
import { isOver, type Problem, type ProblemList } from "../../problems/mod.ts";
import {
  DECAY_PERCENT,
  RECOVERY_WAIT_MS,
  RELAPSE_MS,
  TRACKED,
  TRACKED_PER_CODE,
  WAIT_MS,
} from "./limits.ts";
import { isCritical } from "./message.ts";

/** A problem that is waiting, or has been sent. It changes only when the problem does. */
export interface Tracked extends Pick<Problem, "id" | "code" | "subject" | "sources"> {
  /** When it began, or last came back. */
  readonly since: number;
  /** Its latest cause among the problems that were sent. */
  readonly cause: string | null;
  /** Since when it counts towards its wait: it is listed, unplanned, and without a cause. */
  readonly countsSince: number | null;
  /** How long it had counted before that, less what has decayed while it was gone. */
  readonly countedMs: Millis;
  /** Since when it is critical and unplanned. */
  readonly criticalSince: number | null;
  /** Since when it is not listed, perhaps only because a report is missing. */
  readonly unlistedSince: number | null;
  /** Since when it is known to be gone. A report that goes missing later does not undo that. */
  readonly goneSince: number | null;
  /** The last message about it. */
  readonly sent: Sent | null;
}

/** What the channels know of a problem. */
export interface Sent extends Pick<Problem, "message" | "severity"> {
  /** When they were told. */
  readonly at: number;
  /** The start that they were told. Version 0.6.0 did not store it. */
  readonly since?: number;
  /** How many times it has fired since the last reminder, which counts as one. */
  readonly count: number;
  /** What it had taken down by then, and is still down. See `victimsOf`. */
  readonly victims: readonly string[];
  /** The victims in all messages about it, including those that have recovered. */
  readonly reported: readonly string[];
}

/** The applications, members and other subjects that have a critical problem among these. */
export function victimsOf(findings: readonly Pick<Problem, "subject" | "severity">[]): string[] {
  return [...new Set(findings.filter(isCritical).map(victimOf))];
}

function victimOf({ subject: { app, kind, name } }: Pick<Problem, "subject">): string {
  return app ?? `${kind}:${name}`;
}

/** Updates the tracked problems from a list without advice. */
export function track(
  before: readonly Tracked[],
  list: ProblemList,
  isMuted: (entry: Tracked) => boolean,
): Tracked[] {
  const now = list.time;
  const listed = new Map(list.problems.map((problem) => [problem.id, problem]));
  const kept = before.filter((entry) => !hasMoved(entry, listed.get(entry.id), now));
  const known = new Set(kept.map(({ id }) => id));
  const added = list.problems.filter(({ id }) => !known.has(id)).map((each) => begun(each, now));
  const sentIds = new Set(before.filter(({ sent }) => sent).map(({ id }) => id));
  const all = [...kept, ...added].map((entry) => {
    const problem = listed.get(entry.id);
    const cause = problem?.cause && sentIds.has(problem.cause) ? problem.cause : entry.cause;
    return { ...updated(entry, problem, list), cause };
  });
  const open = all.filter(({ sent, goneSince }) => sent || elapsed(goneSince, now) < RELAPSE_MS);
  return withoutRecovered(bounded(open, isMuted));
}

/** Whether a problem whose report has long been missing now comes from another member. */
function hasMoved(entry: Tracked, problem: Problem | undefined, now: number): boolean {
  return entry.goneSince === null && elapsed(entry.unlistedSince, now) >= RELAPSE_MS &&
    problem !== undefined && problem.sources.some((source) => !entry.sources.includes(source));
}

/** A victim that has recovered is news if it goes down again. */
function withoutRecovered(all: readonly Tracked[]): Tracked[] {
  const mayBeDown = ({ criticalSince, unlistedSince }: Tracked) =>
    criticalSince !== null || unlistedSince !== null;
  const down = new Set(all.filter(mayBeDown).map(victimOf));
  return all.map(({ sent, ...entry }) => ({
    ...entry,
    sent: sent && { ...sent, victims: sent.victims.filter((victim) => down.has(victim)) },
  }));
}

/** How long a problem must count before it is sent. */
export function waitOf({ cause }: Tracked): Millis {
  return cause === null ? WAIT_MS : RECOVERY_WAIT_MS;
}

/** The time since `start`; 0 without one. */
export function elapsed(start: number | null | undefined, now: number): Millis {
  return Math.max(0, now - (start ?? now));
}

function begun({ id, code, subject, sources, since }: Problem, now: number): Tracked {
  return {
    id,
    code,
    subject,
    sources,
    since: since ?? now,
    cause: null,
    countsSince: null,
    countedMs: 0,
    criticalSince: null,
    unlistedSince: null,
    goneSince: null,
    sent: null,
  };
}

function updated(entry: Tracked, problem: Problem | undefined, list: ProblemList): Tracked {
  const now = list.time;
  // An earlier master's clock may have been ahead.
  const startOf = (holds: boolean, start: number | null) =>
    holds ? Math.min(start ?? now, now) : null;
  const isUnplanned = problem !== undefined && problem.planned === undefined;
  const counts = isUnplanned && problem.cause === undefined;
  const wasGone = entry.goneSince !== null;
  const isGone = problem === undefined && (wasGone || isOver(entry, list));
  // A period is booked when it ends, so that the stored entry does not change at every survey.
  const gainedMs = counts ? 0 : elapsed(entry.countsSince, now);
  const decayedMs = isGone ? 0 : elapsed(entry.goneSince, now) * DECAY_PERCENT / 100;
  return {
    ...entry,
    since: wasGone && !isGone ? problem?.since ?? now : entry.since,
    sources: problem?.sources ?? entry.sources,
    countsSince: startOf(counts, entry.countsSince),
    countedMs: Math.max(0, entry.countedMs + gainedMs - decayedMs),
    criticalSince: startOf(isUnplanned && problem.severity === "critical", entry.criticalSince),
    unlistedSince: startOf(problem === undefined, entry.unlistedSince),
    goneSince: startOf(isGone, entry.goneSince),
  };
}

/** Those that were sent stay, and then those that may be. */
function bounded(all: readonly Tracked[], isMuted: (entry: Tracked) => boolean): Tracked[] {
  const rank = (entry: Tracked) => {
    if (entry.sent) return 0;
    return entry.countsSince === null || isMuted(entry) ? 2 : 1;
  };
  const ranked = all.toSorted((a, b) => rank(a) - rank(b));
  const byCode = [...Map.groupBy(ranked, ({ code }) => code).values()];
  const kept = new Set(byCode.flatMap((entries) => entries.slice(0, TRACKED_PER_CODE)));
  return ranked.filter((entry) => kept.has(entry)).slice(0, TRACKED);
}
