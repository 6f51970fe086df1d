/** Unfinished transactions in a cluster: the master times each of them. */
export const OPEN_TRANSACTIONS = 10_000;
/** Transactions including kept outcomes, each of which takes about 400 bytes on every replica. */
export const KEPT_TRANSACTIONS = 250_000;
/** Participants in a transaction: each adds a round trip and a way to fail. */
export const PARTICIPANTS = 32;
/** Databases that one participant enlists: the number is one digit of a gid. */
export const DATABASES_PER_PARTICIPANT = 8;
/** Compares, key writes and job operations in a decision, as in a key-value transaction. */
export const DECISION_OPERATIONS = 128;
/** Bytes of the job operations that one member holds for a transaction: its vote fits a frame. */
export const STAGED_BYTES = 1_000_000;
/** Bytes of those for all transactions together, which stay in memory until they are decided. */
export const ALL_STAGED_BYTES = 67_108_864;
/** Milliseconds from begin to decision by default: rows stay locked for that long. */
export const TX_TIMEOUT_MS = 30_000;
/** Milliseconds of the shortest timeout, which leaves room for a few log writes. */
export const TX_TIMEOUT_MIN_MS = 100;
/** Milliseconds of the longest timeout: longer work belongs in a queue. */
export const TX_TIMEOUT_MAX_MS = 3_600_000;
/** Milliseconds for which an unacknowledged outcome is kept, for its initiator to ask again. */
export const OUTCOME_MS = 600_000;
/** Milliseconds after a commit request in which no record means abort: outcomes last longer. */
export const ABSENCE_MS = 60_000;
/** Milliseconds for one step, such as a vote or a statement: enough for a slow disk. */
export const TX_STEP_MS = 10_000;
/** Milliseconds for which a caller waits for phase two, which normally takes a few. */
export const PHASE_TWO_MS = 1_000;
/** Milliseconds without an answer about a database, after which the next member is asked too. */
export const HEDGE_MS = 500;
/** Milliseconds for which a member that stood in is asked first: each expiry costs one wait. */
export const STAND_IN_MS = 60_000;
/** Milliseconds between recovery sweeps: an orphaned branch holds its locks until the next. */
export const RECOVERY_MS = 2_000;
/** Milliseconds to the next sweep after one that ended a session: more may be piling up. */
export const BUSY_RECOVERY_MS = 250;
/** Milliseconds for which the master lists a reported session: a slow sweep must not hide it. */
export const LINGERING_MS = 15_000;
/** Milliseconds by which a database's own timeouts follow a transaction's, which goes first. */
export const SERVER_GRACE_MS = 1_000;
/** Ids in one request, reply or statement, which keeps each far below the frame limit. */
export const TX_BATCH = 500;
/** Characters of a store's name, which the decision carries for each of its branches. */
export const STORE_CHARACTERS = 128;
/** Characters of a stored abort reason, which every replica keeps with the outcome. */
export const TX_REASON_CHARACTERS = 500;
/** Milliseconds for which a tombstone stops a stalled attempt: far beyond the longest timeout. */
export const TOMBSTONE_MS = 86_400_000;
