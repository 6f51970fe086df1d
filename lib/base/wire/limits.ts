/** Limits of frames. */

/** Bytes of a new connection's read buffer: enough for a call, and idle connections are many. */
export const READ_BUFFER_SMALL_BYTES = 1_024;
/** Bytes of a busy read buffer: 64 kB measured best (256 kB costs 30 % at 1,024 calls). */
export const READ_BUFFER_BYTES = 65_536;
/** Messages in one array frame: past 32 there is nothing to gain. */
export const BATCH_MESSAGES = 32;
/** Characters in one array frame: well below the frame limit, even at 3 bytes each. */
export const BATCH_BYTES = 16_384;
/** Bytes of small fields beside a carried value: they are parsed twice, and in one step. */
export const SMALL_FIELDS_BYTES = 8_192;
/** Characters of a message's type: it is a name, as an error's code is. */
export const TYPE_CHARACTERS = 64;
/** Bytes of members per page, excluding guests: with them the reply still fits a frame. */
export const MEMBERS_PAGE_BYTES = 524_288;
/** Samples of metrics that travel with their names and labels: about 100 bytes each. */
export const PLAIN_SAMPLES = 8_192;
