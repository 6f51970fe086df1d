import { type ErrorData, isInteger, tally } from "../../../base/core/mod.ts";
import { WATCH_EVENTS, WATCHES } from "./limits.ts";
import { bad, checkKey, CommandError } from "./checks.ts";
import type { Deletion } from "./key_history.ts";
import type { KeyEvent, Selector } from "./key_value.ts";
import type { History } from "./key_space.ts";

/** The part of the state that watches read. */
export interface WatchSource {
  /** The revision of the state. */
  readonly revision: number;
  /** The lowest revision whose changes are known. */
  readonly compactedRevision: number;
  /** See {@linkcode KeySpace.history}. */
  history(selector: Selector, fromRevision: number, limit: number, skip: number): History;
}

/** Where a watch begins, and which keys it is for. */
export type WatchStart = Selector & {
  /** The first revision to report, which may be in the future. Default: the next one. */
  fromRevision?: number;
  /** How many events of `fromRevision` to skip: see `WatchNews`. Default: 0. */
  skip?: number;
};

/** The result of adding a watch. */
export type WatchAdded =
  | {
    ok: true;
    /** The first revision that it reports. */
    nextRevision: number;
    /** Whether there are changes already: `take` them. */
    isReady: boolean;
  }
  | { ok: false; error: ErrorData };

/** The events taken from a watch, or its error. */
export type WatchNews =
  | {
    ok: true;
    /** The events, in order. A revision is split only if it is too large. */
    events: KeyEvent[];
    /** The revision to resume from, on any node. */
    nextRevision: number;
    /** Events of `nextRevision` already delivered; 0 unless that revision is split. */
    skip: number;
    /** Whether there is more: take again when the reader has room. */
    isReady: boolean;
  }
  /** The watch has ended. `COMPACTED` (it was too slow) has the `revision` to resume from. */
  | { ok: false; error: ErrorData };

/** A cursor into the history. It buffers nothing, so a slow reader costs no memory. */
interface Watch {
  readonly id: string;
  readonly selector: Selector;
  /** All earlier changes were delivered. While not ready, no later one matches either. */
  nextRevision: number;
  /** Events of `nextRevision` already delivered, even if this replica lags and has none. */
  skip: number;
  /** Whether there may be changes from `nextRevision` on. */
  isReady: boolean;
}

/** The watches of one node. They read the history of its state. */
export class Watches {
  #source: WatchSource;
  /** The last revision passed to `feed`. The state itself may be ahead. */
  #fedRevision: number;
  readonly #watches = new Map<string, Watch>();
  readonly #byKey = new Map<string, Set<Watch>>();
  readonly #byPrefix = new Map<string, Set<Watch>>();
  /** The number of watched prefixes by length: a changed key is looked up once per length. */
  readonly #prefixLengths = new Map<number, number>();

  /** Starts without watches. */
  constructor(source: WatchSource) {
    this.#source = source;
    this.#fedRevision = source.revision;
  }

  /** The number of watches. */
  get size(): number {
    return this.#watches.size;
  }

  /** Adds a watch. `id` must be unique on this node. */
  add(id: string, request: WatchStart): WatchAdded {
    const failure = this.#check(id, request);
    if (failure !== undefined) return { ok: false, error: failure.error };
    const next = this.#source.revision + 1;
    const nextRevision = request.fromRevision ?? next;
    const selector = request.key === undefined ? { prefix: request.prefix } : { key: request.key };
    const { skip = 0 } = request;
    const watch: Watch = { id, selector, nextRevision, skip, isReady: nextRevision < next };
    this.#watches.set(id, watch);
    this.#index(watch);
    return { ok: true, nextRevision, isReady: watch.isReady };
  }

  /** Removes a watch, and returns whether it existed. */
  remove(id: string): boolean {
    const watch = this.#watches.get(id);
    if (watch === undefined) return false;
    this.#watches.delete(id);
    this.#unindex(watch);
    return true;
  }

