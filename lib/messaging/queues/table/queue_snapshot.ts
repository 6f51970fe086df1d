import { isJsonObject } from "../../../base/core/mod.ts";
import {
  jsonBytes,
  malformed,
  type SnapshotItem,
  type SnapshotSection,
} from "../../../cluster/state/store/mod.ts";
import { type Catalog, type CatalogRecord, type ScheduleRecord, StoredQueue } from "./catalog.ts";
import type { ConsumerRecord, Hold } from "./deliveries.ts";
import type { QueueRecord } from "./queue_state.ts";
import type { RateWindow } from "./rate_window.ts";
import type { SortedRows } from "./sorted_rows.ts";

/** Nesting levels of an item: a body's, and those around it. */
const ITEM_DEPTH = 40;

/** An item of the snapshot. Consumers, holds and rows belong to the queue that precedes them. */
type Item =
  | { kind: "catalog"; record: CatalogRecord; lastExpiry: number }
  | { kind: "schedule"; record: ScheduleRecord }
  | {
    kind: "queue";
    record: QueueRecord;
    isDeleted: boolean;
    bytes: number;
    resultBytes: number;
    historyBytes?: number;
    lastExpiry: number;
    starts: RateWindow["buckets"];
  }
  | { kind: "consumer"; record: ConsumerRecord }
  | { kind: "hold"; record: Hold }
  | { kind: "rows"; index: number; data: number[] };

/** Snapshots store positions in these arrays, so new rows go last. Empty ones write nothing. */
function rowsOf(catalog: Catalog, queue: StoredQueue | undefined): readonly SortedRows[] {
  return queue === undefined
    ? [
      catalog.requests.rows,
      ...catalog.journal.rows,
      ...catalog.family.rows,
      catalog.journal.appended,
    ]
    : [queue.ids.rows, ...queue.jobs.rows, queue.freedIds.rows];
}

/** Captures a catalog. Its rows are encoded later, as the snapshot is read. */
export function captureCatalog(type: string, catalog: Catalog): SnapshotSection {
  const parts: Iterable<Item>[] = [];
  let count = 0;
  const add = (item: Item): void => {
    parts.push([item]);
    count++;
  };
  const addRows = (queue?: StoredQueue): void => {
    for (const [index, rows] of rowsOf(catalog, queue).entries()) {
      const captured = rows.capture();
      parts.push(rowItems(index, captured.items));
      count += captured.count;
    }
  };
  // An unused table writes nothing.
  if (catalog.record.epochs.length === 0) return { type, count, items: [] };
  add({ kind: "catalog", record: { ...catalog.record }, lastExpiry: catalog.requests.lastExpiry });
  addRows();
  for (const record of catalog.schedules.values()) add({ kind: "schedule", record });
  for (const queue of [...catalog.queues.values(), ...catalog.deleted]) {
    const { record, jobs: { bytes, resultBytes, historyBytes }, ids: { lastExpiry }, deliveries } =
      queue;
    add({
      kind: "queue",
      record: { ...record, totals: { ...record.totals } },
      isDeleted: catalog.queues.get(record.name) !== queue,
      bytes,
      resultBytes,
      ...historyBytes > 0 && { historyBytes },
      lastExpiry,
      starts: deliveries.starts.buckets,
    });
    for (const { holds, ...consumer } of deliveries.consumers.values()) {
      add({ kind: "consumer", record: consumer });
      for (const hold of holds.values()) add({ kind: "hold", record: { ...hold } });
    }
    for (const hold of deliveries.inDoubt.values()) add({ kind: "hold", record: { ...hold } });
    addRows(queue);
  }
  return { type, count, items: measured(parts) };
}

function* rowItems(index: number, items: Iterable<number[]>): Generator<Item> {
  for (const data of items) yield { kind: "rows", index, data };
}

function* measured(parts: readonly Iterable<Item>[]): Generator<SnapshotItem> {
  for (const part of parts) {
    for (const item of part) {
      const bytes = item.kind === "rows"
        ? JSON.stringify({ ...item, data: [] }).length + integerBytes(item.data)
        : jsonBytes(item, ITEM_DEPTH) as number;
      yield { item, bytes };
    }
  }
}

/** The length of integers with commas between them, without formatting them. */
function integerBytes(integers: readonly number[]): number {
  let bytes = 2 * integers.length - 1;
  for (const integer of integers) {
    if (integer < 0) bytes++;
    for (let power = 10; power <= Math.abs(integer); power *= 10) bytes++;
  }
  return bytes;
}

/** Fills an empty catalog with the items of a snapshot, in their order. */
export class CatalogLoader {
  readonly #catalog: Catalog;
  #queue: StoredQueue | undefined;

  /** Nothing is loaded yet. */
  constructor(catalog: Catalog) {
    this.#catalog = catalog;
  }

  /**
   * Loads the next item. Records are copied, since a snapshot may stay in memory.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if it is not one.
   */
  load(data: unknown): void {
    const catalog = this.#catalog;
    const isItem = isJsonObject(data) && (data["kind"] === "rows" || isJsonObject(data["record"]));
    const item = isItem ? data as Item : undefined;
    switch (item?.kind) {
      case "catalog":
        catalog.record = { ...item.record };
        catalog.requests.lastExpiry = item.lastExpiry;
        return;
      case "schedule":
        return void catalog.schedules.set(item.record.info.name, item.record);
      case "queue": {
        const record = { ...item.record, totals: { ...item.record.totals } };
        const queue = this.#queue = new StoredQueue(record, catalog);
        queue.jobs.bytes = item.bytes;
        queue.jobs.resultBytes = item.resultBytes;
        queue.jobs.historyBytes = item.historyBytes ?? 0;
        queue.ids.lastExpiry = item.lastExpiry;
        queue.deliveries.starts.buckets = item.starts;
        if (item.isDeleted) catalog.deleted.push(queue);
        else catalog.queues.set(record.name, queue);
        return;
      }
      case "consumer":
        return this.#queue?.deliveries.open(item.record);
      case "hold":
        return this.#queue?.deliveries.attach({ ...item.record });
      case "rows":
        if (rowsOf(catalog, this.#queue)[item.index]?.load(item.data) === true) return;
    }
    throw malformed("an item of the queues is invalid");
  }
}
