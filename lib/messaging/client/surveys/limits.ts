/** Limits of surveys, each with its unit and reason. */

/** Members queried at once: within a laptop's file descriptors and memory. */
export const MEMBERS_ASKED = 64;
/** Milliseconds that a member has to answer: a busy one takes tens. */
export const ASKED_MS = 2_000;
/** Milliseconds for that answer before a change, which must not miss a member that pauses. */
export const ASKED_BEFORE_CHANGE_MS = 10_000;
/** Percent of a timeout that this longer wait may take: the change itself needs the rest. */
export const ASKED_BEFORE_CHANGE_PERCENT = 25;
/**
 * Members up to which pairwise round-trip times are reported: more are unreadable, and 200 members
 * would produce a megabyte a second.
 */
export const ROUND_TRIP_MEMBERS = 24;
/** Pages of locks or leases: enough for the largest possible state. */
export const LOCK_PAGES = 1_024;
/**
 * Milliseconds for a quorum read, after which a node is reported as having no quorum: the loss
 * shows within a second.
 */
export const QUORUM_READ_MS = 700;
/** Milliseconds for a quorum read with the `wan` profile: two round trips and a margin. */
export const WAN_QUORUM_READ_MS = 2_000;

/** The most services that an error lists by name: a few lines of a terminal. */
export const SERVICES_NAMED = 20;

/** Milliseconds for reading a route to improve an error, which must not wait for an election. */
export const ROUTE_LOOKUP_MS = 1_000;
/** Milliseconds to wait for a started program to run: a dead member's lock expires within 15 s. */
export const START_WAIT_MS = 20_000;
/** Milliseconds between two surveys during that wait: short for a person, light on members. */
export const START_POLL_MS = 500;
/** Milliseconds between two looks at the copies of a program: as often as nodes ask them. */
export const COPIES_CHECK_MS = 500;
/** Milliseconds for a restarted copy to be ready again: a crash recovery and a failover. */
export const COPIES_RETURN_MS = 300_000;
