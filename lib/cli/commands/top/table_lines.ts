import { formatTable, type Paint } from "../../terminal/mod.ts";

/** How one of the tables below the members is laid out. */
export interface TableLayout {
  readonly header: readonly string[];
  readonly rightAligned: readonly number[];
  /** The order in which a narrow terminal drops columns; by default from the right. */
  readonly leaveOut?: readonly number[];
  /** The keyboard key that shows the whole table. */
  readonly key: string;
}

/** A table in at most `maxLines` lines; none if no row fits. */
export function tableLines(
  { header, rightAligned, leaveOut, key }: TableLayout,
  rows: readonly string[][],
  paint: Paint,
  maxLines: number,
): string[] {
  // The header takes one line, and a truncated table needs another for "N more".
  const shown = rows.length < maxLines ? rows : rows.slice(0, Math.max(0, maxLines - 2));
  if (shown.length === 0) return [];
  const titles = header.map((title) => paint("heading", title));
  const table = formatTable([titles, ...shown], rightAligned, { columns: paint.columns, leaveOut });
  const lines = table.split("\n");
  if (shown === rows) return lines;
  return [...lines, paint("gone", `${rows.length - shown.length} more: press ${key}`)];
}
