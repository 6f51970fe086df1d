import { invariant, LIST_ENTRIES } from "../../core/mod.ts";
import { LIST_BYTES, SWEEP_KEYS, WATCH_BYTES } from "./limits.ts";
import type { ListResult } from "./command_result.ts";
import {
  entryOf,
  type KeyEvent,
  type PutVersion,
  type Selector,
  type Version,
} from "./key_value.ts";
import { CommandError } from "./checks.ts";
import { ChangeLog, type LoggedChange } from "./change_log.ts";
import { BulkDelete, type KeyChange, KeyHistory, putAt } from "./key_history.ts";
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
 * Its memory is freed afterwards, by `sweep`.
 */
export class KeySpace {
  /** All keys that have versions. Deleted keys stay here until they are swept. */
  readonly #histories = new Map<string, KeyHistory>();
  /** The same keys in order. */
  readonly #order = new OrderedKeys<KeyHistory>();
  /** All versions since the compaction, in order of their revisions. */
  readonly #log = new ChangeLog();
  /** The keys that compactions have left to be swept. */
  readonly #unswept: Iterator<KeyHistory | undefined>[] = [];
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
    return this.#histories.get(key)?.at(revision);
  }

  /** The versions under a prefix at a readable revision, in key order. */
  *scan(prefix: string, revision: number = this.#revision, after?: string): Generator<PutVersion> {
    const isAfter = after !== undefined && compareKeys(after, prefix) >= 0;
    let skipped = 0;
    for (const history of this.#order.from(isAfter ? after : prefix, isAfter)) {
      const put = history.at(revision);
      // Comparing keys is the main cost of skipping many deleted ones.
      if (put === undefined && ++skipped % 64 !== 0) continue;
      if (!history.key.startsWith(prefix)) return;
      if (put !== undefined) yield put;
    }
  }

  /** The keys with a prefix that exist now, in order. Much faster than `scan`. */
  select(prefix: string): KeyHistory[] {
    const selected: KeyHistory[] = [];
    for (const run of this.#order.runsWith(prefix)) {
      for (const history of run) if (history.liveBytes > 0) selected.push(history);
    }
    return selected;
  }

  /**
   * Commits changes, which must all carry the next revision.
   *
   * @param leases notified when a key's lease changes.
   */
  commit(batch: readonly KeyChange[], leases?: LeaseTable): void {
    const revision = this.#revision + 1;
    for (const change of batch) {
      const supersededBytes = change instanceof BulkDelete
        ? this.#deleteAll(change, leases)
        : this.#append(change, leases);
      this.#log.push(change, supersededBytes);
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
    const changes = this.#log.compact(revision);
    for (const change of changes) {
      if (change.revision > this.#compacted && change.supersededBytes > 0) {
        this.#bytes -= change.supersededBytes;
        this.#baseCount -= change.count;
      }
      if (change.revision === revision) continue;
      if (change.isPut) this.#baseCount++;
      else this.#bytes -= change.bytes;
    }
    this.#compacted = revision;
    this.#unswept.push(this.#keysOf(changes));
    this.sweep();
  }

  /** Whether `sweep` has work left. */
  get needsSweep(): boolean {
    return this.#unswept.length > 0;
  }

  /** Frees the compacted versions of up to `SWEEP_KEYS` keys. Nothing observable changes. */
  sweep(): void {
    const gone: KeyHistory[] = [];
    for (let count = 0; count < SWEEP_KEYS && this.#unswept[0] !== undefined; count++) {
      const { done, value: history } = this.#unswept[0].next();
      if (done) this.#unswept.shift();
      else if (history?.trim(this.#compacted) && this.#histories.get(history.key) === history) {
        this.#histories.delete(history.key);
        gone.push(history);
      }
    }
    this.#order.removeAll(gone);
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
      this.#order.runsWith(""),
      (run) => run.map((history) => history.isBulkDeletedAt(compacted) ? NONE : history.versions),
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
      this.#append(version);
      this.#baseCount++;
    }
    for (const version of history) this.#log.push(version, this.#append(version));
    this.#revision = revision;
    this.#compacted = compacted;
  }

  /** The revision of the last change since the compaction; `undefined` when there is none. */
  get lastChange(): number | undefined {
    return this.#log.lastRevision;
  }

  /** Adds a version of a key. Returns the size of the put that it supersedes. */
  #append(version: Version, leases?: LeaseTable): number {
    const { key } = version.event;
    let history = this.#histories.get(key);
    if (history === undefined) {
      this.#histories.set(key, history = new KeyHistory(key));
      this.#order.add(history);
    }
    const { liveBytes, lease } = history;
    history.append(version);
    leases?.move(key, lease, history.lease);
    this.#bytes += version.bytes;
    this.#liveKeys += Number(history.liveBytes > 0) - Number(liveBytes > 0);
    return liveBytes;
  }

  /** Returns the size of the puts that the deletion supersedes. */
  #deleteAll(deletion: BulkDelete, leases?: LeaseTable): number {
    let supersededBytes = 0;
    for (const history of deletion.keys) {
      supersededBytes += history.liveBytes;
      leases?.move(history.key, history.lease, undefined);
      history.deletedBy = deletion;
      history.liveBytes = 0;
      history.lease = undefined;
    }
    this.#bytes += deletion.bytes;
    this.#liveKeys -= deletion.keys.length;
    return supersededBytes;
  }

  #changes({ key, prefix }: Selector, fromRevision: number, skip: number): Iterable<Version> {
    if (key === undefined) return this.#log.since(fromRevision, prefix, skip);
    // One revision changes a key at most once.
    return this.#histories.get(key)?.since(fromRevision + Number(skip > 0)) ?? NONE;
  }

  *#keysOf(changes: readonly LoggedChange[]): Generator<KeyHistory | undefined> {
    for (const { change } of changes) {
      if (change instanceof BulkDelete) yield* change.keys;
      else yield this.#histories.get(change.event.key);
    }
  }
}

const NONE: readonly Version[] = [];

function* baseOf(runs: readonly (readonly Version[])[][], compacted: number): Generator<Version> {
  for (const run of runs) {
    for (const versions of run) {
      const put = putAt(versions, compacted);
      if (put !== undefined && put.event.revision < compacted) yield put;
    }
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
