/**
 * Frame-of-reference encoding of a page of rows. Each column stores its values as offsets from its
 * lowest, in the fewest bytes that fit them all. Neighbouring jobs have similar serials, times and
 * blob ids, so most columns take two bytes or fewer. Any value can be read without unpacking.
 *
 *     for each column: base (float64), start (uint16), bytes per value (uint8)
 *     for each column: its values
 *
 * The encoding exists only in memory.
 *
 * @module
 */

const START = 8, SIZE = 10, HEADER_BYTES = 11;
/** The size of the values of a column that is stored as it is. */
const RAW = 8;

/** Packs the first `count` rows of `values`. The result must be under 64 KiB. */
export function pack(values: Float64Array, count: number, width: number): DataView {
  const end = count * width;
  const columns: { base: number; start: number; size: number }[] = [];
  let bytes = width * HEADER_BYTES;
  for (let column = 0; column < width; column++) {
    let [low, high, areIntegers] = [Infinity, -Infinity, true];
    for (let at = column; at < end; at += width) {
      const value = values[at] as number;
      if (value < low) low = value;
      if (value > high) high = value;
      areIntegers &&= Number.isSafeInteger(value);
    }
    const size = areIntegers ? sizeOf(high - low) : RAW;
    columns.push({ base: size === RAW ? 0 : low, start: bytes, size });
    bytes += size * count;
  }
  const page = new DataView(new ArrayBuffer(bytes));
  for (const [column, { base, start, size }] of columns.entries()) {
    page.setFloat64(column * HEADER_BYTES, base, true);
    page.setUint16(column * HEADER_BYTES + START, start, true);
    page.setUint8(column * HEADER_BYTES + SIZE, size);
    for (let at = column, to = start; at < end && size > 0; at += width, to += size) {
      writeOffset(page, to, size, values[at] as number - base);
    }
  }
  return page;
}

/** Copies the `count` rows of a packed page to the start of `values`. */
export function unpack(page: DataView, count: number, width: number, values: Float64Array): void {
  for (let column = 0; column < width; column++) {
    const base = page.getFloat64(column * HEADER_BYTES, true);
    const start = page.getUint16(column * HEADER_BYTES + START, true);
    const size = page.getUint8(column * HEADER_BYTES + SIZE);
    for (let row = 0; row < count; row++) {
      values[row * width + column] = base + readOffset(page, start + row * size, size);
    }
  }
}

/** One value of a packed page. */
export function packedValue(page: DataView, row: number, column: number): number {
  const start = page.getUint16(column * HEADER_BYTES + START, true);
  const size = page.getUint8(column * HEADER_BYTES + SIZE);
  return page.getFloat64(column * HEADER_BYTES, true) + readOffset(page, start + row * size, size);
}

function sizeOf(span: number): number {
  return span === 0 ? 0 : span < 2 ** 8 ? 1 : span < 2 ** 16 ? 2 : span < 2 ** 32 ? 4 : RAW;
}

function readOffset(page: DataView, at: number, size: number): number {
  if (size === 0) return 0;
  if (size === 1) return page.getUint8(at);
  if (size === 2) return page.getUint16(at, true);
  return size === 4 ? page.getUint32(at, true) : page.getFloat64(at, true);
}

function writeOffset(page: DataView, at: number, size: number, offset: number): void {
  if (size === 1) page.setUint8(at, offset);
  else if (size === 2) page.setUint16(at, offset, true);
  else if (size === 4) page.setUint32(at, offset, true);
  else page.setFloat64(at, offset, true);
}
