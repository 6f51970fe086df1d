import { type Clock, sleep } from "../../../base/core/mod.ts";
import type { JobPayload } from "../protocol/mod.ts";
import {
  type Catalog,
  hashOf,
  isFinished,
  type JobRecord,
  SortedRows,
  type StoredQueue,
} from "../table/mod.ts";

/** Jobs that are read in one turn of the event loop: a few milliseconds of work. */
const SCANNED_JOBS = 1_000;
/** Bytes of their payloads, likewise. */
const SCANNED_BYTES = 4 * 1_024 * 1_024;

interface Scan {
  /** Serials are negated, so that the newest job with an id comes first. */
  readonly rows: SortedRows<[hash: number, serial: number]>;
  /** The jobs before this serial have been read. */
  next: number;
}

/**
 * The producers' ids of jobs from before `WORKFLOWS_GATE`, which the table has only in their
 * payloads. The master reads a queue's payloads once, when it is first asked for such an id.
 */
export class UnindexedIds {
  readonly #catalog: Catalog;
  readonly #clock: Clock;
  readonly #scans = new WeakMap<StoredQueue, Scan>();
  /** Requests share these, or each would add a batch to every turn. */
  readonly #updates = new Map<StoredQueue, Promise<void>>();
  /** The table has the ids of the jobs from this serial on. */
  #indexedFrom = Infinity;

  /** Nothing is read yet. */
  constructor(catalog: Catalog, clock: Clock) {
    this.#catalog = catalog;
    this.#clock = clock;
  }

  /** Reads a queue's new jobs. Returns a promise only if that takes more than one turn. */
  update(queue: StoredQueue, signal: AbortSignal): Promise<void> | undefined {
    if (!this.#updates.has(queue) && !this.#scan(queue)) {
      this.#updates.set(queue, this.#scanRest(queue, signal));
    }
    return this.#updates.get(queue);
  }

  /** Jobs have been moved into a queue. They keep their serials, so it must be read again. */
  forget(queue: StoredQueue): void {
    this.#scans.delete(queue);
  }

  /** The newest jobs with an id, of those that have been read and are still not indexed. */
  find(queue: StoredQueue, id: string): JobRecord[] {
    const rows = this.#scans.get(queue)?.rows;
    return rows?.of(hashOf(id, this.#catalog.record.salt), SCANNED_JOBS).flatMap((row) => {
      const job = queue.jobs.get(-row[1]);
      if (job !== undefined && !job.flow?.alias) return job;
      rows.delete(row[0], row[1]);
      return [];
    }) ?? [];
  }

  async #scanRest(queue: StoredQueue, signal: AbortSignal): Promise<void> {
    try {
      do await sleep(this.#clock, 0, signal); while (!signal.aborted && !this.#scan(queue));
    } finally {
      this.#updates.delete(queue);
    }
  }

  /** Reads a batch, and returns whether it was the last. */
  #scan(queue: StoredQueue): boolean {
    const { blobs, record, hasWorkflows } = this.#catalog;
    const { size, byState: { done, archived } } = queue.jobs;
    if (hasWorkflows()) this.#indexedFrom = Math.min(this.#indexedFrom, record.next);
    let scan = this.#scans.get(queue);
    // Starting again drops the rows of the jobs that are gone.
    if (!scan || scan.rows.size > 2 * (size + done.size + archived.size) + SCANNED_JOBS) {
      this.#scans.set(queue, scan = { rows: new SortedRows(2, 2), next: 0 });
    }
    const serials = queue.jobs.serialsFrom(scan.next, SCANNED_JOBS);
    let bytes = 0;
    for (const serial of serials) {
      if (serial >= this.#indexedFrom) return true;
      if (bytes > SCANNED_BYTES) return false;
      scan.next = serial + 1;
      const job = queue.jobs.get(serial) as JobRecord;
      const blob = isFinished(job) ? job.flow?.payload : job.blob;
      if (!blob || job.flow?.alias) continue;
      const text = blobs.read(blob) as string;
      bytes += text.length;
      const id = text.includes('"dedupId":') ? (JSON.parse(text) as JobPayload).dedupId : undefined;
      if (id !== undefined) scan.rows.set([hashOf(id, record.salt), -serial]);
    }
    return serials.length < SCANNED_JOBS;
  }
}
