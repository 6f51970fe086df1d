/**
 * What data directories and backups of format 1 may hold: all that release be12f763 understands.
 * Anything else makes them format 2, which that release refuses. These lists never grow.
 */
const FORMAT_1_TABLES: ReadonlySet<unknown> = new Set([undefined, "policies", "security"]);
const FORMAT_1_CHUNKS: ReadonlySet<unknown> = new Set([
  ...["header", "end", "base", "history", "leases", "sessions", "results", "policies"],
  ...["authorities", "tokens", "roles", "issued", "removed", "security"],
]);

/** The highest format of backups that this version reads, and that of most data directories. */
export const LATEST_FORMAT = 2;

/**
 * The format of a data directory that has held a volume with an image's users. Versions before
 * 0.8.0 could neither read nor delete all of its files.
 */
export const IMAGE_USERS_FORMAT = 3;

/** Whether a log entry of this table needs format 2. */
export function isFormat2Table(table: unknown): boolean {
  return !FORMAT_1_TABLES.has(table);
}

/** Whether a snapshot chunk of this type needs format 2. */
export function isFormat2Chunk(type: unknown): boolean {
  return typeof type === "string" && !FORMAT_1_CHUNKS.has(type);
}
