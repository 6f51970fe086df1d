/**
 * Milliseconds to wait for a connection's first byte: a silent one occupies a slot. A process takes
 * 0.1 s of CPU to send its first ClientHello, and TCP may take 1 s to resend a lost one.
 */
export const TLS_FIRST_BYTE_MS = 3_000;
/** Handshakes in progress, most of them waiting: each takes about 50 kB. */
export const HANDSHAKES_AT_ONCE = 256;
/** Of those, the slots reserved for members' addresses, so that others cannot lock them out. */
export const HANDSHAKES_FOR_MEMBERS = 64;
/**
 * Handshakes at once per non-member address: a third of the unreserved slots, and as many programs
 * as one machine starts together.
 */
export const HANDSHAKES_PER_ADDRESS = 64;
/** Percent of the time for all non-member handshakes: the rest is for members. */
export const HANDSHAKE_PERCENT = 25;
/** Milliseconds allowed beyond that share, so that a small burst does not wait. */
export const HANDSHAKE_BURST_MS = 50;
/**
 * Milliseconds charged at least per handshake read: this allows about 100 handshakes a second,
 * since `node:tls` keeps failed ones for a while.
 */
export const HANDSHAKE_PIECE_MS = 1;
/** The chain length at which no certificate is parsed: one more than verification allows. */
export const CERTIFICATES_READ = 8;
