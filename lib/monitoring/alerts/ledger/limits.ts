/** The delays, backoffs and size limits that decide when an alert is sent. */

/** Milliseconds that a problem must last before it alerts: restarts and elections take less. */
export const WAIT_MS = 60_000;
/**
 * Milliseconds that a problem gets to clear once its cause, which has alerted, is over. After that
 * it alerts by itself. A crash loop takes two minutes to clear.
 */
export const RECOVERY_WAIT_MS = 180_000;
/**
 * Milliseconds for which a problem that cleared before its alert is remembered. If it returns by
 * then, its durations add up towards `WAIT_MS`, so that a reboot loop alerts.
 */
export const RELAPSE_MS = 300_000;
/**
 * Percent of the time between two outages that is subtracted from their summed duration, so that
 * rare, short outages never alert.
 */
export const DECAY_PERCENT = 10;
/** Milliseconds that a problem must be gone to be resolved: a program runs between its crashes. */
export const CLEAR_MS = 30_000;
/** Recent resolutions of a problem that do not count as flapping: a repair may take a few tries. */
export const TOLERATED_RESOLUTIONS = 2;
/** Factor on `CLEAR_MS` for each further resolution, so a flapping problem sends few messages. */
export const FLAP_FACTOR = 8;
/** Milliseconds at which that backoff is capped: that allows at most four resolutions a day. */
export const LONGEST_CLEAR_MS = 6 * 3_600_000;
/** Milliseconds for which a resolution counts as recent: a fault may return every night. */
export const FLAP_MEMORY_MS = 86_400_000;
/** Milliseconds between reminders: more frequent ones get ignored. */
export const REMINDER_MS = 86_400_000;
/**
 * Milliseconds that a problem must last to alert again, if it cleared and returned before its
 * resolution was sent. A reboot takes less.
 */
export const REPEAT_WAIT_MS = 180_000;
/** Milliseconds up to which `REPEAT_WAIT_MS` doubles: an hour's outage always deserves an alert. */
export const LONGEST_REPEAT_WAIT_MS = 3_600_000;
/** Messages that the rate limit allows in a burst: a few incidents and their resolutions. */
export const MESSAGE_BURST = 6;
/** Milliseconds between messages after a burst: that makes 144 a day, and ntfy.sh allows 250. */
export const MESSAGE_INTERVAL_MS = 600_000;
/** Entries in each of the ledger's lists: with the etcd backend, they must all fit in one key. */
export const TRACKED = 384;
/** Tracked problems of one kind (`code`), so that failing programs leave room for a dead host. */
export const TRACKED_PER_CODE = 64;
/** Problems that one message describes. For the rest, it gives only their number. */
export const MESSAGE_ITEMS = 10;
/** Consequences that a message lists under each problem: `muster status` shows the rest. */
export const ITEM_EFFECTS = 5;
/** Characters of one line in a message, so that a problem with its effects fits any channel. */
export const ALERT_LINE_CHARACTERS = 240;
/** Messages that wait for failing channels. The oldest is dropped first. */
export const OUTBOX_MESSAGES = 16;
