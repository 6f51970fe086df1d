/** Tells the operator where a volume's backup may differ from the volume. */
import type { ConsistencyReports, Tear } from "./consistency/mod.ts";
import type { Saved } from "../jobs.ts";

const USE_COMMAND = 'give a large database a "backup" (docs/backups.md)';

/** What went wrong with a file, and the remedy. */
const TEARS: Readonly<Record<Tear["cause"], string>> = {
  slow: `keeps changing, and a pause is too short to check all files and copy it: ${USE_COMMAND}`,
  busy: "keeps changing, and its writer could not be paused: run that as a program of the " +
    "application, on a member with --isolate",
  room: `has changed, and the disk lacks room for a copy: free some space, or ${USE_COMMAND}`,
  name: "changed or moved during the backup, and its path is not UTF-8: rename it",
  access: "cannot be read: change its owner or mode",
};

/** The result of a backup job: its snapshot, and the non-empty notes joined into one line. */
export function savedWith(snapshot: string, notes: readonly (string | undefined)[]): Saved {
  const note = notes.filter(Boolean).join("; ");
  return { snapshot, ...note && { note } };
}

/** The note on files that only restic can read. */
export function undecodableNote(
  { undecodable }: ConsistencyReports["prepare"],
): string | undefined {
  return undecodable &&
    `links that are not UTF-8 or have such a path may not be restored exactly: see ${undecodable}`;
}

/** Why an application's volumes are not one moment. `file` is `VOLUME/PATH`. */
export function tearReason(file: string, cause: Tear["cause"]): string {
  return `${file} ${TEARS[cause]}`;
}
