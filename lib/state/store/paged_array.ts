import { isInteger } from "../../core/mod.ts";
import { malformed, type SnapshotItem, type SnapshotSection } from "./snapshot_chunk.ts";

/** Elements per page. Part of the snapshot format. */
const PAGE_LENGTH = 1_024;
/** Runs per page above which base64 is the shorter encoding. */
const MAX_RUNS = 128;
/** Upper bound on the JSON size of a safe integer and its comma. */
const NUMBER_BYTES = 18;

/** The typed arrays that a {@linkcode PagedArray} can be made of. */
export type NumberArray = Float64Array | Uint32Array | Int32Array | Uint16Array | Uint8Array;

interface Page {
  readonly values: NumberArray;
  /** Elements that are not zero; at least 1. */
  used: number;
  /** Whether a clone refers to this page too. A shared page never changes. */
  isShared: boolean;
  /** The run-length encoding of a shared page, kept for the next snapshot. */
  runs: number[] | undefined;
}

/**
 * A sparse array of numbers outside the JavaScript heap, for the index of a large table.
 *
 * Elements start as zero, and pages of zeros take no memory. Pages are copy-on-write, so a snapshot
 * costs one step per page up front and is encoded while later commands change the array.
 */
export class PagedArray {
  readonly #type: new (length: number) => NumberArray;
  readonly #pages = new Map<number, Page>();

  /** @param type the element type, such as `Uint32Array`. */
  constructor(type: new (length: number) => NumberArray) {
    this.#type = type;
  }

  /** The number of allocated pages. */
  get pageCount(): number {
    return this.#pages.size;
  }

  /** The element at a non-negative safe integer index. */
  get(index: number): number {
    const page = this.#pages.get(Math.floor(index / PAGE_LENGTH));
    return page === undefined ? 0 : page.values[index & (PAGE_LENGTH - 1)] as number;
  }

  /** Sets an element, converting the value as the typed array does. */
  set(index: number, value: number): void {
    const number = Math.floor(index / PAGE_LENGTH);
    const offset = index & (PAGE_LENGTH - 1);
    let page = this.#pages.get(number);
    const before = page?.values[offset] ?? 0;
    if (before === value) return;
    if (page === undefined || page.isShared) {
      const values = page?.values.slice() ?? new this.#type(PAGE_LENGTH);
      page = { values, used: page?.used ?? 0, isShared: false, runs: undefined };
      this.#pages.set(number, page);
    }
    // Adding zero turns -0 into 0, which JSON would do on some replicas only.
    page.values[offset] = value + 0;
    page.used += Number(page.values[offset] !== 0) - Number(before !== 0);
    if (page.used === 0) this.#pages.delete(number);
  }

  /** An independent copy, which shares each page until either side changes it. */
  clone(): PagedArray {
    const copy = new PagedArray(this.#type);
    for (const [number, page] of this.#pages) {
      page.isShared = true;
      copy.#pages.set(number, page);
    }
    return copy;
  }

  /** The elements that are not zero, by ascending index. The array must not change meanwhile. */
  *entries(): Generator<[index: number, value: number]> {
    for (const [number, { values }] of this.#sorted()) {
      for (let offset = 0; offset < PAGE_LENGTH; offset++) {
        if (values[offset] !== 0) yield [number * PAGE_LENGTH + offset, values[offset] as number];
      }
    }
  }

  /** Each page as `[first, step, length, …]` runs, or else as base64 of its little-endian bytes. */
  *encode(): Generator<[number: number, data: number[] | string]> {
    for (const [number, page] of this.#sorted()) {
      const runs = page.runs ?? runsOf(page.values);
      if (page.isShared) page.runs = runs;
      yield [number, runs ?? new Uint8Array(page.values.buffer).toBase64()];
    }
  }

  /**
   * Adds a page that `encode` gave.
   *
   * @throws {ClusterError} `BAD_MESSAGE` when it is anything else.
   */
  decode(number: unknown, data: unknown): void {
    const values = new this.#type(PAGE_LENGTH);
    const isValid = typeof data === "string" ? readBase64(data, values) : readRuns(data, values);
    if (!isValid || !isInteger(number)) throw malformed("an index page is invalid");
    let used = 0;
    for (let offset = 0; offset < PAGE_LENGTH; offset++) used += Number(values[offset] !== 0);
    if (used > 0) this.#pages.set(number, { values, used, isShared: false, runs: undefined });
  }

  #sorted(): [number, Page][] {
    return [...this.#pages].sort((a, b) => a[0] - b[0]);
  }
}

/** A snapshot section that holds the arrays as they are now. */
export function sectionOfArrays(type: string, arrays: readonly PagedArray[]): SnapshotSection {
  const count = arrays.reduce((sum, array) => sum + array.pageCount, 0);
  return { type, count, items: itemsOf(arrays.map((array) => array.clone())) };
}

/**
 * Loads items of a {@linkcode sectionOfArrays} into arrays of the same types and order.
 *
 * @throws {ClusterError} `BAD_MESSAGE` when an item is malformed.
 */
export function fillArrays(arrays: readonly PagedArray[], items: readonly unknown[]): void {
  for (const item of items) {
    const [position, number, data] = Array.isArray(item) ? item : [];
    const array = isInteger(position) ? arrays[position] : undefined;
    if (array === undefined) throw malformed("an index page belongs to no array");
    array.decode(number, data);
  }
}

function* itemsOf(arrays: readonly PagedArray[]): Generator<SnapshotItem> {
  for (const [position, array] of arrays.entries()) {
    for (const [number, data] of array.encode()) {
      const size = typeof data === "string" ? data.length : data.length * NUMBER_BYTES;
      // Even a page of one run takes time to encode, so a chunk holds a bounded number of them.
      const bytes = Math.max(size + 2 * NUMBER_BYTES, PAGE_LENGTH);
      yield { item: [position, number, data], bytes };
    }
  }
}

/** Splits values into arithmetic progressions of integers; `undefined` if that takes too many. */
function runsOf(values: NumberArray): number[] | undefined {
  const runs: number[] = [];
  for (let start = 0; start < PAGE_LENGTH;) {
    const first = values[start] as number;
    const step = (values[start + 1] ?? first) - first;
    const isExact = Number.isSafeInteger(first) && Number.isSafeInteger(step);
    if (!isExact || runs.length === 3 * MAX_RUNS) return undefined;
    let length = 1;
    while (start + length < PAGE_LENGTH && values[start + length] === first + step * length) {
      length++;
    }
    runs.push(first, step, length);
    start += length;
  }
  return runs;
}

function readRuns(runs: unknown, values: NumberArray): boolean {
  if (!Array.isArray(runs) || !runs.every(Number.isSafeInteger)) return false;
  let offset = 0;
  for (let at = 0; at < runs.length; at += 3) {
    const [first, step, length] = runs.slice(at, at + 3);
    if (!isInteger(length, 1, PAGE_LENGTH - offset)) return false;
    for (let i = 0; i < length; i++) values[offset++] = first + step * i;
  }
  return offset === PAGE_LENGTH;
}

function readBase64(text: string, values: NumberArray): boolean {
  try {
    const { read, written } = new Uint8Array(values.buffer).setFromBase64(text);
    return read === text.length && written === values.byteLength;
  } catch {
    return false;
  }
}
