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
