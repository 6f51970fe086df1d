/**
 * Keeps the timers of each problem from one survey (a poll of the cluster) to the next: how long it
 * has lasted, been critical, or been gone. `firing.ts` and `resolved.ts` decide from these timers.
 */
import type { Millis } from "../../../base/core/mod.ts";
import { type Findings, isOver, type Problem } from "../../health/mod.ts";
import {
  CLEAR_MS,
  DECAY_PERCENT,
  FLAP_FACTOR,
  LONGEST_CLEAR_MS,
  RECOVERY_WAIT_MS,
  RELAPSE_MS,
  TRACKED,
  TRACKED_PER_CODE,
  WAIT_MS,
} from "./limits.ts";
import { isCritical } from "./message.ts";

/**
 * A problem's timers and last alert. It holds start times instead of running totals, so that it
 * needs to be stored again only when the problem changes.
 */
export interface Tracked extends Pick<Problem, "id" | "code" | "subject" | "sources"> {
  /** When it began, or last came back. */
  readonly since: number;
  /** The id of its most recent cause for which an alert was sent. */
  readonly cause: string | null;
  /**
   * When it began to count towards its alert delay. It counts only while it is listed as a root
   * cause, and no planned work, such as a deploy, explains it.
   */
  readonly countsSince: number | null;
  /** The time counted in earlier periods, so that short outages add up. It decays between them. */
  readonly countedMs: Millis;
  /** Since when it is critical and unplanned. */
  readonly criticalSince: number | null;
  /** Since when surveys have not listed it, perhaps only because a member did not answer. */
  readonly unlistedSince: number | null;
  /** Since when it is known to be gone. A later survey with missing data does not reset this. */
  readonly goneSince: number | null;
  /** The last message about it. */
  readonly sent: Sent | null;
}

/** The last alert that was sent about a problem. */
export interface Sent extends Pick<Problem, "message" | "severity"> {
  /** When the alert was sent. */
  readonly at: number;
  /** The problem's start time, as the alert gave it. */
  readonly since: number;
  /** The number of alerts about the problem, for backoff. A reminder resets it to 1. */
  readonly count: number;
  /**
   * The applications, members and other subjects that it had taken down, and that still are down.
   */
  readonly victims: readonly string[];
  /** The victims in all messages about it, including those that have recovered. */
  readonly reported: readonly string[];
}

/** The applications, members and other subjects that have a critical problem among these. */
export function victimsOf(findings: readonly Pick<Problem, "subject" | "severity">[]): string[] {
  return [...new Set(findings.filter(isCritical).map(victimOf))];
}

/** All programs and volumes of an application count as a single victim. */
function victimOf({ subject: { app, kind, name } }: Pick<Problem, "subject">): string {
  return app ?? `${kind}:${name}`;
}

/** Updates the timers from `list`, which must contain no problems of severity `advice`. */
export function track(
  before: readonly Tracked[],
  list: Findings,
  isMuted: (entry: Tracked) => boolean,
): Tracked[] {
  const now = list.time;
  const listed = new Map(list.problems.map((problem) => [problem.id, problem]));
  const kept = before.filter((entry) => !hasMoved(entry, listed.get(entry.id), now));
  const known = new Set(kept.map(({ id }) => id));
  const added = list.problems.filter(({ id }) => !known.has(id)).map((each) => newEntry(each, now));
  const sentIds = new Set(before.filter(({ sent }) => sent).map(({ id }) => id));
  const all = [...kept, ...added].map((entry) => {
    const problem = listed.get(entry.id);
    const cause = problem?.cause && sentIds.has(problem.cause) ? problem.cause : entry.cause;
    return { ...updated(entry, problem, list), cause };
  });
  // A problem that cleared before its alert is kept for a while, in case it comes back.
  const open = all.filter(({ sent, goneSince }) => sent || elapsed(goneSince, now) < RELAPSE_MS);
  return withoutRecovered(bounded(open, isMuted));
}

/**
 * Whether the member that reported a problem has long been unreachable, and another member now
 * reports the same problem. That is a new failure, so its tracking starts again.
 */
function hasMoved(entry: Tracked, problem: Problem | undefined, now: number): boolean {
  return entry.goneSince === null && elapsed(entry.unlistedSince, now) >= RELAPSE_MS &&
    problem !== undefined && problem.sources.some((source) => !entry.sources.includes(source));
}

/** Removes recovered subjects from `sent.victims`, so that a second failure alerts again. */
function withoutRecovered(all: readonly Tracked[]): Tracked[] {
  const mayBeDown = ({ criticalSince, unlistedSince }: Tracked) =>
    criticalSince !== null || unlistedSince !== null;
  const down = new Set(all.filter(mayBeDown).map(victimOf));
  return all.map(({ sent, ...entry }) => ({
    ...entry,
    sent: sent && { ...sent, victims: sent.victims.filter((victim) => down.has(victim)) },
  }));
}

/**
 * How long a problem must last to alert. The effect of a problem that has already alerted waits
 * longer, since it needs time to clear after that cause is fixed.
 */
export function alertDelayMs({ cause }: Tracked): Millis {
  return cause === null ? WAIT_MS : RECOVERY_WAIT_MS;
}

/** The exponential backoff for messages about a problem that has flapped `repeats` times. */
export function flapBackoffMs(repeats: number): number {
  return Math.min(CLEAR_MS * FLAP_FACTOR ** repeats, LONGEST_CLEAR_MS);
}

/** The time since `start`; 0 without one. */
export function elapsed(start: number | null | undefined, now: number): Millis {
  return Math.max(0, now - (start ?? now));
}

function newEntry({ id, code, subject, sources, since }: Problem, now: number): Tracked {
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

function updated(entry: Tracked, problem: Problem | undefined, list: Findings): Tracked {
  const now = list.time;
  // Start times are capped at `now`, because an earlier master's clock may have been ahead.
  const startOf = (isActive: boolean, start: number | null) =>
    isActive ? Math.min(start ?? now, now) : null;
  const isUnplanned = problem !== undefined && problem.planned === undefined;
  const isCounting = isUnplanned && problem.cause === undefined;
  const wasGone = entry.goneSince !== null;
  const isGone = problem === undefined && (wasGone || isOver(entry, list));
  // `countedMs` is updated only when a period ends, so that it does not change at every survey.
  const gainedMs = isCounting ? 0 : elapsed(entry.countsSince, now);
  const decayedMs = isGone ? 0 : elapsed(entry.goneSince, now) * DECAY_PERCENT / 100;
  return {
    ...entry,
    since: wasGone && !isGone ? problem?.since ?? now : entry.since,
    sources: problem?.sources ?? entry.sources,
    countsSince: startOf(isCounting, entry.countsSince),
    countedMs: Math.max(0, entry.countedMs + gainedMs - decayedMs),
    criticalSince: startOf(isUnplanned && problem.severity === "critical", entry.criticalSince),
    unlistedSince: startOf(problem === undefined, entry.unlistedSince),
    goneSince: startOf(isGone, entry.goneSince),
  };
}

/**
 * Enforces the limits on tracked problems. Problems that have alerted have priority, since their
 * resolution must still be sent. Next come the problems that are counting towards an alert.
 */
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
