/** The bounds of links that nothing else needs, each with its unit and why that number. */

/**
 * Members to which links are kept when there are more than `LINKS_TO_ALL`: a hundred nodes on two
 * cores that dialled each other anew for every second message had no time for anything else. An
 * idle link costs some kB, and an answer every 15 s.
 */
export const LINKED_MEMBERS = 128;
/**
 * Milliseconds before a member whose address refused a dial is dialled again: a process that is
 * started anew takes longer. The time doubles with each refusal.
 */
export const DIAL_BACK_OFF_SHORTEST_MS = 50;
/** Milliseconds that the doubled time is at most: a way that is mended is used again as soon. */
export const DIAL_BACK_OFF_LONGEST_MS = 2_000;
/**
 * Milliseconds before an address where an occupant listens is dialled again for the first time. The
 * time doubles up to `OCCUPANT_REDIAL_MS`: so an occupant that has gone is noticed, at the latest,
 * after as long as it was there.
 */
export const OCCUPANT_REDIAL_SHORTEST_MS = 1_000;
/** Addresses of occupants that are remembered: more than there are in any cluster. */
export const OCCUPANTS = 1_024;
/** Occupants to each of which a link is held, to see it end: more than are met at once. */
export const OCCUPANTS_WATCHED = 16;
/** Members whose refused dials are remembered: more than refuse at once in any cluster. */
export const DIAL_BACK_OFF_MEMBERS = 1_024;
/**
 * Milliseconds between two warnings that no file is left for a connection, and for which `status`
 * says so: a person needs to read it once.
 */
export const OUT_OF_FILES_TOLD_MS = 60_000;
/**
 * Milliseconds for which a control link waits for the welcome of a member that took the connection
 * and is late: more than a busy machine keeps a process waiting. If it closed the link and dialled
 * anew, that member would answer one hello after the other for nobody: a hundred nodes on two cores
 * did little else.
 */
export const LATE_WELCOME_MS = 10_000;
/**
 * Milliseconds of silence after which a link is asked whether it is alive: a third of
 * `LINK_IDLE_MS`.
 */
export const KEEP_ALIVE_MS = 15_000;
/** Milliseconds of silence after which a link is closed: two unanswered questions. */
export const LINK_IDLE_MS = 45_000;
/**
 * Milliseconds after which a person's silent line connection is closed: five minutes, in which a
 * person thinks or reads.
 */
export const LINES_IDLE_MS = 300_000;
/**
 * Programs that use the cluster through one node at once: they leave a quarter of its connections
 * to the members, without whom it could not serve any of them.
 */
export const CLIENTS = 3_072;
/** Milliseconds for which a node that starts waits for its port, if another program has it. */
export const PORT_FREED_MS = 500;
/** Milliseconds between two tries to listen there: a port is mostly free again within 20. */
export const LISTEN_AGAIN_MS = 10;
/** Messages that wait for a control link to be made; gossip repeats what is dropped. */
export const CONTROL_QUEUE_MESSAGES = 64;
/**
 * Milliseconds for which a secured cluster keeps the link of who has not shown who it is: twice as
 * long as a request to be let in may take. With the handshakes that strangers may begin, they never
 * have more than half of all connections.
 */
export const STRANGER_MS = 10_000;
/** Milliseconds for a name lookup: a resolver asks its second server after five seconds. */
export const LOOKUP_MS = 6_000;
/** Addresses of one name that are used: the most that `--expect` takes, in both IP versions. */
export const ADDRESSES_PER_NAME = 128;
/** Milliseconds between checks of a client with offers or groups: it is back as soon. */
export const CLIENT_CHECK_MS = 1_000;
/** Silent checks until it is passed over, with a ping halfway: before it reconnects elsewhere. */
export const CLIENT_SILENT_CHECKS = 4;
