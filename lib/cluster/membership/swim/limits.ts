/** SWIM's limits, each with its unit and rationale. */

/** The most extra suspicion time, in milliseconds, for a member that reported a pause. */
export const STALL_MAX_MS = 10_000;
/** Milliseconds for which that extra time applies: repeated pauses come within a minute. */
export const STALL_REMEMBERED_MS = 60_000;
/** Probe periods for which a member is new. Starting many nodes loads a machine for about 10 s. */
export const NEW_PERIODS = 30;
/** New members that count as a mass start. Fewer do not keep a machine busy for long. */
export const CROWD = 8;
/**
 * Extra probe periods of suspicion for each member of a mass start. With the shortest suspicion, it
 * may then pause for 5 s in the `lan` profile.
 */
export const CROWD_PATIENCE_PERIODS = 8;
/** Milliseconds between warnings that a member is unreachable, so as not to flood the log. */
export const OUT_OF_REACH_TOLD_MS = 600_000;
/**
 * Milliseconds for which a gone member's address is dialled every `RETURN_DIAL_MS`: an hour, enough
 * for an operator to restart it.
 */
export const RETURN_WATCH_MS = 3_600_000;
/**
 * Milliseconds after which it is dialled half as often. Most restarts come sooner, and one dial
 * still falls within a founder's wait.
 */
export const RETURN_OFTEN_MS = 600_000;
/** Such addresses dialled per member, most recent first: 20 dials a second use 0.4 % of a core. */
export const RETURNS_WATCHED = 4;
/** Such addresses dialled per cluster, most recent first: at most 320 dials a second. */
export const RETURNS_KNOWN = 64;
/** Consecutive probes answered only through helpers before we reconnect. One may be a fluke. */
export const INDIRECT_ACKS = 2;
/**
 * Reconnects with no data before a member that others reach counts as out of our reach. The first
 * may have happened during a partition that has since healed.
 */
export const VAIN_RELINKS = 3;
/**
 * The largest plausible increase of an incarnation: an hour of constant refutation. A larger one is
 * a *leap*.
 */
export const INCARNATION_STEP = 1_000;
/**
 * Milliseconds between accepted leaps about another member. The victim of a false leap can catch
 * up, since it may leap twice as often.
 */
export const LEAP_PAUSE_MS = 30_000;
/** Dead and left members that a node remembers: a hundred restarts a day of ten nodes. */
export const GONE_MEMBERS = 1_024;
/** Dead members still contacted after their records are dropped. Any one leads to all others. */
export const FORGOTTEN_DEAD = 16;
/** Milliseconds for which a dead or left member is remembered: a night and a working day. */
export const DEAD_RECORD_MS = 86_400_000;
/** Characters of JSON piggybacked on one message: two records of the largest size. */
export const GOSSIP_BYTES = 16_384;
/** The most shares of a view: 4 records each, up to 4,096 members. */
export const SYNC_SHARES = 1_024;
/** Records per `sync-records` page. Bounds the work caused by one message. */
export const SYNC_RECORDS = 1_024;
/** Accusers listed in one record. Two are already enough for a verdict. */
export const ACCUSERS_MAX = 8;
/** Characters of a record's cause: a sentence. */
export const CAUSE_CHARACTERS = 200;
/**
 * Milliseconds after startup in which a member of a secured cluster yields a duplicate name. Both
 * records have spread by then.
 */
export const NEWCOMER_MS = 10_000;
/** Earlier holders of its name that a record lists: more than ever return to claim it. */
export const REPLACED_MAX = 8;
/** Tags of one member: the user's 64 and Muster's own. `METADATA_BYTES` bounds them too. */
export const TAGS_MAX = 80;
/** Services of one member; `METADATA_BYTES` bounds them too. */
export const SERVICES_MAX = 256;
/** Events in one member's history: enough for a day of trouble, 4 kB. */
export const HISTORY_EVENTS = 32;
/** Indirect probes that a helper has in flight. Bounds memory. */
export const RELAYS_MAX = 256;
/** Consecutive redials of an address that refuses. After that, only the suspicion decides. */
export const REFUSED_RETRIES = 8;
/** Members notified directly of a leave in clusters over `LINKS_TO_ALL`. Gossip does the rest. */
export const LEAVE_WITNESSES = 8;
/** Bytes of JSON per sync page: small enough not to delay urgent messages. */
export const SYNC_BYTES = 262_144;
/** Member records in the reply to a join. The sync that follows brings the rest. */
export const JOINED_RECORDS = 512;
