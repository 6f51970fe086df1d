/** Earlier CAs that a chain leads to: a token survives three rotations, normally years apart. */
export const AUTHORITIES_LED_TO = 3;
/**
 * Certificates from one peer: its own, a cross-signed one per earlier CA, the oldest CA, and the
 * trusted CAs that TLS appends, two during a rotation.
 */
export const CERTIFICATES_SHOWN = 7;
/** Bytes of a chain: seven certificates of about 600, and room for what other tools add. */
export const CERTIFICATE_BYTES = 16_384;
/** Milliseconds after expiry in which a certificate can be renewed: 30 days of downtime. */
export const RENEWAL_GRACE_MS = 2_592_000_000;
/** Tokens per cluster: the records that a member looks up must fit a frame. */
export const TOKENS = 1_024;
/** Characters of each field of a CA's record: a certificate has about 700. */
export const AUTHORITY_CHARACTERS = 4_096;
/** Characters of a token's note: one line of a table. */
export const NOTE_CHARACTERS = 256;
/** Roles per token: more should be combined into one role. */
export const ROLES_PER_TOKEN = 16;
/** Characters of a role's name: as for a tag's key. */
export const ROLE_NAME_CHARACTERS = 64;
/** Milliseconds in which a repeated admission costs no token use: ten minutes, for a lost reply. */
export const ADMIT_AGAIN_MS = 600_000;
/** Milliseconds that a member's certificate lasts: 30 days limit the risk of a stolen disk. */
export const CERTIFICATE_LIFE_MS = 2_592_000_000;
/** Milliseconds that a CA lasts: ten years, since it is rotated sooner. */
export const AUTHORITY_LIFE_MS = 315_360_000_000;
/** Milliseconds by which a certificate is backdated: an hour, for slow clocks. */
export const CLOCK_LEEWAY_MS = 3_600_000;
/** Milliseconds that a join token lasts by default: an hour, to start a machine. */
export const JOIN_TOKEN_LIFE_MS = 3_600_000;
/** Characters of a certificate signing request: ours have about 400. */
export const REQUEST_CHARACTERS = 4_096;
/** Admissions per second: each costs the master a signature and a commit. */
export const ADMISSIONS_PER_SECOND = 10;
/** Admissions queued on the master: the last is answered before it times out. */
export const ADMISSIONS_WAITING = 32;
/** Quorum reads per second for unknown tokens, which may just be new. */
export const UNKNOWN_TOKENS_PER_SECOND = 4;
/** Renewals per second, limited separately from admissions. */
export const RENEWALS_PER_SECOND = 20;
/** Renewals queued on the master: the last is answered before it times out. */
export const RENEWALS_WAITING = 64;
/** Milliseconds before the first admission retry: the queue has advanced by then. */
export const ADMIT_RETRY_MS = 500;
/** Milliseconds of the longest retry pause: 5,000 machines then send 1,000 requests a second. */
export const ADMIT_RETRY_LONGEST_MS = 5_000;
/** Milliseconds that a machine retries under overload: 1,000 are admitted in that time. */
export const CROWD_MS = 120_000;
/** Milliseconds before a renewal is retried, at most, under overload or during a rotation. */
export const RENEW_RETRY_MS = 10_000;
/** Milliseconds of the admission timeout: enough for an election and a signature. */
export const ADMIT_TIMEOUT_MS = 5_000;
/** Certificate requests that a member relays at once: enough to start a large cluster. */
export const ADMISSIONS_AT_ONCE = 64;
/** Milliseconds between attempts to fetch a seal key: short, since its last holder may leave. */
export const SEAL_RETRY_MS = 200;
/** Milliseconds between checks for a new CA: rare enough to cost nothing. */
export const SEAL_LOOK_MS = 1_000;
/** Rules per role: more would be unreadable, and belong in separate roles. */
export const ROLE_RULES = 64;
/** Characters of a rule: an action and a key prefix. */
export const RULE_CHARACTERS = 256;
/** Removed members that are remembered: their ids make a policy of about 120 kB. */
export const REMOVED_NODES = 3_072;
/** Bytes of all custom roles as JSON: they must fit the first line of a backup. */
export const ROLES_BYTES = 131_072;
/** Custom roles per cluster: all may be sent to every member. */
export const ROLES = 64;
/** Milliseconds between rechecks of the tokens in use, so that revocation is prompt. */
export const TOKEN_LOOK_MS = 500;
/**
 * Milliseconds that the master reviews leases after tokens or roles change: every member has
 * rechecked by then, with a margin.
 */
export const LEASE_REVIEW_MS = 2_000;
/** Milliseconds over which invalid tokens are counted, and between warnings: a minute. */
export const WRONG_TOKENS_MS = 60_000;
/** Hosts whose invalid tokens are counted: more than guess at once, in about 100 kB. */
export const WRONG_TOKEN_HOSTS = 1_024;
/** Milliseconds of a policy long poll: 12 requests a minute per member. */
export const POLICY_WAIT_MS = 5_000;
/** Milliseconds between polls while there is no master: short, so as not to delay a removal. */
export const POLICY_RETRY_MS = 200;
/** Milliseconds between checks of the certificate's expiry: clocks jump, and machines sleep. */
export const RENEWAL_LOOK_MS = 3_600_000;
/** Milliseconds between checks whether a rotation can advance: they cost nothing. */
export const ROTATION_LOOK_MS = 500;
/** Milliseconds that a rotation step waits for members: ten minutes, for a restart. */
export const ROTATION_PATIENCE_MS = 600_000;
/** Milliseconds that it waits if the key is compromised: a minute, for 1,000 certificates. */
export const STOLEN_PATIENCE_MS = 60_000;
/** Milliseconds of clock skew that cause a warning: a minute. */
export const CLOCK_SKEW_MS = 60_000;
/** Milliseconds between warnings about skew, or about copied certificates: an hour. */
export const SKEW_AGAIN_MS = 3_600_000;
/** Milliseconds that an expired token is kept: a day, to report it as expired. */
export const EXPIRED_KEPT_MS = 86_400_000;
/** Milliseconds that a removal waits for all members to confirm: the operator is waiting. */
export const HEARD_MS = 3_000;
/** Milliseconds between checks for that: most members confirm by the first. */
export const HEARD_LOOK_MS = 20;
/**
 * Milliseconds that a token check waits for an election: less than `DIAL_MS`, so that the client
 * gets `NO_QUORUM` instead of a timeout.
 */
export const LEADERLESS_LOOKUP_MS = 800;
/** Addresses in a referral to the voters: the largest voter set. */
export const REFERRED_VOTERS = 5;
/** Milliseconds that a joining machine waits for a name to resolve: DNS caches a miss for 30 s. */
export const UNRESOLVED_MS = 60_000;
