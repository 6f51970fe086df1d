/**
 * Authorities from before the present one to which its members' certificates lead: a token lasts
 * for three changes, which are years apart unless a key is stolen.
 */
export const AUTHORITIES_LED_TO = 3;
/**
 * Certificates of one side: its own, a cross-signed step for each earlier authority, the first of
 * those, and behind them what it trusts, which TLS adds: two while an authority is replaced.
 */
export const CERTIFICATES_SHOWN = 7;
/** Bytes that they have together: seven of some 600, and room for what other tools add. */
export const CERTIFICATE_BYTES = 16_384;
/**
 * Milliseconds after its end for which a certificate still lets its member ask for the next one:
 * 30 days, so that a machine that was off comes back by itself.
 */
export const RENEWAL_GRACE_MS = 2_592_000_000;
/** Tokens that a cluster knows at once: what every member has to know of them fits a frame. */
export const TOKENS = 1_024;
/** Characters of what an authority's record holds: a certificate is some 700. */
export const AUTHORITY_CHARACTERS = 4_096;
/** Characters of a token's note: a line that a person reads in a table. */
export const NOTE_CHARACTERS = 256;
/** Roles of one token: more than a few are a role of their own. */
export const ROLES_PER_TOKEN = 16;
/** Characters of a role's name, as of a member's tag: it is a name. */
export const ROLE_NAME_CHARACTERS = 64;
/**
 * Milliseconds for which a machine that was let in may ask again for its certificate without a
 * further use of its token: ten minutes, for an answer that was lost.
 */
export const ADMIT_AGAIN_MS = 600_000;
/** Milliseconds that a member's certificate lasts: 30 days bound what a lost disk is worth. */
export const CERTIFICATE_LIFE_MS = 2_592_000_000;
/** Milliseconds that an authority lasts: ten years, as it is replaced before. */
export const AUTHORITY_LIFE_MS = 315_360_000_000;
/** Milliseconds by which a certificate begins before it is made: an hour, for slow clocks. */
export const CLOCK_LEEWAY_MS = 3_600_000;
/** Milliseconds that a join token lasts unless told otherwise: an hour, to start a machine. */
export const JOIN_TOKEN_LIFE_MS = 3_600_000;
/** Characters of a request for a certificate: one of our keys has some 400. */
export const REQUEST_CHARACTERS = 4_096;
/** Machines that the master lets in within a second: each is a signature and a commit. */
export const ADMISSIONS_PER_SECOND = 10;
/** Machines that wait for their turn at the master: the last is answered before it gives up. */
export const ADMISSIONS_WAITING = 32;
/** Unknown tokens for which a majority is asked within a second: it may know of a new one. */
export const UNKNOWN_TOKENS_PER_SECOND = 4;
/** Certificates that the master renews within a second, apart from machines that come in. */
export const RENEWALS_PER_SECOND = 20;
/** Members that wait for a renewal at the master: the last is answered before it gives up. */
export const RENEWALS_WAITING = 64;
/** Milliseconds until a machine that was sent away asks again: some had their turn by then. */
export const ADMIT_RETRY_MS = 500;
/** Milliseconds that this pause grows to: five thousand machines ask a thousand times a second. */
export const ADMIT_RETRY_LONGEST_MS = 5_000;
/** Milliseconds for which a machine asks while too many do: a thousand are let in by then. */
export const CROWD_MS = 120_000;
/** Milliseconds until a member asks again for its next certificate, when too many do. */
export const RENEW_RETRY_MS = 10_000;
/** Milliseconds that a request to be let in may take: an election and a signature fit into it. */
export const ADMIT_TIMEOUT_MS = 5_000;
/** Requests for certificates that a member passes on at once: a large cluster starts so. */
export const ADMISSIONS_AT_ONCE = 64;
/** Milliseconds between two tries to get an authority's key: soon, for its last holder may go. */
export const SEAL_RETRY_MS = 200;
/** Milliseconds between two looks whether there is a new authority: rare enough to cost nothing. */
export const SEAL_LOOK_MS = 1_000;
/** Rules of one role: what people can still read; more are roles of their own. */
export const ROLE_RULES = 64;
/** Characters of a rule: an action and the beginning of a key. */
export const RULE_CHARACTERS = 256;
/** Removed members that all others know of: with their ids, a policy has some 120 kB. */
export const REMOVED_NODES = 3_072;
/** Bytes of all those roles together, as JSON: they fit the first line of a backup. */
export const ROLES_BYTES = 131_072;
/** Roles of a cluster beside those that every one has: all of them travel to every member. */
export const ROLES = 64;
/** Milliseconds between two looks whether tokens in use still count: a revoked one ends at once. */
export const TOKEN_LOOK_MS = 500;
/**
 * Milliseconds for which the master looks at leases after tokens or roles have changed: each member
 * has heard of it by then, with a second look to spare.
 */
export const LEASE_REVIEW_MS = 2_000;
/** Milliseconds for which they count, and between two lines of the log about them: a minute. */
export const WRONG_TOKENS_MS = 60_000;
/** Hosts whose wrong tokens are counted: more than guess at once, and some 100 kB. */
export const WRONG_TOKEN_HOSTS = 1_024;
/** Milliseconds that a member waits for a newer policy before it asks again: 12 times a minute. */
export const POLICY_WAIT_MS = 5_000;
/** Milliseconds between two tries to ask while there is no master: a removal waits no longer. */
export const POLICY_RETRY_MS = 200;
/** Milliseconds between two looks at the certificate's end: clocks leap, and machines sleep. */
export const RENEWAL_LOOK_MS = 3_600_000;
/** Milliseconds between two looks whether a change of the authority may go on: it costs nothing. */
export const ROTATION_LOOK_MS = 500;
/** Milliseconds that a step of it waits for members that are silent: ten minutes, for a restart. */
export const ROTATION_PATIENCE_MS = 600_000;
/**
 * Milliseconds that it waits while a key is in wrong hands: a minute, for a thousand certificates.
 */
export const STOLEN_PATIENCE_MS = 60_000;
/** Milliseconds by which two machines' clocks may differ before a person is told: a minute. */
export const CLOCK_SKEW_MS = 60_000;
/** Milliseconds until a person is told of it, or of copied certificates, again: an hour. */
export const SKEW_AGAIN_MS = 3_600_000;
/** Milliseconds for which a token is remembered when its time is over: a day, to say so. */
export const EXPIRED_KEPT_MS = 86_400_000;
/** Milliseconds that a removal waits for all to hear of it: the operator waits for its answer. */
export const HEARD_MS = 3_000;
/** Milliseconds between two looks whether they have: most have at the first. */
export const HEARD_LOOK_MS = 20;
/**
 * Milliseconds that checking a token waits for an election: less than `DIAL_MS`, so that the client
 * hears `NO_QUORUM` instead of nothing.
 */
export const LEADERLESS_LOOKUP_MS = 800;
/** Addresses in a referral to the voters: the largest voter set. */
export const REFERRED_VOTERS = 5;
/** Milliseconds that a joining machine waits for a name to resolve: DNS caches a miss for 30 s. */
export const UNRESOLVED_MS = 60_000;
