import { KEPT_GENERATIONS } from "../limits.ts";
import type { Retention } from "../protocol/mod.ts";
import {
  holdsWhole,
  partReference,
  type Run,
  runsOf,
  type Snapshot,
  TAG,
  tagged,
  tagsOf,
  tornReference,
} from "./catalog.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** 5 January 1970. */
const MONDAY = 4 * DAY_MS;

/** For each part given to `muster backups forget`, the number of the latest run at that time. */
export type Forgotten = Readonly<Record<string, number>>;

/** What retention changes in a repository, in this order. */
export interface Expiry {
  /** The tags of a new manifest for each run of which only some parts stay. */
  readonly manifests: string[][];
  /** The ids of the snapshots to delete, manifests first. */
  readonly expired: string[];
}

/**
 * Decides which of a cluster's runs stay, and which parts of the others. Like restic, it counts
 * only periods that have a run, so neither an outage nor a wrong clock empties the repository.
 *
 * @param latest the number of the run that has just ended. A new master may have begun the next.
 * @param bases the ids of the volumes' snapshots that archives need.
 */
export function planExpiry(
  snapshots: readonly Snapshot[],
  cluster: string,
  latest: number,
  retention: Retention,
  forgotten: Forgotten = {},
  bases: ReadonlySet<string> = new Set(),
): Expiry {
  const own = snapshots.filter((each) => each.cluster === cluster);
  const all = runsOf(own).reverse();
  const runs = all.filter(({ isTrimmed }) => !isTrimmed);
  const kept = keptRuns(runs, latest, retention);
  const needed = new Set(
    kept.flatMap(({ manifest, parts }) => [manifest, ...parts.values().map(({ id }) => id)]),
  );
  const manifests: string[][] = [];
  const lastCopies = lastOfEachGeneration(all, forgotten);
  for (const run of all) {
    const parts = [...run.parts.values()]
      .filter((each) => bases.has(each.id) || lastCopies.get(run)?.includes(each));
    if (kept.includes(run) || parts.length === 0) continue;
    for (const { id } of parts) needed.add(id);
    const tags = trimmedTags(run, parts);
    const stored = own.find((each) =>
      tags.every((tag) => each.tags.includes(tag)) && tagged(each, "has").length === parts.length
    );
    if (stored === undefined) manifests.push(tags);
    else needed.add(stored.id);
  }
  for (const { id, bulk } of own) if (bulk && needed.has(id)) needed.add(bulk);
  // The latest run's interim manifests expire at once, since its last one replaces them.
  const hasEnded = ({ run, part }: Snapshot) =>
    run < latest || (run === latest && part === "manifest");
  const expired = own.filter((each) => hasEnded(each) && !needed.has(each.id))
    .sort((a, b) => Number(b.part === "manifest") - Number(a.part === "manifest"))
    .map(({ id }) => id);
  return { manifests, expired };
}

/** The runs that stay whole. `runs` has the newest first. */
function keptRuns(
  runs: readonly Run[],
  latest: number,
  { hourly, daily, weekly }: Retention,
): Run[] {
  return [
    ...runs.filter(({ number }) => number >= latest),
    // A run that was made by hand, before a risky change, outlasts the next one of that hour.
    ...runs.slice(0, hourly),
    ...bestOfEach(runs, HOUR_MS).slice(0, hourly),
    ...bestOfEach(runs, DAY_MS).slice(0, daily),
    ...bestOfEach(runs, 7 * DAY_MS).slice(0, weekly),
    ...runs.filter(isComplete).slice(0, 1),
    ...runs.filter(({ parts }) => parts.has("state")).slice(0, 1),
  ];
}

/** The tags of the manifest for an expired run, which is partial: only `parts` are kept. */
function trimmedTags(
  { cluster, number, startedAt, torn }: Run,
  parts: readonly Snapshot[],
): string[] {
  const has = parts.map(({ part, id }) => partReference(part, id));
  const fields = { cluster, run: number, part: "manifest", started: startedAt, has };
  const kept = torn.filter((each) => parts.some(({ part }) => part === each.part));
  const missed = ["state", ...kept.map(({ part }) => part)];
  return [TAG, ...tagsOf({ ...fields, missed, torn: kept.map(tornReference), trimmed: 1 })];
}

function isComplete({ missed }: Run): boolean {
  return missed.length === 0;
}

function bestOfEach(newestFirst: readonly Run[], periodMs: number): Run[] {
  const periodOf = ({ startedAt }: Run) => Math.floor((startedAt - MONDAY) / periodMs);
  return [...Map.groupBy(newestFirst, periodOf).values()]
    .map((runs) => runs.find(isComplete) ?? runs[0] as Run);
}

/**
 * The newest snapshot of each of a part's last `KEPT_GENERATIONS` generations, grouped by run. The
 * state and forgotten snapshots are skipped. A volume's generation ends when it is restored,
 * adopted, moved or deleted. If its newest snapshot is torn, its newest whole one stays too.
 */
function lastOfEachGeneration(
  newestFirst: readonly Run[],
  forgotten: Forgotten,
): Map<Run, Snapshot[]> {
  /** For each part and generation, whether a whole snapshot is pinned. */
  const seen = new Map<string, Map<string, boolean>>();
  const pinned = new Map<Run, Snapshot[]>();
  for (const run of newestFirst) {
    for (const [part, snapshot] of run.parts) {
      if (part === "state" || run.number <= (forgotten[part] ?? 0)) continue;
      const generations = seen.get(part) ?? new Map<string, boolean>();
      const generation = `${tagged(snapshot, "volume")} ${tagged(snapshot, "epoch")}`;
      const isWhole = holdsWhole(run, part);
      const isNeeded = generations.has(generation)
        ? isWhole && !generations.get(generation)
        : generations.size < KEPT_GENERATIONS;
      if (!isNeeded) continue;
      seen.set(part, generations.set(generation, isWhole));
      pinned.set(run, [...pinned.get(run) ?? [], snapshot]);
    }
  }
  return pinned;
}
