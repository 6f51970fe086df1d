/** The bounds of stored logs, each with its unit and rationale. */

/** Bytes kept for each application on a member, by default: about a million lines. */
export const APP_LOG_BYTES = 134_217_728;
/** Bytes of the smallest such setting: an eighth of it holds two chunks. */
export const APP_LOG_LEAST_BYTES = 1_048_576;
/** Bytes of the largest such setting: half of `LOG_FILES` hold it. */
export const APP_LOG_MOST_BYTES = 17_179_869_184;
/** Milliseconds for which a line is kept, by default: two weeks cover a holiday. */
export const APP_LOG_AGE_MS = 1_209_600_000;
/** Applications with a log on a member, undeployed ones included: twice a cluster's limit. */
export const LOGGED_APPS = 1_024;

/** Files of one application's log. Each start of the node adds one, however small. */
export const LOG_FILES = 4_096;
/** Bytes of one file: the unit of deletion, and of skipping by time. */
export const LOG_FILE_BYTES = 8_388_608;
/** Bytes of one chunk of lines in memory: the longest line fits twice. */
export const LOG_CHUNK_BYTES = 65_536;
/** Chunks of one application that wait for the disk: a second of a program's fastest output. */
export const LOG_WAITING_CHUNKS = 64;
/** Milliseconds that a line waits for others to share its write. A crash of the node loses it. */
export const LOG_WRITE_MS = 50;
/** Milliseconds between attempts to write to a disk that is full or failing: each may be slow. */
export const LOG_RETRY_MS = 1_000;
/** Bytes written between two syncs: more at once would hold up the database's own. */
export const LOG_SYNC_BYTES = 1_048_576;
/** Bytes that logs leave free beyond the database's reserve, so that a deploy still fits. */
export const LOG_SPARE_BYTES = 67_108_864;
/** Milliseconds between checks for files that are too old. Searches hide their lines at once. */
export const LOG_SWEEP_MS = 60_000;
/** Milliseconds that a stopping node waits to write its last lines: a disk may hang. */
export const LOG_STOP_MS = 2_000;

/** Bytes of one read in a search: fewer would spend more time between threads than searching. */
export const LOG_BLOCK_BYTES = 524_288;
/** Milliseconds that one request searches before it replies, so that other work gets its turn. */
export const LOG_SCAN_MS = 25;
/** Lines in one reply: parsing them takes a few milliseconds. */
export const LOG_PAGE_LINES = 1_000;
/** Bytes of stored lines in one reply: they fit a frame even if JSON escapes all of them. */
export const LOG_PAGE_BYTES = 131_072;
/** Characters of a search string: longer than any error message that is worth typing. */
export const GREP_CHARACTERS = 1_024;
/** Milliseconds that a request waits for a new line: long enough to make polling cheap. */
export const LOG_POLL_MS = 10_000;
/** Milliseconds that a member may search without a match: the largest log, at 150 MB/s. */
export const LOG_SEARCH_MS = 120_000;
/** Milliseconds for which a follower collects the members' new lines, to order them by time. */
export const LOG_GATHER_MS = 100;
/** Milliseconds between a follower's looks at the members: a restart takes about as long. */
export const LOG_MEMBERS_MS = 2_000;
