import { invariant, LIST_ENTRIES } from "../../../base/core/mod.ts";
import { LIST_BYTES, SWEEP_KEYS, WATCH_BYTES } from "./limits.ts";
import type { ListResult } from "./command_result.ts";
import {
  entryOf,
  isPut,
  type KeyEvent,
  type PutVersion,
  type Selector,
  type Version,
} from "./key_value.ts";
import { CommandError } from "./checks.ts";
import { ChangeLog, countOf, type LoggedChange } from "./change_log.ts";
import { Deletion, type KeyChange, putAt, StoredPut, versionsAfter } from "./key_history.ts";
import type { LeaseTable } from "./lease_table.ts";
import { compareKeys, OrderedKeys } from "./ordered_keys.ts";

/** Selects a page of a list. */
export interface Page {
  /** Starts after this key. Default: at the first key. */
  after?: string;
  /** The page size. Default and maximum: `LIST_ENTRIES`. */
  limit?: number;
}

/** A page of key changes. */
export interface History {
  /** The changes, in order. Only a revision larger than `WATCH_BYTES` is split across pages. */
  events: KeyEvent[];
  /** The revision to resume from. */
  nextRevision: number;
  /** Events of `nextRevision` already returned; 0 unless that revision is split. */
  skip: number;
}

/** Versions for a snapshot. They can be iterated once, unaffected by later changes. */
export interface CapturedVersions {
  /** The number of versions. */
  readonly count: number;
  /** The versions, in order. */
  readonly versions: Iterable<Version>;
}

/**
 * All keys, at all revisions since the latest compaction.
 *
 * A compaction takes effect at once for reads, sizes and snapshots, which replicas must agree on.
 * Deleted keys are freed afterwards, by `sweep`.
 */
export class KeySpace {
  /** Whether large values are kept, and so read, as `EncodedJson`. */
  isEncoding = true;
  /** The latest put of each key. Deleted keys stay here until they are swept. */
  readonly #latest = new OrderedKeys<StoredPut>();
  /** All versions since the compaction, in order of their revisions. */
  readonly #log = new ChangeLog();
  /** The deleted keys that compactions have left to be swept. */
  readonly #unswept: Iterator<string>[] = [];
  /** The number of versions from before the compaction that can still be read. */
  #baseCount = 0;
  #revision = 1;
  /** The lowest revision that can be read. `1 <= #compacted <= #revision`. */
  #compacted = 1;
  #bytes = 0;
  #liveKeys = 0;

  /** The revision of the last change. */
  get revision(): number {
    return this.#revision;
  }

  /** The lowest revision that can be read or watched from. */
  get compactedRevision(): number {
    return this.#compacted;
  }

  /** The size of all versions, counted against `STATE_BYTES`. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The part of `bytes` taken by changes since the compaction. */
  get historyBytes(): number {
    return this.#log.bytes;
  }

  /** Keys that exist now. */
  get liveKeys(): number {
    return this.#liveKeys;
  }

