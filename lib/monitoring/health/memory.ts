/**
 * What the master remembers from one snapshot to the next. It is part of every snapshot, so that a
 * problem has the same age on all members, and after an election.
 */
import { REMEMBERED } from "./limits.ts";
import type { Health, Source } from "./problem.ts";

/** A problem or an outage that is not known to be over. */
export interface Open {
  /** The problem's id, or the name of the program that is down. */
  readonly id: string;
  /** When it began. */
  readonly since: number;
  /** While one of these reports is missing, it stays open. */
  readonly sources: readonly Source[];
}

/** What only shows over several minutes. */
export interface Trends {
  /** The web programs that keep answering with 5xx. */
  readonly erring: readonly string[];
  /** The ids of the members whose proxies keep exiting. */
  readonly restarting: readonly string[];
  /** Whether there are enough samples to find all of those. */
  readonly isComplete: boolean;
}

/** The master's memory. */
export interface HealthMemory {
  /** The problems. Of advice, only drains are kept. */
  readonly open: readonly Open[];
  /** The programs that are down. One counts once a second snapshot has confirmed it. */
  readonly outages: readonly (Open & { readonly isConfirmed?: true })[];
  /** Not replicated, so a new master takes its own samples. */
  readonly trends?: Trends;
}

/** The memory of a cluster in which nothing is wrong. */
export const NO_MEMORY: HealthMemory = { open: [], outages: [] };

/** The start of a program's outage or, with `endedAt`, its end. */
export interface OutageChange {
  /** `NAME` or `APP/NAME`. */
  readonly program: string;
  /** When it began. */
  readonly since: number;
  /** When it was seen to be over. */
  readonly endedAt?: number;
}

/** Updates the memory from the health of a new snapshot. */
export function remember(
  before: HealthMemory,
  { time, problems, down, missing }: Health,
): { memory: HealthMemory; changes: OutageChange[] } {
  const isUnchecked = ({ sources }: Open) => sources.some((source) => missing.includes(source));
  const open = new Map(before.open.filter(isUnchecked).map((each) => [each.id, each]));
  for (const { id, code, severity, since, sources } of problems) {
    // Keep drains, since a drain explains other problems only for a limited time.
    if (severity === "advice" && code !== "MEMBER_DRAINED") continue;
    open.set(id, { id, since: since ?? time, sources });
  }

  const changes: OutageChange[] = [];
  const outages = before.outages.flatMap((outage) => {
    const { id: program, since, isConfirmed } = outage;
    const current = down.find((each) => each.program === program);
    if (current === undefined && !isUnchecked(outage)) {
      if (isConfirmed) changes.push({ program, since, endedAt: time });
      return [];
    }
    if (isConfirmed || current === undefined || current.isExpected) return outage;
    changes.push({ program, since });
    return { ...outage, isConfirmed: true as const };
  });
  for (const { program: id, sources } of down) {
    if (!outages.some((each) => each.id === id)) outages.push({ id, since: time, sources });
  }
  const memory = {
    open: [...open.values()].sort((a, b) => a.since - b.since).slice(0, REMEMBERED),
    outages: outages.slice(0, REMEMBERED),
  };
  return { memory, changes };
}
