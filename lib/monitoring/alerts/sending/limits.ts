/** Intervals, timeouts and size limits for sending alerts. */

/** Milliseconds between polls for problems: a dead host must be reported within 90 s. */
export const ALERTS_TICK_MS = 5_000;
/** Milliseconds for a member's answer, so that a silent one does not delay the next poll. */
export const MEMBER_CALL_MS = 3_000;
/** Milliseconds that deliveries wait for their message to be stored: a disk may be full. */
export const SAVE_WAIT_MS = 2_000;
/** Milliseconds between pings to a heartbeat monitor: the shortest period that most offer. */
export const HEARTBEAT_MS = 60_000;
/** Milliseconds between messages to one channel: Slack allows one a second. */
export const MESSAGE_GAP_MS = 1_000;
/** Milliseconds before the first retry: ntfy allows one request in five seconds. */
export const ALERT_FIRST_RETRY_MS = 5_000;
/** Milliseconds at which retry backoff is capped, so a recovered channel waits no longer. */
export const ALERT_LONGEST_RETRY_MS = 300_000;
/** Milliseconds of the longest `Retry-After` that is obeyed, since it may be wrong. */
export const LONGEST_PAUSE_MS = 3_600_000;
/** Channels of a cluster: each gets every message. */
export const CHANNELS = 16;
/** Silences that may be active at once: operators set them by hand, so there are few. */
export const SILENCES = 64;
/** Requests in flight on the master: operators send them by hand, so there are few. */
export const REQUESTS_WAITING = 16;
/** Bytes that are read from the file that records a lost majority: it holds a single problem. */
export const LOSS_FILE_BYTES = 8_192;
