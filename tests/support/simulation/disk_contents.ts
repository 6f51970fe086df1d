import {
  blobString,
  type Json,
  type Random,
  randomBelow,
  type StoredBlob,
  type StoredLog,
  type StoredSnapshot,
  textChecksum,
} from "../../../lib/base/core/mod.ts";

/** One disk write, serialized so that it shares no objects with a process. */
export type DiskRecord =
  | { type: "identity"; identity: string }
  | {
    type: "log";
    vote: { term: number; votedFor: string | null } | undefined;
    snapshot: string | undefined;
    truncateFrom: number | undefined;
    entries: [index: number, text: string][];
  }
  | { type: "state"; index: number; first: number; chunks: string[] }
  | { type: "blobs"; put: readonly StoredBlob[]; deleted: readonly number[] }
  | { type: "adopt"; index: number; snapshot: string; through: number };

/** Encodes a record, with a checksum in front. */
export function recordText(record: DiskRecord): string {
  const text = JSON.stringify(record);
  return `${textChecksum(text)} ${text}`;
}

/** Corrupts a record as an interrupted write would. */
export function tornRecord(text: string, random: Random): string {
  const cut = randomBelow(random, text.length);
  // Blocks reach a disk in any order: the end may be written while the middle is not.
  return random.next() < 0.5 ? text.slice(0, cut) : text.slice(0, cut) + "\0" + text.slice(cut + 1);
}

/** Decodes a record; `undefined` if its checksum does not match. */
export function wholeRecord(text: string): DiskRecord | undefined {
  const body = text.slice(text.indexOf(" ") + 1);
  return text === `${textChecksum(body)} ${body}` && body !== "" ? JSON.parse(body) : undefined;
}

/** What a disk holds. */
export class DiskContents {
  /** The node's identity, as JSON. */
  identity: string | undefined;
  /** The blobs, by id. */
  blobs: Map<number, string> = new Map();
  #vote: { term: number; votedFor: string | null } | undefined;
  #snapshot: string | undefined;
  /** By index, in order. */
  #entries = new Map<number, string>();
  /** Saved states by index, chunk by chunk. */
  #states = new Map<number, string[]>();

  /** An independent copy. */
  copy(): DiskContents {
    const copy = new DiskContents();
    copy.identity = this.identity;
    copy.blobs = new Map(this.blobs);
    copy.#vote = this.#vote;
    copy.#snapshot = this.#snapshot;
    copy.#entries = new Map(this.#entries);
    copy.#states = new Map(this.#states);
    return copy;
  }

  /**
   * Drops the last `count` entries (at least one), and returns whether that is detectable. It is
   * not if no entry remains and the snapshot covers all that were dropped.
   */
  lose(count: number): boolean {
    const lost = [...this.#entries.keys()].slice(-count);
    for (const index of lost) this.#entries.delete(index);
    const isCutShort = this.#entries.size > 0;
    return isCutShort || lost.some((index) => !this.holds(index, undefined));
  }

  /** The Raft log; `undefined` if nothing was ever stored. */
  log(): StoredLog | undefined {
    if (this.#vote === undefined && this.#snapshot === undefined && this.#entries.size === 0) {
      return undefined;
    }
    return {
      ...this.#vote ?? { term: 0, votedFor: null },
      ...(this.#snapshot === undefined ? {} : { snapshot: JSON.parse(this.#snapshot) }),
      entries: [...this.#entries.values()].map((entry) => JSON.parse(entry)),
    };
  }

  /** Whether an entry is stored or covered by the snapshot. Without `term`, any term matches. */
  holds(index: number, term: number | undefined): boolean {
    const entry = this.#entries.get(index);
    if (entry !== undefined) {
      // Fast path for the field order that nodes write.
      return term === undefined || entry.startsWith(`{"index":${index},"term":${term},`) ||
        JSON.parse(entry).term === term;
    }
    return this.#snapshot !== undefined && JSON.parse(this.#snapshot).index >= index;
  }

  /** Whether a state of that index is saved. */
  hasState(index: number): boolean {
    return this.#states.has(index);
  }

  /** The latest snapshot that has a state. */
  latestSnapshot(): StoredSnapshot | undefined {
    const meta: Json & { index: number } | undefined = this.#snapshot === undefined
      ? undefined
      : JSON.parse(this.#snapshot);
    const chunks = meta === undefined ? undefined : this.#states.get(meta.index);
    if (meta === undefined || chunks === undefined) return undefined;
    return { meta, chunks: chunks.map((chunk) => JSON.parse(chunk)) };
  }

  /** Applies a durable record. */
  apply(record: DiskRecord): void {
    switch (record.type) {
      case "identity":
        this.identity = record.identity;
        return;
      case "log": {
        const { vote, snapshot, truncateFrom, entries } = record;
        this.#vote = vote ?? this.#vote;
        this.#snapshot = snapshot ?? this.#snapshot;
        if (truncateFrom !== undefined) drop(this.#entries, (index) => index >= truncateFrom);
        for (const [index, text] of entries) this.#entries.set(index, text);
        return;
      }
      case "state": {
        const { index, first, chunks } = record;
        if (first === 0) this.dropUnadopted();
        // Build a new array, since a copy may share the old one.
        this.#states.set(index, [...(this.#states.get(index) ?? []).slice(0, first), ...chunks]);
        return;
      }
      case "blobs":
        for (const [id, text] of record.put) this.blobs.set(id, blobString(text));
        for (const id of record.deleted) this.blobs.delete(id);
        return;
      case "adopt":
        this.#snapshot = record.snapshot;
        drop(this.#entries, (index) => index <= record.through);
        this.dropUnadopted();
    }
  }

  /** Removes every state but the latest snapshot's, and returns whether there were any. */
  dropUnadopted(): boolean {
    const { size } = this.#states;
    const latest = this.#snapshot === undefined ? undefined : JSON.parse(this.#snapshot).index;
    drop(this.#states, (index) => index !== latest);
    return this.#states.size < size;
  }
}

function drop<T>(map: Map<number, T>, isDropped: (index: number) => boolean): void {
  for (const index of [...map.keys()]) if (isDropped(index)) map.delete(index);
}
