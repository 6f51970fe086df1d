/** Rows in a full page: moving half of them takes about as long as finding the page. */
const PAGE_ROWS = 128;
/** Rows in one snapshot item. */
const ITEM_ROWS = 256;

interface Page {
  data: Float64Array;
  count: number;
  /** A page of an earlier generation belongs to a snapshot too, and is copied before a change. */
  readonly generation: number;
}

/** A row of safe integers. */
export type Row = [number, number, ...number[]];

/**
 * A sorted map of fixed-width integer rows in typed arrays: a B+ tree of two levels. Millions of
 * rows cost the garbage collector almost nothing, nothing is ever rehashed, and a snapshot copies
 * only the list of pages.
 */
export class SortedRows<Columns extends Row = Row> {
  readonly #width: number;
  readonly #hasSecondKey: boolean;
  /** No page is empty, unless it is the only one. */
  readonly #pages: Page[] = [];
  #generation = 0;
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
        if (page.data[at * this.#width] as number > lastA) return rows;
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
    let at = this.#rowOf(page, row[0], row[1]);
    if (!this.#isAt(page, at, row[0], row[1])) {
      if (page.count === PAGE_ROWS) {
        // Appending leaves full pages behind.
        const kept = at === PAGE_ROWS && index === this.#pages.length - 1 ? at : PAGE_ROWS / 2;
        const right = this.#newPage();
        right.data.set(page.data.subarray(kept * width));
        right.count = PAGE_ROWS - kept;
        page.count = kept;
        this.#pages.splice(index + 1, 0, right);
        if (at >= kept) [page, at] = [right, at - kept];
      }
      if (at < page.count) page.data.copyWithin((at + 1) * width, at * width, page.count * width);
      page.count++;
      this.#size++;
    }
    for (let column = 0; column < width; column++) {
      page.data[at * width + column] = row[column] as number;
    }
  }

  /** Deletes the row with that key, and returns whether there was one. */
  delete(a: number, b = 0): boolean {
    if (this.#size === 0) return false;
    const width = this.#width;
    const index = this.#pageOf(a, b);
    const at = this.#rowOf(this.#pages[index] as Page, a, b);
    if (!this.#isAt(this.#pages[index] as Page, at, a, b)) return false;
    const page = this.#writable(index);
    page.data.copyWithin(at * width, (at + 1) * width, page.count * width);
    page.count--;
    this.#size--;
    if (page.count === 0 && this.#size > 0) this.#pages.splice(index, 1);
    else if (!this.#merge(index) && index > 0) this.#merge(index - 1);
    return true;
  }

  /** Deletes all rows. */
  clear(): void {
    this.#pages.length = 0;
    this.#size = 0;
  }

  /**
   * The rows as they are now, to be read while they change. An item is a flat array of rows, each
   * as its difference from the one before, which is short in JSON. Items do not depend on the page
   * layout, so that all replicas write the same ones.
   */
  capture(): { count: number; items: Iterable<number[]> } {
    this.#generation++;
    const count = Math.ceil(this.#size / ITEM_ROWS);
    return { count, items: encode([...this.#pages], this.#width) };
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
    left.data.set(right.data.subarray(0, right.count * this.#width), left.count * this.#width);
    left.count += right.count;
    this.#pages.splice(index + 1, 1);
    return true;
  }

  #newPage(): Page {
    const data = new Float64Array(PAGE_ROWS * this.#width);
    return { data, count: 0, generation: this.#generation };
  }

  #writable(index: number): Page {
    const page = this.#pages[index] as Page;
    const generation = this.#generation;
    if (page.generation === generation) return page;
    return this.#pages[index] = { data: page.data.slice(), count: page.count, generation };
  }

  #compare({ data }: Page, at: number, a: number, b: number): number {
    const difference = data[at * this.#width] as number - a;
    if (difference !== 0 || !this.#hasSecondKey) return difference;
    return data[at * this.#width + 1] as number - b;
  }

  #isAt(page: Page, at: number, a: number, b: number): boolean {
    return at < page.count && this.#compare(page, at, a, b) === 0;
  }

  /** The last page that starts at or before a key, or the first page. */
  #pageOf(a: number, b: number): number {
    let low = 0;
    for (let high = this.#pages.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if (this.#compare(this.#pages[middle] as Page, 0, a, b) <= 0) low = middle;
      else high = middle - 1;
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

  #read({ data }: Page, at: number): Columns {
    const width = this.#width;
    const row = new Array<number>(width);
    for (let column = 0; column < width; column++) {
      row[column] = data[at * width + column] as number;
    }
    return row as Columns;
  }
}

function* encode(pages: readonly Page[], width: number): Generator<number[]> {
  const previous = new Float64Array(width);
  let item: number[] = [];
  for (const { data, count } of pages) {
    for (let at = 0; at < count * width; at++) {
      item.push(data[at] as number - (previous[at % width] as number));
      previous[at % width] = data[at] as number;
      if (item.length < ITEM_ROWS * width) continue;
      yield item;
      item = [];
      previous.fill(0);
    }
  }
  if (item.length > 0) yield item;
}
