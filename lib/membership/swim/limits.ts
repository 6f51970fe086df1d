/** The bounds of membership that nothing else needs, each with its unit and why that number. */

/**
 * Milliseconds that a member which was stopped gets at most in addition, when it is silent again.
 */
export const STALL_MAX_MS = 10_000;
/** Milliseconds for which it gets them: what stops a machine twice does so within a minute. */
export const STALL_REMEMBERED_MS = 60_000;
/**
 * Probe periods for which a member is new: machines on which many nodes start at once are busy for
 * some ten seconds.
 */
export const NEW_PERIODS = 30;
/** New members that are a crowd: fewer keep no machine busy for long. */
export const CROWD = 8;
/**
 * Probe periods that each member of a crowd gets in addition when it is silent: with the shortest
 * suspicion it may be stopped for 5 s in the `lan` profile.
 */
export const CROWD_PATIENCE_PERIODS = 8;
/**
 * Milliseconds between two warnings that a member refuses our dials although others reach it: a
 * person reads the first.
 */
export const OUT_OF_REACH_TOLD_MS = 600_000;
/**
 * Milliseconds for which the address of a member that went is dialled every `RETURN_DIAL_MS`: an
 * hour, in which a person starts it anew.
 */
export const RETURN_WATCH_MS = 3_600_000;
/**
 * Milliseconds after which it is dialled half as often: most that are started anew are by then, and
 * one dial still falls into the wait of a founder.
 */
export const RETURN_OFTEN_MS = 600_000;
/** Such addresses that one member dials, the latest ones: 20 dials a second are 0.4 % of a core. */
export const RETURNS_WATCHED = 4;
/** Such addresses that a whole cluster dials, the latest ones: at most 320 dials a second. */
export const RETURNS_KNOWN = 64;
/**
 * Probes in a row that only helpers get an answer to, until the links to that member are replaced:
 * one may be a slow moment.
 */
export const INDIRECT_ACKS = 2;
/**
 * Times that its links were replaced, and nothing came over them, until a member that others reach
 * is taken for one that this node does not: the first may have been during a cut that is over.
 */
export const VAIN_RELINKS = 3;
/**
 * How much an incarnation may rise without being suspicious: a member that is suspected all the
 * time refutes so often in an hour. What exceeds it is a leap, and rare.
 */
export const INCARNATION_STEP = 1_000;
/**
 * Milliseconds between two leaps that are believed of others: a member that is lied about can
 * follow, as its own word may leap twice as often.
 */
export const LEAP_PAUSE_MS = 30_000;
/** Dead and left members that a node remembers: a hundred restarts a day of ten nodes. */
export const GONE_MEMBERS = 1_024;
/** Dead members that are looked for after that, the last ones: any of them leads to all others. */
export const FORGOTTEN_DEAD = 16;
/**
 * Milliseconds for which a dead or left member is remembered: 24 hours, a night and a working day.
 */
export const DEAD_RECORD_MS = 86_400_000;
/** Characters of JSON of the records that ride on one message: two records of the largest size. */
export const GOSSIP_BYTES = 16_384;
/** Shares into which a view is cut at most: 4 records each up to 4,096 members. */
export const SYNC_SHARES = 1_024;
/** Records in one page of `sync-records`: the work of one message is bounded. */
export const SYNC_RECORDS = 1_024;
/** Accusers that one record names: two of them decide already. */
export const ACCUSERS_MAX = 8;
/** Characters of a record's cause: a sentence. */
export const CAUSE_CHARACTERS = 200;
/**
 * Milliseconds after its start in which a member of a secured cluster gives way to another of its
 * name: news of both is everywhere by then.
 */
export const NEWCOMER_MS = 10_000;
/** Earlier members of its name that one record lists: more than ever come back to claim it. */
export const REPLACED_MAX = 8;
/** Tags of one member: the user's 64 and Muster's own. `METADATA_BYTES` bounds them too. */
export const TAGS_MAX = 80;
/** Services of one member; `METADATA_BYTES` bounds them too. */
export const SERVICES_MAX = 256;
/** Steps in the history of one member: enough for a day of trouble, 4 kB. */
export const HISTORY_EVENTS = 32;
/** Probes that a helper has under way at once: it remembers each until it is answered. */
export const RELAYS_MAX = 256;
/** Repeated dials, in a row, of a member whose address refuses; then only the suspicion decides. */
export const REFUSED_RETRIES = 8;
/**
 * Members that a leaving one tells directly in clusters past `LINKS_TO_ALL`; gossip does the rest.
 */
export const LEAVE_WITNESSES = 8;
/**
 * Bytes of JSON of the records in one page of an exchange: one page a round trip, and nothing
 * urgent waits long.
 */
export const SYNC_BYTES = 262_144;
/** Member records in the answer to a join; the full exchange that follows brings the rest. */
export const JOINED_RECORDS = 512;
