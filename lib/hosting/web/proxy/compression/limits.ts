/** Bytes of the smallest body that is compressed, as in Caddy: less fits one packet anyway. */
export const COMPRESSED_LEAST_BYTES = 512;
/** The level of zlib. The next takes a third more time, for 5 to 10 % fewer bytes. */
export const GZIP_LEVEL = 2;
/** Bytes of a *piece*, the part of a body compressed at once: the most a stored block holds. */
export const GZIP_PIECE_BYTES = 65_535;
/** Milliseconds that a smaller piece waits for more, since servers write a page in many chunks. */
export const GZIP_GATHER_MS = 5;
/** Threads that compress, each of about 20 MB: the event loop could not feed more. */
export const GZIP_THREADS = 2;
/** File descriptors that must be free before a thread starts, with a wide margin. */
export const GZIP_THREAD_FILES = 32;
/** Waiting pieces that make a thread busy: a few milliseconds. */
export const GZIP_BUSY_PIECES = 8;
/** Responses that wait for the threads, beyond which new ones stay plain: about 20 ms of work. */
export const GZIP_SLOTS = 64;
/** Waiting responses beyond which one of long or unknown length stays plain. This bounds memory. */
export const GZIP_LONG_SLOTS = 32;
/** Bytes of a slot, which holds a piece and then its output: at worst nine bits for each byte. */
export const GZIP_SLOT_BYTES = 77_824;
/** Bytes of a body that are compressed without waiting for a turn: two pieces, so most pages. */
export const GZIP_UNPACED_BYTES = 131_070;
/** Pieces of longer bodies in one turn. Reading and passing them on takes under a millisecond. */
export const GZIP_TURN_PIECES = 4;
/** Milliseconds between turns, so that the event loop rests and polls its sockets. */
export const GZIP_TURN_MS = 1;
