/** The bounds of events, each with its unit and rationale. */

/** Characters of a topic, a pattern or a group name: the same as for a service name. */
export const TOPIC_CHARACTERS = 128;
/** Conditional groups in the reply to a publisher, which evaluates each of them. */
export const CONDITIONAL_GROUPS = 64;
/** Tokens of a topic or a pattern: it bounds the cost of matching wildcards. */
export const TOPIC_TOKENS = 16;
/** Bytes of an event's body as JSON: with its topic and trace context it fits a stream chunk. */
export const EVENT_BYTES = 61_440;
/** Levels of an event's body: messages and jobs wrap it in several more. */
export const EVENT_DEPTH = 30;
/** Bytes of a batch of several events: it fits a stream chunk, and is parsed in one piece. */
export const EVENT_BATCH_BYTES = 60_000;
/** Deliveries per batch: the list of recipients and their events must fit a frame. */
export const BATCH_DELIVERIES = 32_768;
/** Events in one publish request: as many as the jobs in one put. */
export const REQUEST_EVENTS = 1_000;
/** Characters that may wait for one receiver: a burst of 100,000 small events fits. */
export const BACKLOG_CHARACTERS = 16_777_216;
/** Characters of backlog at which `publishAndWait` waits: far below where events are lost. */
export const CONGESTED_CHARACTERS = 1_048_576;
/** Characters that wait on a node for subscribers and members; awaited events get as many again. */
export const NODE_BACKLOG_CHARACTERS = 134_217_728;
/** Characters that a queued batch costs beside its text: about what its objects take. */
export const BATCH_OVERHEAD_CHARACTERS = 128;
/** Unacknowledged characters sent to a member: half of what makes calls on a connection wait. */
export const IN_FLIGHT_CHARACTERS = 524_288;
/** Subscriptions on one node: more than it can have clients. */
export const SUBSCRIPTIONS = 4_096;
/** Bytes of their patterns and groups together: the whole list travels in one frame. */
export const INTEREST_BYTES = 786_432;
/** Percent of both limits that the clients of one token may use: the rest is left for others. */
export const TOKEN_PERCENT = 25;
/** Milliseconds that a new subscriber or publisher waits for a silent member: one dial. */
export const SYNC_MS = 2_000;
/** Milliseconds before a failed exchange is first repeated: gossip takes about as long. */
export const RESYNC_MS = 50;
/** Milliseconds that events wait behind a request that queues hold up: longer than most commits. */
export const HELD_UP_MS = 100;
/** Milliseconds before losses are reported to a member: later events usually reveal them sooner. */
export const LOSS_REPORT_MS = 250;
/** Milliseconds between two warnings about one receiver: it may lose events all the time. */
export const LOSS_WARNING_MS = 10_000;
/** Events in transactions that one subscriber works on at once: half of a worker's calls. */
export const TRANSACTION_EVENTS = 32;
