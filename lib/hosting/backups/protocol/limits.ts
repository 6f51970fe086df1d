/** Milliseconds between runs, at least: each starts several processes. */
export const SHORTEST_INTERVAL_MS = 60_000;
/** Milliseconds between runs, at most: a month. */
export const LONGEST_INTERVAL_MS = 31 * 86_400_000;
/** Runs that each rule of retention may keep. Every run lists them all. */
export const KEPT_RUNS = 400;
/** Characters of an address, a variable, a key or a root certificate. */
export const CREDENTIAL_CHARACTERS = 16_384;
/** Milliseconds for one request to the master: it covers an election. */
export const BACKUPS_REQUEST_MS = 15_000;
/** Milliseconds that archives are kept, at most. Each hour is a snapshot, listed every minute. */
export const LONGEST_ARCHIVE_MS = 90 * 86_400_000;
/** Arguments that a caller adds to a `replay` command: they only select a part of the data. */
export const REPLAY_ARGUMENTS = 16;
