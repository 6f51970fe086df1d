/**
 * The bounds of standbys, each with its unit and rationale. The *holder* of an application's
 * volumes runs programs under a *lease*, and sends *rounds* (copies of the files) to the standby.
 * In a *handover*, the two swap roles.
 */

/** Milliseconds between renewals of a holder's lease: several can fail during an election. */
export const LEASE_RENEW_MS = 2_000;
/** Milliseconds that a lease lasts, from when it was requested: enough for several renewals. */
export const HOLDER_LEASE_MS = 11_000;
/** Milliseconds until a lease counts as ended: the watchdogs that enforce it may be late. */
export const LEASE_EXPIRY_MS = HOLDER_LEASE_MS + 4_000;
/** Milliseconds for one renewal, so that a second attempt fits into the lease. */
export const LEASE_CALL_MS = 4_500;
/** Milliseconds of lease needed to start a first process: enough for one renewal before it ends. */
export const LEASE_START_MS = 5_000;
/** Milliseconds without a renewal until a holder counts as silent: two have been missed. */
export const HOLDER_SILENT_MS = 5_000;
/** Milliseconds until an absent standby is replaced: a slow reboot should not cost a full copy. */
export const STANDBY_REPLACE_MS = 300_000;
/**
 * Milliseconds until a drained and stopped standby is replaced: as long as `machine reboot` waits.
 */
export const DRAINED_STANDBY_REPLACE_MS = 900_000;
/** Milliseconds for a standby's node to report after it has joined: a booting host is busy. */
export const STANDBY_START_MS = 60_000;
/** Milliseconds for a standby to describe its round: a restarted holder waits this long for it. */
export const DESCRIBE_MS = 3_000;
/** Milliseconds from a change until its round, in which a response usually asks for one. */
export const ROUND_DELAY_MS = 500;
/**
 * Factor from a pause to the next round, up to the interval, so that programs pause 2 % at most.
 */
export const PAUSE_REST_FACTOR = 50;
/** Milliseconds between rounds without a change: they carry logs, and show that both disks work. */
export const ROUND_INTERVAL_MS = 10_000;
/** Factor from a round's duration to its interval, so that rounds run a fifth of the time. */
export const ROUND_REST_FACTOR = 5;
/** Milliseconds that a response waits for its round, before the standby counts as behind. */
export const HOLD_MS = 2_000;
/** Milliseconds for a round after which responses wait again: half of `HOLD_MS`, as a margin. */
export const QUICK_ROUND_MS = 1_000;
/** Milliseconds for which a standby stays behind at first: a brief fault should cost little. */
export const RESYNC_FIRST_MS = 2_000;
/** Factor by which that time grows, so that a file that is too large stalls few responses. */
export const RESYNC_FACTOR = 4;
/** Milliseconds to which it grows at most, since a failover needs a command meanwhile. */
export const RESYNC_MAX_MS = 300_000;
/** Milliseconds in sync after which that time resets: one stall a minute is tolerable. */
export const STABLE_SYNC_MS = 60_000;
/** Milliseconds from a slow round to the next try, at most: each may pause the programs for 1 s. */
export const RESYNC_REST_MS = 15_000;
/** Milliseconds behind until that is a problem: it outlasts two back-offs, and a node's restart. */
export const STAYS_BEHIND_MS = 30_000;
/** Milliseconds of waiting from which a response counts as slow: a visitor notices that. */
export const SLOW_HOLD_MS = 250;
/** Milliseconds of waiting for a large file that count as a stall: half a quick round. */
export const STALLED_HOLD_MS = 500;
/** Stalls until a standby counts as behind: one large upload may cause two. */
export const STALLS = 3;
/** Milliseconds for which a stall counts toward those: quick rounds may come between them. */
export const STALLS_MS = 15_000;
/** Milliseconds for which a slow file is named: longer than `RESYNC_MAX_MS`, to leave no gap. */
export const SLOW_FILE_MS = 360_000;
/** Milliseconds for which a handover may keep programs stopped: as long as a stuck move. */
export const HANDOVER_STOP_MS = 600_000;
/** Milliseconds between checks for a step of a handover, while requests are waiting. */
export const HANDOVER_POLL_MS = 25;
/** Milliseconds that a handover waits for a command on the volumes, while clients are waiting. */
export const HANDOVER_COMMAND_MS = 5_000;
/** Rounds set aside before possible data loss, per volume and cause: the first and latest two. */
export const KEPT_ROUNDS = 3;
/** Milliseconds of failures until a standby is replaced: time for an operator to free its disk. */
export const FAILING_STANDBY_REPLACE_MS = 120_000;
/** Milliseconds for which a member on which rounds have failed is avoided: it would fail again. */
export const FAILED_STANDBY_AVOID_MS = 3_600_000;
