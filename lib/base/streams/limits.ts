/** The bounds of streams, each with its unit and rationale. */

/** Bytes of one chunk as JSON: small enough that a call behind it does not wait long. */
export const CHUNK_BYTES = 65_536;
/** Bytes of credit that the smallest chunk costs, for its envelope and its place in a queue. */
export const MIN_CHUNK_BYTES = 64;
/** Unconsumed bytes at which a sender first waits: part of the protocol, so both ends know it. */
export const WINDOW_BYTES = 262_144;
/** Bytes in the window of a fast reader: enough that sender and reader work at the same time. */
export const WIDE_WINDOW_BYTES = 1_048_576;
/** Milliseconds in which a fast reader consumes that much, and so a call may wait behind it. */
export const WIDE_WINDOW_MS = 20;
/** Streams of one connection with a wide window: they add 12 MiB per direction to its bound. */
export const WIDE_STREAMS = 16;
/** Consumed bytes that are worth a credit message: a quarter of the window. */
export const CREDIT_STEP_BYTES = 65_536;
/** How much longer JSON can get when it is encoded again: `1e20` becomes 21 digits. */
export const REENCODING_FACTOR = 6;
/** Bytes queued on a connection at which chunks wait, well before calls and replies have to. */
export const OUTBOX_BYTES = 262_144;
/** Calls of `send` that wait at once: only a program that does not await them gets there. */
export const WAITING_SENDS = 4_096;
/** Open streams of one client connection: each may buffer a window. */
export const STREAMS_PER_CLIENT = 1_024;
/** Open streams of one member connection: one client cannot use them up. */
export const STREAMS_PER_MEMBER = 4_096;
/** Default milliseconds without progress after which a stream fails: it has no deadline. */
export const STREAM_IDLE_MS = 30_000;
/** Milliseconds for a stream without a timeout, ten years: finite, so deadlines still add up. */
export const STREAM_TIMEOUT_MS = 315_360_000_000;
