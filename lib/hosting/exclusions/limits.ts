/** The bounds of reading a project, each with its unit and rationale. */

/** Bytes of a repository's index: two million files. */
export const GIT_INDEX_BYTES = 268_435_456;
/** Bytes at the start of a file that tell its kind: they hold the schema of a database. */
export const HEAD_BYTES = 65_536;
/** Bytes that a search for tokens carries over to the next piece: a token in UTF-16. */
export const TOKEN_BYTES = 252;
