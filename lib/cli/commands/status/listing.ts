import { isAbnormal, type State } from "../../../monitoring/health/mod.ts";
import { SHOWN_PROBLEMS } from "../../limits.ts";
import { formatTable, type Paint, sanitize, wrapText } from "../../terminal/mod.ts";

/** One host, application or database. Its strings are not sanitized. */
export interface Row {
  readonly name: string;
  readonly state: State;
  readonly cells: readonly string[];
  readonly notes: readonly string[];
}

/** A table whose columns are the name, the state, `headings` and the notes. */
export interface Listing {
  /** What a row is, like `host`. */
  readonly noun: string;
  readonly headings: readonly string[];
  readonly rows: readonly Row[];
  /** The command that lists all rows. */
  readonly command: string;
}

/** The cell for a value that is unknown or does not apply. */
export const NOTHING = "-";

const WORST_FIRST: readonly State["tone"][] = ["bad", "doubtful", "good", "gone"];

/** Formats a table, worst rows first. Healthy rows that do not fit in `room` rows are counted. */
export function listingLines(listing: Listing, room: number, paint: Paint): string[] {
  const rank = ({ state }: Row): number => WORST_FIRST.indexOf(state.tone);
  const rows = listing.rows.toSorted((a, b) => rank(a) - rank(b));
  const abnormal = Math.min(rows.filter(isAbnormal).length, SHOWN_PROBLEMS);
  // The line that counts the hidden rows takes up one row of `room`.
  const shown = Math.max(abnormal, room - 1);
  if (rows.length <= shown + 1) return tableLines(listing, rows, paint);
  const rest = rows.slice(shown);
  const byState = Map.groupBy(rest, ({ state }) => state.text);
  const counts = Array.from(byState, ([text, { length }]) => `${length} ${text}`);
  const states = byState.size === 1 ? `all ${rest[0]?.state.text}` : counts.join(", ");
  const count = `${rest.length} ${shown > 0 ? "more " : ""}${listing.noun}s`;
  return [
    ...tableLines(listing, rows.slice(0, shown), paint),
    ...wrapText(`${count}, ${states}: ${listing.command}`, paint.columns ?? Infinity),
  ];
}

function tableLines({ noun, headings }: Listing, rows: readonly Row[], paint: Paint): string[] {
  if (rows.length === 0) return [];
  const hasNotes = rows.some(({ notes }) => notes.length > 0);
  const header = [noun.toUpperCase(), "STATE", ...headings, ...hasNotes ? ["NOTE"] : []];
  const body = rows.map(({ name, state, cells, notes }) => [
    sanitize(name),
    paint(state.tone, state.text),
    ...[...cells, notes.join("; ")].map((cell) => sanitize(cell)),
  ]);
  // A narrow terminal keeps the name, the state and the notes.
  const leaveOut = headings.map((heading) => header.indexOf(heading)).reverse();
  const fit = { columns: paint.columns, leaveOut, wrap: header.indexOf("NOTE") };
  return formatTable([header.map((title) => paint("heading", title)), ...body], [], fit)
    .split("\n");
}
