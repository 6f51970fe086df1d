/** Tells the operator where a volume's backup may differ from the volume. */
import type { ConsistencyReports } from "./consistency/mod.ts";
import type { Saved } from "../jobs.ts";

/** The result of a backup job: its snapshot, and the non-empty notes joined into one line. */
export function savedWith(snapshot: string, notes: readonly (string | undefined)[]): Saved {
  const note = notes.filter(Boolean).join("; ");
  return { snapshot, ...note && { note } };
}

/** The notes on files that got no consistent copy. */
export function notesOf(
  { damaged, undecodable }: ConsistencyReports["make"],
): (string | undefined)[] {
  return [
    damaged && `${damaged} is not a valid SQLite database, and was copied as it is`,
    undecodable && `paths and links that are not UTF-8, like ${undecodable}, are stored unchecked`,
  ];
}

/** The note on files that were still changing during restic's last attempt to read the volume. */
export function changesNote({ count, examples }: ConsistencyReports["check"]): string | undefined {
  if (count === 0) return undefined;
  const more = count > examples.length ? ` and ${count - examples.length} more` : "";
  return `${examples.join(", ")}${more} changed during the backup, and may be torn or absent`;
}
