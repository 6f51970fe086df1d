/** The bounds on reading a Compose project, each with its unit and rationale. */

/** Milliseconds for one run of the parser: it takes 100, unless it fetches a remote `include`. */
export const PARSER_MS = 120_000;
/** Bytes of the parser's output: as much as all applications may have in their files. */
export const PARSER_OUTPUT_BYTES = 16_777_216;
/** Bytes of a mounted file that is read: the size of the largest secret. */
export const TEXT_BYTES = 65_536;
/** Bytes of a `.conf` file with its comments. The one that comes with Redis has over 100 kB. */
export const COMMENTED_BYTES = 262_144;
/** Entries of a mounted directory that are examined: a configuration has far fewer. */
export const EXAMINED_ENTRIES = 256;
