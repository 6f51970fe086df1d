/** Milliseconds that a problem must last to be sent: restarts and elections take less. */
export const WAIT_MS = 60_000;
/** Milliseconds of that wait once its cause is gone: a crash loop takes two minutes to clear. */
export const RECOVERY_WAIT_MS = 180_000;
/** Milliseconds between outages that still add up to that wait, as in a reboot loop. */
export const RELAPSE_MS = 300_000;
/** Percent of the time between outages that is taken off their sum, so rare ones never add up. */
export const DECAY_PERCENT = 10;
/** Milliseconds that it must be gone to have ended, since a crashing program runs in between. */
export const CLEAR_MS = 30_000;
/** Recent ends that are not yet flapping: a repair may take a few attempts. */
export const TOLERATED_ENDS = 2;
/** Factor on that wait for each further end, so that a flapping problem sends few messages. */
export const FLAP_FACTOR = 8;
/** Milliseconds of the longest such wait: at most four ends a day. */
export const LONGEST_CLEAR_MS = 6 * 3_600_000;
/** Milliseconds for which an end counts as recent: a fault may return every night. */
export const FLAP_MEMORY_MS = 86_400_000;
/** Milliseconds between reminders: more frequent ones get ignored. */
export const REMINDER_MS = 86_400_000;
/** Milliseconds that an open problem must be back to be sent again: longer than a reboot. */
export const REPEAT_WAIT_MS = 180_000;
/** Milliseconds up to which that doubles with each message: such an outage is always news. */
export const LONGEST_REPEAT_WAIT_MS = 3_600_000;
/** Messages that may follow each other closely: enough for a few incidents and their ends. */
export const MESSAGE_BURST = 6;
/** Milliseconds between messages beyond those: 144 a day, and ntfy.sh allows 250. */
export const MESSAGE_INTERVAL_MS = 600_000;
/** Problems that are tracked, and likewise ends and events: with etcd, the table is one key. */
export const TRACKED = 384;
/** Tracked problems with one code, so that failing programs leave room for a dead host. */
export const TRACKED_PER_CODE = 64;
/** Problems that one message describes. It counts the others. */
export const MESSAGE_ITEMS = 10;
/** Effects that it lists for each: `muster status` has the rest. */
export const ITEM_EFFECTS = 5;
/** Characters of one line in a message, so that a problem with its effects fits any channel. */
export const LINE_CHARACTERS = 240;
/** Messages that wait for failing channels. The oldest is dropped first. */
export const OUTBOX_MESSAGES = 16;
