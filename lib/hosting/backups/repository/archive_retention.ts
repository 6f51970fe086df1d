/**
 * Decides which snapshots of archives (a volume's log files) are deleted, and which bases (the
 * backups that they are replayed on) must stay although their backup run has expired. A snapshot
 * holds *spans* of the log. Spans without a gap form a *chain*, and the times that a chain can
 * restore are its *period*.
 */
import { COUNTED_PAUSE_MS } from "../limits.ts";
import type { ArchiveHistory, Base } from "./archive_catalog.ts";
import { baseFor, type Chain, chainsOf, coverOf } from "./archive_periods.ts";

const DAY_MS = 86_400_000;

/** What the retention of archives changes in a repository. */
export interface ArchiveExpiry {
  /** The ids of the archives' snapshots to delete. */
  readonly expired: readonly string[];
  /** The ids of the volumes' snapshots that must stay. */
  readonly bases: ReadonlySet<string>;
}

/**
 * The time from which archives are kept, which is normally `now - keepMs`. A pause between two
 * snapshots uses up at most `COUNTED_PAUSE_MS` of `keepMs`, so neither an outage nor a clock that
 * jumps ahead expires all snapshots at once.
 */
export function retentionStart(
  histories: readonly ArchiveHistory[],
  now: number,
  keepMs: number,
): number {
  const newestFirst = histories.flatMap(({ archives }) => archives.map(({ storedAt }) => storedAt))
    .filter((time) => time <= now).sort((a, b) => b - a);
  let since = now - keepMs;
  for (const [index, time] of newestFirst.entries()) {
    if (time - COUNTED_PAUSE_MS <= since) break;
    const pauseMs = time - (newestFirst[index + 1] ?? time);
    since -= Math.max(0, pauseMs - COUNTED_PAUSE_MS);
  }
  return since;
}

/**
 * Keeps every time from `since` on restorable. A volume without a backup since then also keeps the
 * end of its last period, which may be the only copy of those writes.
 *
 * @param histories those of one cluster, oldest first.
 * @param backedUp the parts that have a backup from `since` or later.
 */
export function planArchiveExpiry(
  histories: readonly ArchiveHistory[],
  since: number,
  backedUp: ReadonlySet<string> = new Set(),
): ArchiveExpiry {
  const needed = new Set<string>();
  const bases = new Set<string>();
  for (const [part, ofVolume] of Map.groupBy(histories, ({ part }) => part)) {
    const chains = ofVolume.flatMap(chainsOf);
    const lastPeriod = chains.findLast((chain) => chain.bases.length > 0);
    for (const chain of chains) {
      const start = keptFrom(chain, since, chain === lastPeriod && !backedUp.has(part));
      if (start === undefined) continue;
      // `coverOf` picks spans by position, and those may have no time. So also keep the span that
      // has the chain's latest time, or the restorable period would shrink.
      const latest = chain.spans.filter(({ time }) => time === chain.time).slice(-1);
      for (const { snapshot } of [...coverOf(chain, start), ...latest]) needed.add(snapshot.id);
      for (const { snapshot } of keptBases(chain, since)) bases.add(snapshot.id);
    }
  }
  const all = histories.flatMap(({ archives }) => archives.map(({ id }) => id));
  return { expired: all.filter((id) => !needed.has(id)), bases };
}

/** The position after which a chain is kept, or `undefined` if all of it has expired. */
function keptFrom(chain: Chain, since: number, isPinned: boolean): string | undefined {
  const recent = chain.spans.find(({ snapshot }) => snapshot.storedAt >= since);
  const [first] = keptBases(chain, since);
  // A chain without a base keeps its recent spans. A later backup may become its base, or another
  // copy of the volume may supply the files that join it to the chain before.
  if (first === undefined) return recent?.after;
  return recent !== undefined || chain.time >= since || isPinned ? first.after : undefined;
}

/**
 * The bases to keep: the last one up to `since`, and the last of each later day. As `since`
 * advances, a later base takes the first one's place, and the log files before it can be deleted.
 * Without the daily ones, those later backups could expire first, and the archive would never
 * shrink.
 */
function keptBases({ bases }: Chain, since: number): Base[] {
  const base = baseFor(bases, since);
  const first = base === undefined ? 0 : bases.indexOf(base);
  const days = Map.groupBy(bases.slice(first + 1), ({ time }) => Math.floor(time / DAY_MS));
  return [...bases.slice(first, first + 1), ...days.values().flatMap((day) => day.slice(-1))];
}
