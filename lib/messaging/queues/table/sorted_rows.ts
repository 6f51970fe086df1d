import { pack, packedValue, unpack } from "./packed_page.ts";

/** Rows in a full page: moving half of them takes about as long as finding the page. */
const PAGE_ROWS = 128;
/** Rows in one snapshot item. */
const ITEM_ROWS = 256;
/** Pages that may stay unpacked while idle: enough for the head and tail of a busy queue. */
const OPEN_PAGES = 16;
/**
 * Writes for each step of the clock hand. Writes to random keys reach nearly every page within one
 * turn of the hand, so such pages stay unpacked instead of being packed again for every write.
 */
const WRITES_PER_STEP = 8;

/** The rows of a page, in one of two forms. */
interface Contents {
  /** Room for `PAGE_ROWS` rows, unless the page is packed. */
  values: Float64Array | undefined;
  /** Replaced, never changed. */
  packed: DataView | undefined;
  count: number;
}

interface Page extends Contents {
  /** The snapshots that have yet to read `values`. While there are any, a write copies it first. */
  readers: number;
  /** Whether it was written since the clock hand last passed it. */
  isRecent: boolean;
}

type OpenPage = Page & { values: Float64Array };

/** A page with its contents at the time of a snapshot. */
interface CapturedPage extends Readonly<Contents> {
  readonly page: Page;
}

/** A row of safe integers. */
export type Row = [number, number, ...number[]];

/**
 * A sorted map of fixed-width integer rows in typed arrays: a B+ tree of two levels. Millions of
 * rows cost the garbage collector almost nothing, nothing is ever rehashed, and a snapshot copies
 * only the list of pages.
 *
 * Pages that are no longer written are packed, usually to a tenth of their size. The CLOCK (second
 * chance) algorithm picks them. Which pages are packed has no effect on any result.
 */
export class SortedRows<Columns extends Row = Row> {
  readonly #width: number;
  readonly #hasSecondKey: boolean;
  /** No page is empty, unless it is the only one. */
  readonly #pages: Page[] = [];
  /** Pair `i` is a key: the rows of page `i` are before it, and those of page `i + 1` are not. */
  readonly #separators: number[] = [];
  /** The pages that are not packed. */
  readonly #open = new Set<Page>();
  #hand: Iterator<Page, undefined> | undefined;
  #writes = 0;
  /** The array of the last page that was packed, for the next one that is opened. */
  #spare: Float64Array | undefined;
  #size = 0;

  /** Rows have `width` columns; the first `keys` of them order and identify a row. */
  constructor(width: Columns["length"], keys: 1 | 2) {
    this.#width = width;
    this.#hasSecondKey = keys === 2;
  }

  /** The number of rows. */
  get size(): number {
    return this.#size;
  }

  /** The number of pages that are not packed. */
  get openPages(): number {
    return this.#open.size;
  }

