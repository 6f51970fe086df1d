/** Socket limits, each with its unit and reason. */

/** Milliseconds that one link reads before it yields: ten flooding links then cost 20 ms. */
export const READ_SLICE_MS = 2;
/** Milliseconds that a write may stall: a peer that swaps or pauses resumes within seconds. */
export const WRITE_STALL_MS = 10_000;
/** Inbound connections at once: each costs some kB, and a process has a bounded number of files. */
export const CONNECTIONS = 4_096;
/**
 * Bytes of a frame from an unauthenticated peer: enough for a certificate request, while thousands
 * of such peers take only tens of MB.
 */
export const STRANGER_FRAME_BYTES = 32_768;
/** Bytes read in total from an unauthenticated peer: a hello and a few certificate requests. */
export const STRANGER_BYTES = 65_536;
/** Bytes queued for an unauthenticated peer: as many as it may send. */
export const STRANGER_QUEUE_BYTES = 65_536;
/**
 * Unauthenticated links at once: each takes about 80 kB. Beyond this the oldest is closed, so that
 * a new peer always finds room.
 */
export const STRANGERS_AT_ONCE = 256;
