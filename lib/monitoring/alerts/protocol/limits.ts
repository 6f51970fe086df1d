/** Limits on the requests of `muster alerts`. */

/** Characters of a channel's URL: signed webhook URLs have a few hundred. */
export const CHANNEL_URL_CHARACTERS = 2_048;
/** Characters of a channel's CA certificates: room for a chain. */
export const CHANNEL_CA_CHARACTERS = 8_192;
/** Milliseconds for which alerts can be silenced at most, so that a forgotten silence ends. */
export const LONGEST_SILENCE_MS = 30 * 86_400_000;
/**
 * Milliseconds for an operator's request, which may have to wait for an election, a test message
 * and the creation of the key that encrypts secrets.
 */
export const ALERTS_REQUEST_MS = 30_000;