  /** Takes the changes of one applied command. Returns the watches that became ready. */
  feed(events: readonly KeyEvent[], bulkDeletes: readonly Deletion[] = []): string[] {
    const ready: string[] = [];
    for (const deletion of bulkDeletes) this.#feedBulk(deletion, ready);
    const [first] = events;
    if (first === undefined) return ready;
    const { revision } = first;
    this.#fedRevision = Math.max(this.#fedRevision, revision);
    if (this.#watches.size === 0) return ready;
    // A lease's end may delete thousands of keys, whose common prefix few watches share.
    const shared = sharedStart(events);
    const thoseFor = (watched: ReadonlyMap<string, unknown>) =>
      mayConcern(watched, shared, events.length) ? events : [];
    for (const { key } of thoseFor(this.#byKey)) wake(this.#byKey.get(key), revision, ready);
    const longer = thoseFor(this.#byPrefix);
    for (const length of this.#prefixLengths.keys()) {
      for (const { key } of length <= shared.length ? [first] : longer) {
        if (length > key.length) continue;
        wake(this.#byPrefix.get(key.slice(0, length)), revision, ready);
      }
    }
    return ready;
  }

  /**
   * Takes up to `limit` events, unless one revision has more, and never over `WATCH_BYTES`. Returns
   * `undefined` if there is no such watch.
   */
  take(id: string, limit: number = WATCH_EVENTS): WatchNews | undefined {
    const watch = this.#watches.get(id);
    if (watch === undefined) return undefined;
    const { revision, compactedRevision } = this.#source;
    if (!watch.isReady) {
      moveTo(watch, this.#fedRevision + 1);
      const { nextRevision, skip } = watch;
      return { ok: true, events: [], nextRevision, skip, isReady: false };
    }
    if (watch.nextRevision < compactedRevision) {
      this.remove(id);
      return { ok: false, error: compacted(watch.nextRevision, compactedRevision).error };
    }
    const { selector, nextRevision, skip } = watch;
    const history = this.#source.history(selector, nextRevision, Math.max(1, limit), skip);
    watch.nextRevision = history.nextRevision;
    watch.skip = history.skip;
    watch.isReady = history.nextRevision <= revision;
    return { ok: true, ...history, isReady: watch.isReady };
  }

  /**
   * Switches to a state loaded from a snapshot, or to the same one after an advance, which ends
   * older watches with `COMPACTED`. Returns the watches that became ready.
   */
  rebase(source: WatchSource): string[] {
    const next = this.#fedRevision + 1;
    this.#source = source;
    this.#fedRevision = Math.max(this.#fedRevision, source.revision);
    const ready: string[] = [];
    for (const watch of this.#watches.values()) {
      if (watch.isReady) continue;
      moveTo(watch, next);
      if (watch.nextRevision > source.revision) continue;
      watch.isReady = true;
      ready.push(watch.id);
    }
    return ready;
  }

  #feedBulk(deletion: Deletion, ready: string[]): void {
    const { revision } = deletion;
    this.#fedRevision = Math.max(this.#fedRevision, revision);
    for (const [key, watches] of this.#byKey) {
      if (deletion.concerns({ key })) wake(watches, revision, ready);
    }
    for (const [prefix, watches] of this.#byPrefix) {
      if (deletion.concerns({ prefix })) wake(watches, revision, ready);
    }
  }

  #check(id: string, { key, prefix, fromRevision, skip }: WatchStart): CommandError | undefined {
    if (this.#watches.has(id)) return bad(`Watch "${id}" exists`);
    if (this.#watches.size >= WATCHES) {
      return new CommandError("TOO_MANY", `There are already ${WATCHES} watches`);
    }
    if ((key === undefined) === (prefix === undefined)) {
      return bad("A watch needs a key or a prefix");
    }
    const failure = key === undefined ? checkKey(prefix, true) : checkKey(key);
    if (failure === undefined && skip !== undefined && !isInteger(skip)) {
      return bad("The skip count must be an integer");
    }
    if (failure !== undefined || fromRevision === undefined) return failure;
    if (!isInteger(fromRevision, 1)) return bad("A revision must be an integer from 1");
    const { compactedRevision } = this.#source;
    return fromRevision < compactedRevision
      ? compacted(fromRevision, compactedRevision)
      : undefined;
  }

  #index(watch: Watch): void {
    const { key, prefix } = watch.selector;
    if (key !== undefined) addTo(this.#byKey, key, watch);
    else if (addTo(this.#byPrefix, prefix, watch)) tally(this.#prefixLengths, prefix.length, 1);
  }

  #unindex(watch: Watch): void {
    const { key, prefix } = watch.selector;
    if (key !== undefined) removeFrom(this.#byKey, key, watch);
    else if (removeFrom(this.#byPrefix, prefix, watch)) {
      tally(this.#prefixLengths, prefix.length, -1);
    }
  }
}

/** The longest common prefix of the events' keys. */
function sharedStart(events: readonly KeyEvent[]): string {
  let shared = events[0]?.key ?? "";
  for (const { key } of events) {
    while (!key.startsWith(shared)) shared = shared.slice(0, -1);
  }
  return shared;
}

/**
 * Whether a watched key or prefix may start with `shared`. Scans the watches only if that is
 * cheaper than looking up each change.
 */
function mayConcern(
  watched: ReadonlyMap<string, unknown>,
  shared: string,
  changes: number,
): boolean {
  if (changes <= watched.size) return true;
  for (const name of watched.keys()) if (name.startsWith(shared)) return true;
  return false;
}

function wake(watches: Set<Watch> | undefined, revision: number, ready: string[]): void {
  if (watches === undefined) return;
  for (const watch of watches) {
    if (watch.isReady || revision < watch.nextRevision) continue;
    watch.isReady = true;
    moveTo(watch, revision);
    ready.push(watch.id);
  }
}

/** Notes that no change before a revision concerns the watch. */
function moveTo(watch: Watch, revision: number): void {
  if (revision <= watch.nextRevision) return;
  watch.nextRevision = revision;
  watch.skip = 0;
}

/** Adds a watch to the set of that name. Returns whether the set is new. */
function addTo(sets: Map<string, Set<Watch>>, name: string, watch: Watch): boolean {
  const set = sets.get(name);
  if (set === undefined) sets.set(name, new Set([watch]));
  else set.add(watch);
  return set === undefined;
}

/** Removes a watch from the set of that name. Returns whether the set was its last and is gone. */
function removeFrom(sets: Map<string, Set<Watch>>, name: string, watch: Watch): boolean {
  const set = sets.get(name);
  set?.delete(watch);
  return set?.size === 0 && sets.delete(name);
}

/** The error for a compacted revision. */
export function compacted(revision: number, lowest: number): CommandError {
  return new CommandError(
    "COMPACTED",
    `Revision ${revision} was compacted: read the keys and resume from ${lowest}`,
    { revision: lowest },
  );
}
