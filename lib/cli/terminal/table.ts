import { clipText, displayWidth, wrapText } from "./display_width.ts";
import { isJsonObject, type JsonObject, sanitize } from "../../base/core/mod.ts";
import type { Paint } from "./palette.ts";

const GAP = "  ";
/** The width below which columns are dropped rather than truncated: about one address. */
const LEAST_TEXT = 16;

/** How to fit a table that is too wide. */
export interface TableFit {
  /** The maximum line width; `undefined` means unlimited. */
  readonly columns?: number | undefined;
  /** Columns to drop, in order, if truncating is not enough. Default: last to second. */
  readonly leaveOut?: readonly number[] | undefined;
  /** Columns that are never truncated, such as timestamps. */
  readonly whole?: readonly number[] | undefined;
  /** The column that wraps instead of being truncated. */
  readonly wrap?: number | undefined;
}

/**
 * Formats rows as aligned columns, without trailing spaces.
 *
 * @param rows of cells that are already {@linkcode sanitize | sanitized}.
 * @param alignRight the right-aligned columns, which are never truncated.
 */
export function formatTable(
  rows: readonly (readonly string[])[],
  alignRight: readonly number[] = [],
  fit: TableFit = {},
): string {
  const widths: number[] = [];
  for (const row of rows) {
    row.forEach((cell, at) => widths[at] = Math.max(widths[at] ?? 0, displayWidth(cell)));
  }
  const { columns = Infinity } = fit;
  const whole = [...alignRight, ...fit.whole ?? []];
  const fitted = fittedWidths(widths, whole, columns, fit.leaveOut);
  const fits = lineWidth(fitted) <= columns;
  const lineOf = (row: readonly string[]) => {
    const cells: string[] = [];
    row.forEach((cell, at) => {
      const width = fitted[at];
      if (width === undefined) return;
      const shown = width === widths[at] ? cell : clipText(cell, width);
      const padding = " ".repeat(width - displayWidth(shown));
      cells.push(alignRight.includes(at) ? padding + shown : shown + padding);
    });
    const line = cells.join(GAP).trimEnd();
    return fits ? line : clipText(line, columns);
  };
  return rows.flatMap((row) => wrapped(row, fit.wrap, fitted)).map(lineOf).join("\n");
}

/** Splits a row into several if its `column` wraps. */
function wrapped(
  row: readonly string[],
  column: number | undefined,
  widths: readonly (number | undefined)[],
): readonly (readonly string[])[] {
  const width = column === undefined ? undefined : widths[column];
  if (width === undefined || displayWidth(row[column as number] ?? "") <= width) return [row];
  return wrapText(row[column as number] as string, width)
    .map((part, line) => row.map((cell, at) => at === column ? part : line === 0 ? cell : ""));
}

/** The fitted column widths; `undefined` for dropped columns. */
function fittedWidths(
  widths: readonly number[],
  whole: readonly number[],
  columns: number,
  leaveOut: readonly number[] = widths.map((_, at) => widths.length - 1 - at).slice(0, -1),
): readonly (number | undefined)[] {
  const kept: (number | undefined)[] = [...widths];
  const waiting = [...leaveOut];
  while (true) {
    const fitted = shortened(kept, whole, columns, LEAST_TEXT);
    if (fitted !== undefined) return fitted;
    const next = waiting.shift();
    if (next === undefined) return shortened(kept, whole, columns, 1) ?? kept;
    kept[next] = undefined;
  }
}

function lineWidth(widths: readonly (number | undefined)[]): number {
  return widths.filter((width) => width !== undefined)
    .reduce((sum, width) => sum + GAP.length + width, -GAP.length);
}

/** Narrows the widest columns to fit; `undefined` if one would have to go below `least`. */
function shortened(
  widths: readonly (number | undefined)[],
  whole: readonly number[],
  columns: number,
  least: number,
): readonly (number | undefined)[] | undefined {
  const fitted = [...widths];
  let excess = lineWidth(widths) - columns;
  while (excess > 0) {
    const [widest] = fitted.flatMap((width, at) =>
      width !== undefined && width > least && !whole.includes(at) ? [{ at, width }] : []
    ).toSorted((a, b) => b.width - a.width);
    if (widest === undefined) return undefined;
    fitted[widest.at] = widest.width - 1;
    excess--;
  }
  return fitted;
}

/** The nesting depth up to which objects get their own rows. Deeper ones are shown as JSON. */
const ROW_DEPTH = 3;

/** Maps a string value to its display form, such as an ID to a name. */
export type NameOf = (text: string, key: string) => string;

/**
 * Formats an object as key and value rows. A nested object's other fields share a row as
 * `key=value`, and its objects get their own rows as `outer.inner`.
 */
export function keyValueTable(
  object: JsonObject,
  paint: Paint,
  nameOf: NameOf = (text) => text,
): string {
  const rows = Object.entries(object).flatMap(([key, value]) => rowsOf(key, value, nameOf, 1));
  const cells = rows.map(([key, text]) => [paint("heading", key), text]);
  return formatTable(cells, [], { columns: paint.columns, leaveOut: [], wrap: 1 });
}

function rowsOf(
  key: string,
  value: unknown,
  nameOf: NameOf,
  depth: number,
): [key: string, text: string][] {
  if (!isJsonObject(value)) return [[sanitize(key), plainText(value, key, nameOf)]];
  const fields = Object.entries(value);
  const isInner = (each: unknown) => depth < ROW_DEPTH && isJsonObject(each);
  const plain = fields.filter(([, each]) => !isInner(each))
    .map(([name, each]) => `${sanitize(name)}=${plainText(each, name, nameOf)}`);
  const inner = fields.filter(([, each]) => isInner(each))
    .flatMap(([name, each]) => rowsOf(`${key}.${name}`, each, nameOf, depth + 1));
  if (plain.length === 0 && inner.length > 0) return inner;
  return [[sanitize(key), plain.length === 0 ? "-" : plain.join(" ")], ...inner];
}

function plainText(value: unknown, key: string, nameOf: NameOf): string {
  if (value === null || value === undefined || value === "") return "-";
  if (typeof value === "string") return sanitize(nameOf(value, key));
  if (!Array.isArray(value)) return sanitize(JSON.stringify(value));
  if (value.length === 0) return "-";
  return value.map((each) => plainText(each, key, nameOf)).join(", ");
}
