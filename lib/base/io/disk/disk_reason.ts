import { diskMessageOf, messageOf } from "../../core/mod.ts";
import { DATABASE_FILE } from "./folder_files.ts";

/** SQLite messages that hide an actionable system error. */
const REASONLESS = /disk I\/O error|unable to open database file|readonly database/;
/** The size of the WAL index, which SQLite needs even to read a database. */
const INDEX_BYTES = 32_768;

/**
 * Explains why a database cannot be used. If SQLite's message is vague, it finds the system error
 * by writing a temporary file and opening the database files.
 */
export function diskReason(folder: string, thrown: unknown): string {
  // The errors of `exec` have no code.
  if (messageOf(thrown) === "database or disk is full") return diskMessageOf({ code: "ENOSPC" });
  const reason = REASONLESS.test(messageOf(thrown)) ? systemReason(folder) : undefined;
  return reason ?? diskMessageOf(thrown);
}

function systemReason(folder: string): string | undefined {
  const probe = `${folder}/.probe-${crypto.randomUUID()}`;
  try {
    Deno.writeFileSync(probe, new Uint8Array(INDEX_BYTES), { createNew: true });
  } catch (error) {
    return diskMessageOf(error);
  } finally {
    try {
      Deno.removeSync(probe);
    } catch {
      // It was never created.
    }
  }
  for (const name of [DATABASE_FILE, `${DATABASE_FILE}-wal`]) {
    try {
      Deno.openSync(`${folder}/${name}`, { read: true, write: true }).close();
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) return `${name}: ${diskMessageOf(error)}`;
    }
  }
  return undefined;
}
