/**
 * Works out which times an archive can restore, and from which snapshots.
 *
 * Each snapshot holds *spans*: gapless stretches of log files, from the position `after` to `last`.
 * Spans that touch form a *chain*. A chain restores the times from its first *base* (a backup of
 * the volume) to its end, which is a *period*.
 */
import type { Period } from "../protocol/mod.ts";
import type { ArchiveHistory, ArchiveSnapshot, Base, Span } from "./archive_catalog.ts";

/** A span, and where it is stored. */
export interface StoredSpan extends Span {
  /** The snapshot that holds it. */
  readonly snapshot: ArchiveSnapshot;
}

/** The union of spans that continue each other. Between two chains there is a gap. */
export interface Chain extends Span {
  /** Its spans, in the order of `after`. */
  readonly spans: readonly StoredSpan[];
  /** The bases that it can be replayed on, oldest first. */
  readonly bases: readonly Base[];
}

/** What to fetch in order to recover to a time. */
export interface ReplayPlan {
  /** The latest base that is not after that time. */
  readonly base: Base;
  /** The archive from that base on, in order. Their files may overlap. */
  readonly snapshots: readonly ArchiveSnapshot[];
  /** The position up to which they hold the archive. */
  readonly last: string;
}

/** A history's chains, oldest first. */
export function chainsOf({ archives, bases }: ArchiveHistory): Chain[] {
  const spans = archives
    .flatMap((snapshot) => snapshot.spans.map((span) => ({ ...span, snapshot })))
    .sort((a, b) => Number(a.after > b.after) - Number(a.after < b.after));
  const chains: { after: string; last: string; time: number; spans: StoredSpan[] }[] = [];
  for (const span of spans) {
    const chain = chains.at(-1);
    if (chain === undefined || span.after > chain.last) {
      chains.push({ after: span.after, last: span.last, time: span.time, spans: [span] });
      continue;
    }
    chain.spans.push(span);
    chain.time = Math.max(chain.time, span.time);
    if (span.last > chain.last) chain.last = span.last;
  }
  return chains.map((chain) => ({
    ...chain,
    bases: bases.filter(({ after, last, time }) =>
      after >= chain.after && last <= chain.last && time <= chain.time
    ),
  }));
}

/** The times that a history can restore, oldest first. */
export function periodsOf(history: ArchiveHistory): Period[] {
  return chainsOf(history).flatMap((chain) => {
    const from = chain.bases[0]?.time;
    return from === undefined ? [] : { from, to: endOf(chain, from) };
  });
}

/**
 * The last time that a chain can restore. Spans that end before its last base are ignored if
 * possible, since a clock that was ahead may have given them too late a time.
 */
function endOf(chain: Chain, from: number): number {
  const base = chain.bases.at(-1) as Base;
  const end = spansFrom(chain, base).reduce((latest, { time }) => Math.max(latest, time), 0);
  return end >= Math.max(from, base.time) ? end : chain.time;
}

/** The spans that reach the end of a base. Only their times can be recovered from it. */
function spansFrom({ spans }: Chain, base: Base): StoredSpan[] {
  return spans.filter(({ last }) => last >= base.last);
}

/** The base with the latest time up to `time`. A wrong clock can put their times out of order. */
export function baseFor(bases: readonly Base[], time: number): Base | undefined {
  return bases.filter((base) => base.time <= time).sort((a, b) => a.time - b.time).at(-1);
}

/** Plans the recovery to `time`. Returns `undefined` if that is in none of the periods. */
export function planReplay(history: ArchiveHistory, time: number): ReplayPlan | undefined {
  for (const chain of chainsOf(history).reverse()) {
    const base = baseFor(chain.bases, time);
    if (base === undefined) continue;
    const lateEnough = spansFrom(chain, base).filter((span) => span.time >= time);
    const [end] = lateEnough.map(({ last }) => last).sort();
    if (end === undefined) continue;
    const cover = coverOf(chain, base.after);
    const count = cover.findIndex(({ last }) => last >= end) + 1;
    const needed = cover.slice(0, count);
    const snapshots = [...new Set(needed.map(({ snapshot }) => snapshot))];
    // `last` is not simply `end`. A failover can fork the log, and `end` may be on the abandoned
    // branch, which the needed spans do not hold.
    return { base, snapshots, last: (needed.at(-1) as StoredSpan).last };
  }
  return undefined;
}

/** The fewest spans that hold a chain from the position `after` to its end. */
export function coverOf({ spans }: Chain, after: string): StoredSpan[] {
  const cover: StoredSpan[] = [];
  let reached = after;
  let furthest = spans[0] as StoredSpan;
  for (const span of spans) {
    if (span.after > reached) {
      cover.push(furthest);
      reached = furthest.last;
    }
    if (span.last >= furthest.last) furthest = span;
  }
  if (furthest.last > reached || cover.length === 0) cover.push(furthest);
  return cover;
}