  /** The row with that key. */
  get(a: number, b = 0): Columns | undefined {
    if (this.#size === 0) return undefined;
    const page = this.#pages[this.#pageOf(a, b)] as Page;
    const at = this.#rowOf(page, a, b);
    return this.#isAt(page, at, a, b) ? this.#read(page, at) : undefined;
  }

  /** The first row at or after a key; without a key, the first of all. */
  first(a: number = -Infinity, b: number = -Infinity): Columns | undefined {
    return this.range(1, a, b)[0];
  }

  /** Copies of up to `limit` rows, from a key on, whose first key is at most `lastA`. */
  range(
    limit: number,
    a: number = -Infinity,
    b: number = -Infinity,
    lastA: number = Infinity,
  ): Columns[] {
    const rows: Columns[] = [];
    if (this.#size === 0) return rows;
    let index = this.#pageOf(a, b);
    let at = this.#rowOf(this.#pages[index] as Page, a, b);
    for (; index < this.#pages.length && rows.length < limit; index++, at = 0) {
      const page = this.#pages[index] as Page;
      for (; at < page.count && rows.length < limit; at++) {
        if (this.#value(page, at, 0) > lastA) return rows;
        rows.push(this.#read(page, at));
      }
    }
    return rows;
  }

  /** Copies of up to `limit` rows whose first key is `a`, from a second key on. */
  of(a: number, limit: number = Infinity, b: number = -Infinity): Columns[] {
    return this.range(limit, a, b, a);
  }

  /** Copies of up to `limit` rows that are before a key, the last first. */
  before(limit: number, a: number, b: number): Columns[] {
    const rows: Columns[] = [];
    if (this.#size === 0) return rows;
    let index = this.#pageOf(a, b);
    let at = this.#rowOf(this.#pages[index] as Page, a, b);
    for (; index >= 0 && rows.length < limit; at = this.#pages[--index]?.count ?? 0) {
      while (at > 0 && rows.length < limit) rows.push(this.#read(this.#pages[index] as Page, --at));
    }
    return rows;
  }

  /** Inserts a row, or replaces the one with its key. */
  set(row: Columns): void {
    const width = this.#width;
    if (this.#pages.length === 0) this.#pages.push(this.#newPage());
    const index = this.#pageOf(row[0], row[1]);
    let page = this.#writable(index);
    // Most rows are appended, since serials and times grow.
    const isLast = page.count > 0 && this.#compare(page, page.count - 1, row[0], row[1]) < 0;
    let at = isLast ? page.count : this.#rowOf(page, row[0], row[1]);
    if (!this.#isAt(page, at, row[0], row[1])) {
      if (page.count === PAGE_ROWS) {
        // Appending leaves full pages behind.
        const kept = at === PAGE_ROWS && index === this.#pages.length - 1 ? at : PAGE_ROWS / 2;
        const right = this.#newPage();
        right.values.set(page.values.subarray(kept * width));
        right.count = PAGE_ROWS - kept;
        page.count = kept;
        this.#pages.splice(index + 1, 0, right);
        const first = at === kept ? row : right.values;
        this.#separators.splice(2 * index, 0, first[0] as number, first[1] as number);
        if (at >= kept) [page, at] = [right, at - kept];
      }
      if (at < page.count) page.values.copyWithin((at + 1) * width, at * width, page.count * width);
      page.count++;
      this.#size++;
    }
    for (let column = 0; column < width; column++) {
      page.values[at * width + column] = row[column] as number;
    }
    this.#packIdle();
  }

  /** Deletes the row with that key, and returns whether there was one. */
  delete(a: number, b = 0): boolean {
    if (this.#size === 0) return false;
    const width = this.#width;
    const index = this.#pageOf(a, b);
    const at = this.#rowOf(this.#pages[index] as Page, a, b);
    if (!this.#isAt(this.#pages[index] as Page, at, a, b)) return false;
    const page = this.#writable(index);
    page.values.copyWithin(at * width, (at + 1) * width, page.count * width);
    page.count--;
    this.#size--;
    if (page.count === 0 && this.#size > 0) this.#remove(index);
    else if (!this.#merge(index) && index > 0) this.#merge(index - 1);
    this.#packIdle();
    return true;
  }

  /** Deletes all rows. */
  clear(): void {
    this.#pages.length = 0;
    this.#separators.length = 0;
    this.#open.clear();
    this.#hand = undefined;
    this.#size = 0;
  }

  /**
   * The rows as they are now, to be read while they change. An item is a flat array of rows, each
   * as its difference from the one before, which is short in JSON. Items do not depend on the page
   * layout, so that all replicas write the same ones.
   */
  capture(): { count: number; items: Iterable<number[]> } {
    const pages = this.#pages.map((page): CapturedPage => {
      page.readers++;
      return { values: page.values, packed: page.packed, count: page.count, page };
    });
    const count = Math.ceil(this.#size / ITEM_ROWS);
    return { count, items: encode(pages.reverse(), this.#width) };
  }

  /** Adds the rows of one item of `capture`; false if it is not one. */
  load(item: unknown): boolean {
    const width = this.#width;
    if (!Array.isArray(item) || item.length % width !== 0) return false;
    const row = Array.from({ length: width }, () => 0) as Columns;
    for (let at = 0; at < item.length; at++) {
      if (!Number.isSafeInteger(item[at])) return false;
      row[at % width] += item[at];
      if (at % width === width - 1) this.set(row);
    }
    return true;
  }

  /** Joins a page with the next if both are sparse, so that a few survivors do not pin memory. */
  #merge(index: number): boolean {
    if (index + 1 >= this.#pages.length) return false;
    const right = this.#pages[index + 1] as Page;
    if ((this.#pages[index] as Page).count + right.count > PAGE_ROWS * 0.75) return false;
    const left = this.#writable(index);
    copyRows(right, this.#width, left.values.subarray(left.count * this.#width));
    left.count += right.count;
    this.#remove(index + 1);
    return true;
  }

  #remove(index: number): void {
    this.#open.delete(this.#pages.splice(index, 1)[0] as Page);
    this.#separators.splice(2 * Math.max(0, index - 1), 2);
  }

  #newPage(): OpenPage {
    const values = this.#newValues();
    const page = { values, packed: undefined, count: 0, readers: 0, isRecent: true };
    this.#open.add(page);
    return page;
  }

  #newValues(): Float64Array {
    const values = this.#spare ?? new Float64Array(PAGE_ROWS * this.#width);
    this.#spare = undefined;
    return values;
  }

  #writable(index: number): OpenPage {
    const page = this.#pages[index] as Page;
    page.isRecent = true;
    if (page.values === undefined || page.readers > 0) {
      page.values = copyRows(page, this.#width, this.#newValues());
      page.packed = undefined;
      page.readers = 0;
      this.#open.add(page);
    }
    return page as OpenPage;
  }

  /** Counts a write, and after every few moves the clock hand: it packs a page that is idle. */
  #packIdle(): void {
    if (++this.#writes < WRITES_PER_STEP) return;
    this.#writes = 0;
    const page = this.#open.size > OPEN_PAGES
      ? (this.#hand ??= this.#open.values()).next().value
      : undefined;
    if (page === undefined) this.#hand = undefined;
    else if (page.isRecent) page.isRecent = false;
    else {
      page.packed = pack(page.values as Float64Array, page.count, this.#width);
      if (page.readers === 0) this.#spare = page.values;
      page.values = undefined;
      this.#open.delete(page);
    }
  }

  #value({ values, packed }: Page, at: number, column: number): number {
    return values === undefined
      ? packedValue(packed as DataView, at, column)
      : values[at * this.#width + column] as number;
  }

  #compare(page: Page, at: number, a: number, b: number): number {
    const difference = this.#value(page, at, 0) - a;
    if (difference !== 0 || !this.#hasSecondKey) return difference;
    return this.#value(page, at, 1) - b;
  }

  #isAt(page: Page, at: number, a: number, b: number): boolean {
    return at < page.count && this.#compare(page, at, a, b) === 0;
  }

  /** The page where a key belongs. */
  #pageOf(a: number, b: number): number {
    const separators = this.#separators;
    let low = 0;
    for (let high = separators.length >> 1; low < high;) {
      const middle = (low + high) >> 1;
      const first = separators[2 * middle] as number;
      const isBefore = a < first ||
        (a === first && this.#hasSecondKey && b < (separators[2 * middle + 1] as number));
      if (isBefore) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** The number of rows in a page that are before a key. */
  #rowOf(page: Page, a: number, b: number): number {
    let low = 0;
    for (let high = page.count; low < high;) {
      const middle = (low + high) >> 1;
      if (this.#compare(page, middle, a, b) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #read(page: Page, at: number): Columns {
    const width = this.#width;
    const row = new Array<number>(width);
    for (let column = 0; column < width; column++) row[column] = this.#value(page, at, column);
    return row as Columns;
  }
}

/** Copies a page's rows to the start of `target`, and returns that. */
function copyRows(
  { values, packed, count }: Contents,
  width: number,
  target: Float64Array,
): Float64Array {
  if (values === undefined) unpack(packed as DataView, count, width, target);
  else target.set(values.subarray(0, count * width));
  return target;
}

/** Takes pages from the end of the array, so that each is released as soon as it has been read. */
function* encode(pages: CapturedPage[], width: number): Generator<number[]> {
  const previous = new Float64Array(width);
  const values = new Float64Array(PAGE_ROWS * width);
  let item: number[] = [];
  for (let captured; (captured = pages.pop()) !== undefined;) {
    const { page, count } = captured;
    copyRows(captured, width, values);
    if (page.values !== undefined && page.values === captured.values) page.readers--;
    for (let at = 0; at < count * width;) {
      for (let column = 0; column < width; column++, at++) {
        item.push(values[at] as number - (previous[column] as number));
        previous[column] = values[at] as number;
      }
      if (item.length < ITEM_ROWS * width) continue;
      yield item;
      item = [];
      previous.fill(0);
    }
  }
  if (item.length > 0) yield item;
}
