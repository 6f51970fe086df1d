import { encodeJson, isInteger, isJsonObject } from "../../../base/core/mod.ts";
import type { Blobs } from "./blobs.ts";
import { SNAPSHOT_CHUNK_BYTES } from "./limits.ts";
import {
  malformed,
  type SnapshotChunk,
  SnapshotContents,
  type SnapshotHeader,
  type SnapshotSection,
} from "./snapshot_chunk.ts";
import type { TableKind } from "./replicated_table.ts";
import { newerCluster, type StateTables, type TableRegistry } from "./table_registry.ts";

/** The version of the snapshot format. */
const FORMAT = 1;

/** A snapshot, whose chunks can be iterated once. */
export interface Snapshot extends Iterable<SnapshotChunk> {
  /** The number of items in all chunks. */
  readonly count: number;
}

/**
 * Takes a snapshot. References are collected now, so later commands do not affect it, and chunks
 * are built on demand.
 *
 * @param kept selects the tables to include.
 * @param hasBlobs whether to include the blobs themselves, or only their ids.
 */
export function capture(
  index: number,
  tables: StateTables,
  kept: (kind: TableKind) => boolean = () => true,
  hasBlobs = true,
): Snapshot {
  const { keys, all, used } = tables;
  const header: SnapshotHeader = {
    type: "header",
    format: FORMAT,
    index,
    revision: keys.revision,
    compactedRevision: keys.compactedRevision,
  };
  // An extension table that was ever used gets a chunk even if empty, so that a node without that
  // table stops.
  const sections = all.filter(({ kind }) => kept(kind)).flatMap(({ kind, table }) =>
    table.snapshot().filter(({ count }) => count > 0 || used.has(kind.name))
  );
  sections.push(...tables.blobs.snapshot(hasBlobs));
  const count = sections.reduce((sum, section) => sum + section.count, 0);
  return Object.assign(chunks(header, sections), {
    count,
  });
}

function* chunks(
  header: SnapshotHeader,
  sections: readonly SnapshotSection[],
): Generator<SnapshotChunk> {
  yield header;
  let sum = 0;
  for (const { type, count, items: all } of sections) {
    sum += count;
    let items: unknown[] = [];
    let bytes = 0;
    for (const item of all) {
      if (items.length > 0 && bytes + item.bytes > SNAPSHOT_CHUNK_BYTES) {
        yield { type, items };
        items = [];
        bytes = 0;
      }
      items.push(item.item);
      bytes += item.bytes;
    }
    if (items.length > 0 || count === 0) yield { type, items };
  }
  yield { type: "end", items: sum };
}

/** Builds the tables that a snapshot holds, chunk by chunk. */
export class SnapshotReader {
  /** The tables that the snapshot may have. */
  readonly registry: TableRegistry;
  readonly #tables: StateTables;
  #header: SnapshotHeader | undefined;
  /** The total number of items, according to the last chunk. */
  #end: number | undefined;
  #count = 0;
  /** Items buffered until `finish`, by section. */
  readonly #items = new Map<string, unknown[]>();

  /** Starts with empty tables. */
  constructor(registry: TableRegistry) {
    this.registry = registry;
    this.#tables = registry.make();
  }

  /** The blobs that were read so far. */
  get blobs(): Blobs {
    return this.#tables.blobs;
  }

  /**
   * Reads the next chunk.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if malformed, `NEWER_CLUSTER` for an unknown table.
   */
  take(chunk: unknown): void {
    if (!isJsonObject(chunk) || this.#end !== undefined) {
      throw malformed("a chunk is not an object, or too many");
    }
    if (this.#header === undefined) this.#header = readHeader(chunk);
    else if (chunk["type"] === "end") this.#end = Number(chunk["items"]);
    else this.#takeItems(chunk, this.#header);
  }

  /** Returns the tables, or throws `BAD_MESSAGE` if the snapshot is incomplete. */
  finish(): { index: number; tables: StateTables } {
    const header = this.#header;
    const tables = this.#tables;
    if (header === undefined || this.#end !== this.#count) throw malformed("it is incomplete");
    const contents = new SnapshotContents(header, this.#items);
    for (const { table } of tables.all) table.restore(contents);
    return { index: header.index, tables };
  }

  #takeItems({ type, items }: Record<string, unknown>, header: SnapshotHeader): void {
    if (typeof type !== "string" || !Array.isArray(items)) throw malformed("an unknown chunk");
    this.#count += items.length;
    if (this.#tables.blobs.fill(type, items)) return;
    const owner = this.#tables.all.find(({ kind }) => kind.sections.includes(type));
    if (owner === undefined) throw newerCluster(`a table "${type.slice(0, 64)}"`);
    const { kind, table } = owner;
    if (this.registry.further.includes(kind.name)) this.#tables.use(kind.name);
    if (table.fill !== undefined) return table.fill(type, items, header);
    const gathered = this.#items.get(type) ?? [];
    this.#items.set(type, gathered);
    for (const item of items) gathered.push(item);
  }
}

function readHeader(chunk: Record<string, unknown>): SnapshotHeader {
  const { type, format, index, revision, compactedRevision } = chunk;
  const isHeader = type === "header" && isInteger(index) && isInteger(revision, 1) &&
    isInteger(compactedRevision, 1, revision);
  if (!isHeader) throw malformed("it does not begin with a header");
  if (format !== FORMAT) throw malformed(`its format is ${format}, this version reads ${FORMAT}`);
  return { type: "header", format: FORMAT, index, revision, compactedRevision };
}

/** A non-cryptographic hash of the chunks: two lanes of FNV-1a. */
export function digestOf(all: Iterable<SnapshotChunk>): string {
  let first = 0x811c9dc5;
  let second = 0x9e3779b9;
  for (const chunk of all) {
    const text = encodeJson(chunk);
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i);
      first = Math.imul(first ^ unit, 0x01000193);
      second = Math.imul(second ^ unit, 0x85ebca6b);
      second ^= second >>> 15;
    }
  }
  return [first, second].map((lane) => (lane >>> 0).toString(16).padStart(8, "0")).join("");
}
