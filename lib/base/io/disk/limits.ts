/** The bounds of a node's disk space, each with its unit and rationale. */

/**
 * Bytes of the disk that blobs and releases leave to the node, or half of a smaller disk: room for
 * the log between two snapshots, for the next snapshot's index, and for puts accepted already.
 */
export const HEADROOM_BYTES = 268_435_456;
/** Bytes of that which are allocated, or a quarter of a smaller disk: twice the longest log. */
export const RESERVE_BYTES = 134_217_728;
/** The reserve divided by this is in the WAL: four times the WAL's usual size. */
export const WAL_DIVISOR = 8;
/** Empty files in the reserve, for their inodes: enough for dozens of cleanup commands. */
export const RESERVE_FILES = 128;
/** Those that only a start may use, which needs about four. */
export const START_FILES = 32;
/** Free bytes from which the reserve can wait, since they take a while to fill. */
export const AMPLE_BYTES = 2_147_483_648;
/** Milliseconds until a new node on such a disk allocates it: a throwaway node never does. */
export const RESERVE_DELAY_MS = 60_000;
/** Milliseconds for which a busy disk can postpone that: it may never be quiet. */
export const BUSY_RESERVE_DELAY_MS = 300_000;
/** Bytes that a running node adds to its reserve at a time, which takes a few milliseconds. */
export const REFILL_BYTES = 8_388_608;
/** Bytes that are released at a time, since a program may take them first. */
export const RESERVE_STEP_BYTES = 65_536;
/** Releases that may be lost in that way before a write fails, or is postponed. */
export const RELEASE_ATTEMPTS = 16;
/** A start's release as a percentage of its last: those attempts reach the whole reserve. */
export const START_RELEASE_PERCENT = 160;
/** Milliseconds of a sync that mark the host as busy: ten times what a cloud volume takes. */
export const BUSY_SYNC_MS = 100;
/** Milliseconds for which optional work then waits, since even creating a file may block. */
export const BUSY_PAUSE_MS = 10_000;
/** How much longer the WAL may grow on a busy host: to half of its padding. */
export const BUSY_WAL_FACTOR = 2;
/** Milliseconds for which pages count as cached once read: a busy host evicts them in seconds. */
export const PREFETCH_MS = 500;
/** Bytes of the WAL that are read ahead: dozens of commits. Faster writers keep it all cached. */
export const PREFETCH_BYTES = 262_144;
/** Inodes that images leave free, or half of a disk with fewer: a release with its packages. */
export const HEADROOM_INODES = 100_000;
/** Bytes of a tree's snapshot: 4,000 of the longest usable paths. A program can make longer. */
export const TREE_SNAPSHOT_BYTES = 16_777_216;
