/** The bounds of the HTTP gateway, with their units and why those numbers. */

/** Requests in flight in one lane, other than that of long polls: each may hold a whole body. */
export const HTTP_REQUESTS = 256;
/** Long polls in flight: each costs a socket and a few kilobytes. */
export const HTTP_POLLS = 1_024;
/** Bytes of a long poll's body: a larger one counts as a call, of which fewer may wait. */
export const POLL_BODY_BYTES = 65_536;
/** Milliseconds of quiet before a keep-alive: proxies close a silent response after 30 to 60 s. */
export const STREAM_QUIET_MS = 15_000;
/** Milliseconds for a body to come: the largest has them over a link of 1 Mbit/s. */
export const HTTP_BODY_MS = 10_000;
/** Streams of events at once: a page has one, and a cluster has fewer people than that. */
export const HTTP_STREAMS = 128;
/** Bytes of a request's body: as much as a frame between members. */
export const HTTP_BODY_BYTES = 1_048_576;
/** Events that are kept for streams that resume: of a quiet cluster days. */
export const EVENTS_KEPT = 1_024;
/** Bytes that wait for one reader of a stream; then it is closed, and resumes where it was. */
export const STREAM_WAITING_BYTES = 1_048_576;
/** Tokens whose links to the node are kept open: more people seldom use one page at once. */
export const HTTP_TOKENS = 64;
/** Further tokens, for requests that do not wait: long polls must not lock out a scraper. */
export const HTTP_SPARE_TOKENS = 32;
/** Milliseconds without a request after which a token's link is closed: pages ask more often. */
export const TOKEN_IDLE_MS = 60_000;
/** Milliseconds from one set of numbers in a stream to the next: a person reads no faster. */
export const NUMBERS_MS = 1_000;
/** Milliseconds in which changes are gathered before members are told again: one look for many. */
export const MEMBERS_PAUSE_MS = 100;
/** Milliseconds for which what `/readyz` found is told again: balancers ask often. */
export const READY_KEPT_MS = 100;
/** Milliseconds for which scrapes share one page of metrics: no Prometheus scrapes as often. */
export const METRICS_KEPT_MS = 500;
/** Milliseconds that the event loop may be late before `/livez` says so: no busy one is. */
export const LIVE_LAG_MS = 1_000;
/** Milliseconds of history in the charts: enough to see what led up to an alert. */
export const HISTORY_MS = 900_000;
/** Milliseconds between history samples, at least: 180 points fill a chart. */
export const HISTORY_STEP_MS = 5_000;
/** Milliseconds between samples per member: a large cluster costs at most five calls a second. */
export const HISTORY_MEMBER_MS = 200;
/** Queues with a history: together they take a few megabytes. */
export const HISTORY_QUEUES = 256;
/** Log lines or errors in one reply: a worker's current and previous run. */
export const REPLY_LINES = 400;
