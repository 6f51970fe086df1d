/** Works out which times an archive can restore, and from which snapshots. */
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
  return chainsOf(history).flatMap(({ bases: [first], time }) =>
    first === undefined ? [] : { from: first.time, to: time }
  );
}

/** Plans the recovery to `time`. Returns `undefined` if that is in none of the periods. */
export function planReplay(history: ArchiveHistory, time: number): ReplayPlan | undefined {
  for (const chain of chainsOf(history).reverse()) {
    const base = chain.bases.findLast((each) => each.time <= time);
    const [end] = chain.spans.filter((each) => each.time >= time).map(({ last }) => last).sort();
    if (base === undefined || end === undefined) continue;
    const cover = coverOf(chain, base.after);
    const count = cover.findIndex(({ last }) => last >= end && last >= base.last) + 1;
    const needed = cover.slice(0, count);
    const snapshots = [...new Set(needed.map(({ snapshot }) => snapshot))];
    // `end` itself may be on a branch that a failover has abandoned, which these spans lack.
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
