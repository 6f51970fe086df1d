/** Limits on guests. */

/** Guests per connection: each costs every member a message and a log line. */
export const GUESTS_PER_LINK = 64;
/** The newest guests kept per host member: guests never announce that they leave. */
export const GUESTS = 16;
/** The newest guests kept in total: they are in every `members` reply and `joined` message. */
export const GUESTS_KNOWN = 256;
/**
 * Milliseconds between announcements of a node's guests, for members that missed the first or
 * declared this node dead meanwhile.
 */
export const GUESTS_TOLD_MS = 30_000;
