/**
 * Limits that several directories share, each with its unit and reason. Other limits are in the
 * `limits.ts` of their directory.
 */

// ---- names and metadata ----

/** Characters of a member's name: enough for tables, though a host name can have 253. */
export const NAME_CHARACTERS = 128;
/** Characters of a service's or topic's name: as long as a member's name. */
export const SERVICE_NAME_CHARACTERS = 128;
/** Bytes of a member's tags and services as JSON: several records must fit a gossip message. */
export const METADATA_BYTES = 4_096;

// ---- programs ----

/** Milliseconds from SIGTERM to SIGKILL: similar to the grace period of service managers. */
export const PROGRAM_GRACE_MS = 5_000;
/** Characters of one line of a program's log; the rest of the line is cut off. */
export const LOG_LINE_CHARACTERS = 8_192;

// ---- wire ----

/** Bytes of one frame's payload: 1 MiB, so that one message never blocks a connection for long. */
export const FRAME_BYTES = 1_048_576;
/** Bytes per write call: 1,000 calls of 10 kB cost 25% less than with 64 kB writes. */
export const WRITE_CHUNK_BYTES = 262_144;
/** Levels of nesting of a message: deeper JSON could overflow the stack. */
export const MESSAGE_DEPTH = 64;
/** Bytes of JSON from which a value may be carried as text: a smaller one is as cheap to parse. */
export const CARRIED_BYTES = 1_024;
/** Bytes queued on a connection before back-pressure applies: one whole frame. */
export const LINK_HIGH_WATER_BYTES = 1_048_576;
/** Bytes queued at which a connection is broken: its sender has ignored back-pressure. */
export const LINK_QUEUE_BYTES = 16_777_216;
/** Milliseconds that a closing connection waits for the peer to read: several WAN round trips. */
export const LINGER_MS = 500;
/** Milliseconds from accept to the first whole message: longer than a dial, even under load. */
export const HANDSHAKE_MS = 5_000;
/** Milliseconds that a dial may take: enough for TCP's retransmission after one second. */
export const DIAL_MS = 2_000;
/** Milliseconds for a command's first connection: a busy machine stalls a node for seconds. */
export const FIRST_DIAL_MS = 10_000;
/** Milliseconds before the next address is dialled in parallel, as in RFC 8305, section 8. */
export const DIAL_STAGGER_MS = 250;

// ---- node ----

/** Characters of a call's key: enough for a typical key of the key-value store. */
export const CALL_KEY_CHARACTERS = 256;
/** Characters of a principal: `client:` and a token's id. */
export const OWNER_CHARACTERS = 64;
/** Characters of a call's trace: a W3C `traceparent` has 55, and some programs add to it. */
export const TRACE_CHARACTERS = 256;
/** Calls that may wait for one connection to open or drain, to bound memory. */
export const CALLS_WAITING = 65_536;
/** Characters of an error's message, and of its JSON details: a handler may throw anything. */
export const ERROR_CHARACTERS = 4_096;
/** Violations of a schema that an error lists: a value may have thousands. */
export const VIOLATIONS_LISTED = 5;
/** Characters of a violation's path, and of its message, which may quote the value. */
export const VIOLATION_CHARACTERS = 200;
/** Characters of an error code: enough for the codes of later versions. */
export const ERROR_CODE_CHARACTERS = 64;
/** Milliseconds of the default call timeout: enough for an election and a retry. */
export const CALL_TIMEOUT_MS = 5_000;
/** Milliseconds of the default drain timeout: the stop timeout of container engines. */
export const DRAIN_MS = 10_000;
/** Milliseconds that any call may take: an hour; longer work is for a job queue. */
export const CALL_TIMEOUT_MAX_MS = 3_600_000;
/** Members up to which control connections form a full mesh; beyond, they open on demand. */
export const LINKS_TO_ALL = 64;
/** Milliseconds that joining may take, while an address is silent or answers "not yet". */
export const JOIN_MS = 10_000;
/** Milliseconds between dials, at most, of an address where another cluster or server answers. */
export const OCCUPANT_REDIAL_MS = 30_000;
/** Events buffered for a slow listener; beyond that the oldest are dropped and counted. */
export const EVENTS_WAITING = 1_024;
/** Services that one node offers: a member with the longest names still fits in a frame. */
export const SERVICES_PER_NODE = 1_024;
/** Service names that travel in a member's record. Other members fetch the rest. */
export const SERVICES_IN_RECORD = 64;

