/** The bounds of the state on etcd, each with its unit and why that number. */

// ---- what etcd takes ----

/** Operations of one transaction, those of nested ones counted with it: etcd's default. */
export const ETCD_OPERATIONS = 128;
/** Operations that are left for a command: its stamp takes two. */
export const STAMPED_OPERATIONS = 126;
/** Seconds of the shortest lease: etcd grants no less with its default timing. */
export const SHORTEST_LEASE_S = 2;

// ---- requests ----

/**
 * Requests about single keys under way at once: those that come then go together. A few writers
 * need not wait for each other, and more cost etcd and this process less so.
 */
export const SINGLE_REQUESTS = 4;
/** Commands that go together: each is one operation of 128, and the parts of one up to four. */
export const GATHERED = 100;
/** Bytes of their values, unless one alone has more: a tenth of what etcd takes at once. */
export const GATHERED_BYTES = 131_072;

/** Milliseconds between two tries of a request: an etcd that starts or elects takes longer. */
export const RETRY_MS = 50;
/** Milliseconds that one try may take: an etcd that lost its leader has another one by then. */
export const TRY_MS = 2_000;
/**
 * Milliseconds that are left when nothing is tried any more: a try of a few would only blame an
 * endpoint that is well.
 */
export const LAST_TRY_MS = 100;
/** Milliseconds that a node which starts waits for etcd: one that runs answers in a few. */
export const START_MS = 5_000;
/** Times that a command is reckoned anew, since others changed what it read: few have to twice. */
export const ROUNDS = 16;
/**
 * Milliseconds of silence after which a node's session ends: as where the members keep the state.
 */
export const OWN_SESSION_MS = 60_000;
/** Sessions of programs whose leases a node keeps in mind: any of them may be forgotten. */
export const KNOWN_SESSIONS = 10_000;
/** Claims to one lock at once: a holder, and as many waiters as on the members themselves. */
export const LOCK_CLAIMS = 1_025;

// ---- watches ----

/** Watches of etcd at once: each is a few hundred bytes here, and more there. */
export const ETCD_WATCHES = 10_000;
/**
 * Milliseconds that a watch outlives its question: a client that follows keys asks again at once.
 */
export const WATCH_LINGER_MS = 5_000;
/** Bytes of changes that wait for who asked for them: what comes then is read again later. */
export const WATCH_BUFFER_BYTES = 4_194_304;
/** Milliseconds until a broken stream is opened again, at first: most endpoints are there. */
export const STREAM_RETRY_MS = 50;
/** Milliseconds that this grows to: short beside what an etcd takes to start. */
export const STREAM_LONGEST_RETRY_MS = 1_000;
/** Milliseconds until a silent stream is asked whether it lives: rare enough to cost nothing. */
export const STREAM_PROBE_MS = 5_000;

// ---- who leads ----

/** Milliseconds until a candidate that did not win stands again: the winner is known by then. */
export const CAMPAIGN_PAUSE_MS = 200;
/**
 * Milliseconds for which others let the member lead that was named: it hears of it when they do,
 * and needs two requests.
 */
export const TRANSFER_PAUSE_MS = 2_000;
/** Milliseconds within which another has to lead: past that nobody seems to be able to. */
export const TRANSFER_MS = 5_000;