  /** Why a revision cannot be read; `undefined` when it can. */
  checkRevision(revision: number): CommandError | undefined {
    if (revision < this.#compacted) {
      return new CommandError(
        "COMPACTED",
        `Revision ${revision} was compacted: the oldest available is ${this.#compacted}`,
        { revision: this.#compacted },
      );
    }
    if (revision <= this.#revision) return undefined;
    return new CommandError(
      "FUTURE_REVISION",
      `Revision ${revision} is in the future: this replica is at ${this.#revision}`,
      { revision: this.#revision },
    );
  }

  /** A key's version at a readable revision. */
  read(key: string, revision: number = this.#revision): PutVersion | undefined {
    return putAt(this.#latest.get(key), revision);
  }

  /** The versions under a prefix at a readable revision, in key order. */
  *scan(prefix: string, revision: number = this.#revision, after?: string): Generator<PutVersion> {
    const isAfter = after !== undefined && compareKeys(after, prefix) >= 0;
    let skipped = 0;
    for (const latest of this.#latest.from(isAfter ? after : prefix, isAfter)) {
      const put = putAt(latest, revision);
      // Comparing keys is the main cost of skipping many deleted ones.
      if (put === undefined && ++skipped % 64 !== 0) continue;
      if (!latest.key.startsWith(prefix)) return;
      if (put !== undefined) yield put;
    }
  }

  /** Visits the keys with a prefix that exist now, in order. Much faster than `scan`. */
  forEach(prefix: string, visit: (put: StoredPut) => void): void {
    for (const run of this.#latest.runsWith(prefix)) {
      for (const put of run) if (put.deletedAt === undefined) visit(put);
    }
  }

  /**
   * Commits changes, which must all carry the next revision.
   *
   * @param leases notified when a key's lease changes.
   */
  commit(batch: readonly KeyChange[], leases?: LeaseTable): void {
    const revision = this.#revision + 1;
    for (const change of batch) {
      this.#log.push(this.#apply(change, leases));
      invariant(this.#log.lastRevision === revision, "a batch is written at the next revision");
    }
    this.#revision = revision;
  }

  /**
   * The changes of the selected keys from a revision on, up to `limit` events and `WATCH_BYTES`. A
   * revision is split only if it alone exceeds `WATCH_BYTES`.
   *
   * @param skip how many events of `fromRevision` to leave out.
   */
  history(selector: Selector, fromRevision: number, limit: number, skip = 0): History {
    const events: KeyEvent[] = [];
    let bytes = 0;
    /** Where the current revision starts in `events`. */
    let begun = 0;
    for (const version of this.#changes(selector, fromRevision, skip)) {
      const { event } = version;
      const isNew = event.revision !== events.at(-1)?.revision;
      const isFull = events.length > 0 && bytes + version.bytes > WATCH_BYTES;
      if (isFull && !isNew && begun === 0) {
        const given = events.length + (event.revision === fromRevision ? skip : 0);
        return { events, nextRevision: event.revision, skip: given };
      }
      if (isFull || (isNew && events.length >= limit)) {
        if (!isNew) events.length = begun;
        return { events, nextRevision: event.revision, skip: 0 };
      }
      if (isNew) begun = events.length;
      events.push(event);
      bytes += version.bytes;
    }
    return { events, nextRevision: Math.max(fromRevision, this.#revision + 1), skip: 0 };
  }

  /** Discards the versions that only reads below `revision` could see. */
  compact(revision: number): void {
    invariant(revision > this.#compacted && revision <= this.#revision, "compaction goes forward");
    const deletions: Deletion[] = [];
    for (const change of this.#log.compact(revision)) {
      const isDeletion = change instanceof Deletion;
      // The changes at the previous compaction's revision have released their predecessors.
      if (change.revision > this.#compacted) {
        this.#bytes -= change.supersededBytes;
        if (change.supersededBytes > 0) this.#baseCount -= countOf(change);
        if (isDeletion) deletions.push(change);
        else change.previous = undefined;
      }
      if (change.revision === revision) continue;
      if (isDeletion) this.#bytes -= change.bytes;
      else this.#baseCount++;
    }
    this.#compacted = revision;
    this.#unswept.push(deletions.values().flatMap(({ keys }) => keys));
    this.sweep();
  }

  /** Whether `sweep` has work left. */
  get needsSweep(): boolean {
    return this.#unswept.length > 0;
  }

  /** Frees up to `SWEEP_KEYS` keys whose deletion was compacted. Nothing observable changes. */
  sweep(): void {
    for (let count = 0; count < SWEEP_KEYS && this.#unswept[0] !== undefined; count++) {
      const { done, value: key } = this.#unswept[0].next();
      if (done) this.#unswept.shift();
      else if (this.#latest.get(key)?.isDeletedAt(this.#compacted)) this.#latest.delete(key);
    }
  }

  /** Jumps the revision ahead and discards all earlier history. */
  advance(revisions: number): void {
    this.#revision += revisions;
    this.compact(this.#revision);
  }

  /** The lowest revision whose compaction leaves at most `historyBytes` of history. */
  revisionLeaving(historyBytes: number): number {
    return this.#log.revisionLeaving(historyBytes) ?? this.#revision;
  }

  /** The versions for a snapshot: those before the compaction in key order, then the history. */
  capture(): { base: CapturedVersions; history: CapturedVersions } {
    const compacted = this.#compacted;
    const runs = Array.from(
      this.#latest.runsWith(""),
      (run) => run.map((latest) => putAt(latest, compacted)),
    );
    return {
      base: { count: this.#baseCount, versions: baseOf(runs, compacted) },
      history: { count: this.#log.count, versions: this.#log.capture() },
    };
  }

  /** Loads what `capture` returned, in one or more calls. Do not read before the last. */
  fill(
    revision: number,
    compacted: number,
    base: Iterable<Version>,
    history: Iterable<Version>,
  ): void {
    for (const version of base) {
      this.#apply(version);
      this.#baseCount++;
    }
    for (const version of history) this.#log.push(this.#apply(version));
    this.#revision = revision;
    this.#compacted = compacted;
  }

  /** The revision of the last change since the compaction; `undefined` when there is none. */
  get lastChange(): number | undefined {
    return this.#log.lastRevision;
  }

  #apply(change: KeyChange, leases?: LeaseTable): LoggedChange {
    this.#bytes += change.bytes;
    if (change instanceof Deletion) return this.#delete(change, leases);
    if (isPut(change)) return this.#put(new StoredPut(change, this.isEncoding), leases);
    const { key, revision } = change.event;
    return this.#delete(new Deletion(revision, [key], change.bytes), leases);
  }

  #put(put: StoredPut, leases?: LeaseTable): StoredPut {
    put.previous = this.#latest.set(put);
    const overwritten = put.previous?.deletedAt === undefined ? put.previous : undefined;
    leases?.move(put.key, overwritten?.lease, put.lease);
    if (overwritten === undefined) this.#liveKeys++;
    return put;
  }

  #delete(deletion: Deletion, leases?: LeaseTable): Deletion {
    for (const key of deletion.keys) {
      const put = this.#latest.get(key);
      // A snapshot lacks the puts that were deleted at its compacted revision.
      if (put === undefined || put.deletedAt !== undefined) continue;
      put.deletedAt = deletion.revision;
      deletion.supersededBytes += put.bytes;
      leases?.move(key, put.lease, undefined);
      this.#liveKeys--;
    }
    return deletion;
  }

  #changes({ key, prefix }: Selector, fromRevision: number, skip: number): Iterable<Version> {
    if (key === undefined) return this.#log.since(fromRevision, prefix, skip);
    // One revision changes a key at most once.
    return this.#changesOf(key, fromRevision + Number(skip > 0));
  }

  *#changesOf(key: string, fromRevision: number): Generator<Version> {
    // A key that was deleted at the compacted revision may be swept, so only the log has that.
    if (fromRevision <= this.#compacted) yield* this.#log.at(this.#compacted, key);
    yield* versionsAfter(this.#latest.get(key), Math.max(fromRevision - 1, this.#compacted));
  }
}

function* baseOf(runs: (StoredPut | undefined)[][], compacted: number): Generator<Version> {
  for (const run of runs) {
    for (const put of run) if (put !== undefined && put.revision < compacted) yield put;
  }
}

/** Builds one page from versions in key order, and returns it with its size. */
export function pageOf(
  puts: Iterable<PutVersion>,
  limit: number = LIST_ENTRIES,
): { page: ListResult; bytes: number } {
  const entries = [];
  let bytes = 0;
  for (const put of puts) {
    const isFull = entries.length > 0 && bytes + put.bytes > LIST_BYTES;
    if (isFull || entries.length >= Math.min(limit, LIST_ENTRIES)) {
      return { page: { type: "list", entries, more: true }, bytes };
    }
    bytes += put.bytes;
    entries.push(entryOf(put.event));
  }
  return { page: { type: "list", entries, more: false }, bytes };
}
