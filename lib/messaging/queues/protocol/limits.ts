/** Limits that every queue engine and client shares. */

/** Queues in a cluster, and schedules: the master inspects each of them periodically. */
export const MAX_QUEUES = 1_024;
/** Bytes of a job's body as JSON: with its checkpoint it fits one frame. */
export const BODY_BYTES = 524_288;
/** Bytes of a result, a checkpoint or a schedule's body as JSON. */
export const RESULT_BYTES = 65_536;
/** Bytes of a progress report as JSON: it stays in memory while its job runs. */
export const PROGRESS_BYTES = 1_024;
/** Nesting levels of a body or result: half of what a message may have. */
export const BODY_DEPTH = 32;
/** Characters kept of an error message: enough for a stack trace. */
export const JOB_ERROR_CHARACTERS = 4_096;
/** Characters of a deduplication id, ordering key or request id. */
export const ID_CHARACTERS = 256;
/** Jobs that one operation touches, and that one consumer holds: a few milliseconds of work. */
export const BATCH_JOBS = 1_000;
/** Bytes of the jobs in one batch or reply, unless the first alone is larger. */
export const JOB_BATCH_BYTES = 524_288;
/** Milliseconds of the longest delay, TTL, backoff or interval: 366 days. */
export const MAX_DELAY_MS = 31_622_400_000;
/** Milliseconds of the earliest plausible time, in 1973: times in seconds stay below it. */
export const EARLIEST_TIME_MS = 1e11;
/** Milliseconds of the latest plausible time, in 5138: times in microseconds are above it. */
export const LATEST_TIME_MS = 1e14;
/** Milliseconds of the longest run timeout or lease: a day. */
export const MAX_RUN_MS = 86_400_000;
/** Milliseconds of the longest poll: shorter than common proxies' idle timeouts. */
export const MAX_WAIT_MS = 20_000;
/** Milliseconds for which a request id is remembered: twice the longest that clients retry. */
export const REQUEST_WINDOW_MS = 60_000;
/** Worker crashes that make a job dead: one may be chance. */
export const MAX_CRASHES = 3;
/** Expired leases that make a job dead: far more than outages cause. */
export const MAX_LOSSES = 20;
/** Missed runs that a schedule catches up on: a long outage must not flood its queue. */
export const MAX_CATCH_UP = 100;
/** Unfinished jobs in all queues: their index takes about 80 bytes each of a voter's memory. */
export const MAX_JOBS = 10_000_000;
/** Patterns that one queue is bound to: every stored event is matched against them. */
export const QUEUE_TOPICS = 16;
/** Jobs that one publication may make: a full batch of events for 64 queues. */
export const PUBLISHED_JOBS = 64_000;
/** Bytes of those jobs: the largest event for every queue, and under a second of disk writes. */
export const PUBLISHED_BYTES = 67_108_864;
/** Steps and waits of one job: each run reads all their records first. */
export const MAX_STEPS = 10_000;
/** Records of one job, outcomes included: one command may delete them all. */
export const MAX_RECORDS = 100_000;
/** Bytes of a step's value as JSON, and of the bodies of one batch of children: one frame. */
export const STEP_BYTES = 524_288;
/** Bytes of all records of one job: a worker holds them while the job runs. */
export const JOB_RECORD_BYTES = 33_554_432;
/** Bytes that a record or a line of a log counts beyond its JSON: its index entry. */
export const RECORD_OVERHEAD_BYTES = 64;
/** Bytes of records that come with a delivery: most workflows need no further request. */
export const DELIVERED_RECORD_BYTES = 65_536;
/** A job with more records is delivered without any, so that a worker reads only the new ones. */
export const DELIVERED_RECORDS = 128;
/** Characters of a step's name: enough for a URL. */
export const STEP_NAME_CHARACTERS = 1_024;
/** Signals that wait in one job's mailbox: parking reads their index entries. */
export const MAILBOX_SIGNALS = 1_000;
/** Bytes of those signals: a timeline reads them all. */
export const MAILBOX_BYTES = 4_194_304;
/** Characters of a signal's name: a full mailbox can be listed in one frame. */
export const SIGNAL_NAME_CHARACTERS = 64;
/** Ancestors of a job: creating children checks the key of each. */
export const MAX_ANCESTORS = 64;
/** Attempts that a job's history keeps: their errors fit one reply. */
export const KEPT_ATTEMPTS = 50;
/** Bytes of a job's log; the oldest lines go first. */
export const JOB_LOG_BYTES = 16_384;
/** Characters of a line in a job's log: any line fits the log. */
export const JOB_LOG_LINE_CHARACTERS = 2_048;
/** Milliseconds for which a workflow's history is kept, unless its queue sets `historyMs`. */
export const DEFAULT_HISTORY_MS = 86_400_000;
/** Bytes of a queue's history, unless it sets `historyBytes`. */
export const DEFAULT_HISTORY_BYTES = 1_073_741_824;
/** Jobs in doubt at which a queue stops delivering: their database is probably down. */
export const JOBS_IN_DOUBT = 256;
/** Milliseconds for which a database remembers a one-phase job: the age of a usable backup. */
export const JOB_MARKER_MS = 604_800_000;
/** Failures in a row after which a consumer yields to healthy ones: fewer are often chance. */
export const FAILING_STREAK = 3;
/** Milliseconds between such a consumer's jobs. They double with each further failure. */
export const REST_MS = 50;
/** Milliseconds of its longest rest, and so until it gets its share back once it has healed. */
export const MAX_REST_MS = 10_000;
/** Milliseconds for which a due retry is left to other consumers: an idle one polls sooner. */
export const RETRY_ELSEWHERE_MS = 2_000;
/** Milliseconds after its last take for which an idle consumer counts: longer than any poll. */
export const ACTIVE_CONSUMER_MS = 30_000;