// ---- membership ----

/** Member records per node, live or not: ten times the intended cluster size, to bound memory. */
export const MEMBERS_MAX = 20_000;
/** Milliseconds between dials of a recently lost member: dialling more often gains nothing. */
export const RETURN_DIAL_MS = 200;
/** Records piggybacked on one message, to bound the work per message. */
export const GOSSIP_RECORDS = 32;
/** Characters of a tag's key: it is a name. */
export const TAG_KEY_CHARACTERS = 64;
/** The largest incarnation increase per message: no member refutes a million times unnoticed. */
export const INCARNATION_JUMP = 1_000_000;
/** Rejected messages and connections reported per second: the rest are only counted. */
export const REJECTED_PER_SECOND = 5;

/** Entries between snapshots, unless they are large: a restart replays that many quickly. */
export const SNAPSHOT_ENTRIES = 10_000;
/** Milliseconds that a request waits for a master: over an election, under a call timeout. */
export const LEADER_WAIT_MS = 3_000;
/** Milliseconds before a leaving voter reports what it waits for: most have left by then. */
export const LEAVING_SAY_MS = 1_000;
/** Milliseconds of a watch's long poll: rare enough to cost nothing. */
export const WATCH_POLL_MS = 20_000;
/** Milliseconds of the default TTL of a lease or lock: enough for several elections. */
export const LEASE_TTL_MS = 10_000;
/** Milliseconds without any member before a lock waiter gives up: a full restart takes less. */
export const MEMBERS_SILENT_MS = 30_000;

// ---- shared state ----

/** Entries per list reply: longer lists are paged. */
export const LIST_ENTRIES = 1_000;
/**
 * Revisions skipped after a restore or a forced new cluster: more than can have been lost. Nine
 * million such jumps stay below 2^53, where JSON numbers are exact.
 */
export const REGAINED_REVISIONS = 1_000_000_000;
/**
 * Milliseconds that lease time advances at most between clock readings, which are half that far
 * apart. A clock jump thus shortens a lease by at most this, and holders stop that much early.
 */
export const LEASE_STEP_MS = 200;
/** Results kept per session, and so its maximum of commands in flight. */
export const SESSION_RESULTS = 1_024;
/** Milliseconds of the shortest lease or session: several round trips and a failover. */
export const LEASE_MIN_MS = 500;
/** Milliseconds of the longest lease or session: a day. */
export const LEASE_MAX_MS = 86_400_000;

// ---- command line ----

/** Bytes of a file that a person wrote or chose. The largest, a bundle of CAs, has 250 kB. */
export const TEXT_FILE_BYTES = 4_194_304;
/** Bytes of a file that Muster wrote itself, such as a log of SQLite: a guard against a fault. */
export const OWN_FILE_BYTES = 4_294_967_296;
/** Bytes of a `.env` file, also after expansion: about what a system lets a process inherit. */
export const ENV_FILE_BYTES = 1_048_576;
/** Milliseconds for a dial that a client can do without, since it has an answer or a connection. */
export const REDIAL_MS = 1_000;
/**
 * Terms skipped after a restore or a forced new cluster: more than can have been lost. Nine billion
 * such jumps stay below 2^53.
 */
export const REGAINED_TERMS = 1_000_000;
/** Bytes of TLS input that may yield no plaintext: four times the largest handshake message. */
export const UNDECRYPTED_BYTES = 262_144;
