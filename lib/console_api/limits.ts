/** The HTTP gateway's limits, each with its unit and reason. */

/** Requests in flight in one lane, other than that of long polls: each may hold a whole body. */
export const HTTP_REQUESTS = 256;
/** Long polls in flight: each costs a socket and a few kilobytes. */
export const HTTP_POLLS = 1_024;
/** Bytes of a long poll's body: a larger one counts as a call, of which fewer may wait. */
export const POLL_BODY_BYTES = 65_536;
/** Milliseconds of quiet before a keep-alive: proxies close a silent response after 30 to 60 s. */
export const STREAM_QUIET_MS = 15_000;
/** Milliseconds for a body to arrive: enough for the largest at 1 Mbit/s. */
export const HTTP_BODY_MS = 10_000;
/** Milliseconds for which the node takes requests in one turn: as long as from a socket. */
export const DELIVERY_SLICE_MS = 2;
/** Concurrent event streams: each open console has one, and clusters have fewer users. */
export const HTTP_STREAMS = 128;
/** Bytes of a request's body: as much as a frame between members. */
export const HTTP_BODY_BYTES = 1_048_576;
/** Events kept for resuming streams: days' worth on a quiet cluster. */
export const EVENTS_KEPT = 1_024;
/** Bytes buffered for a stream's reader; beyond that it is disconnected and must resume. */
export const STREAM_WAITING_BYTES = 1_048_576;
/** Tokens with an open connection to the node: a console rarely has more users at once. */
export const HTTP_TOKENS = 64;
/** Further tokens, for requests that do not wait: long polls must not lock out a scraper. */
export const HTTP_SPARE_TOKENS = 32;
/** Milliseconds before a token's idle connection is closed: an open console polls sooner. */
export const TOKEN_IDLE_MS = 60_000;
/** Milliseconds between statistics updates in a stream: users read no faster. */
export const NUMBERS_MS = 1_000;
/** Milliseconds to batch changes before resending the members: one query covers many. */
export const MEMBERS_PAUSE_MS = 100;
/** Milliseconds that a `/readyz` result is cached: load balancers poll often. */
export const READY_KEPT_MS = 100;
/** Milliseconds that a metrics page is cached: shorter than any Prometheus scrape interval. */
export const METRICS_KEPT_MS = 500;
/** Milliseconds of event loop lag at which `/livez` fails: more than mere load causes. */
export const LIVE_LAG_MS = 1_000;
/** Milliseconds of history in the charts: enough to see what led up to an alert. */
export const HISTORY_MS = 900_000;
/** Milliseconds between history samples, at least: 180 points fill a chart. */
export const HISTORY_STEP_MS = 5_000;
/** Milliseconds between samples per member: a large cluster costs at most five calls a second. */
export const HISTORY_MEMBER_MS = 200;
/** Queues with a history: together they take a few megabytes. */
export const HISTORY_QUEUES = 256;
/** Applications with a history: as many as a cluster can have. */
export const HISTORY_APPS = 500;
/** Log lines or errors in one reply: a worker's current and previous run. */
export const REPLY_LINES = 400;
/** Events in a job's report: a full batch of children, and what led to it. */
export const REPORT_EVENTS = 1_200;
/** Characters of a value in those events: the console reloads them every few seconds. */
export const REPORT_VALUE_CHARACTERS = 2_048;
/** Hosts, applications and programs with a history of their usage: all of 500 applications. */
export const HISTORY_USAGES = 2_048;
/** Bytes of a local console's codes and credential: too many to guess, and a link fits a line. */
export const SIGN_IN_SECRET_BYTES = 16;
/** Milliseconds that a local console looks for a member, and then pauses: each try may run ssh. */
export const CONSOLE_RECONNECT_MS = 2_000;
/** Milliseconds between a local console's checks for a master: longer than an election. */
export const CONSOLE_MASTER_CHECK_MS = 5_000;
/** Members that it leaves in a row: the majority may be down, and `ssh` may prompt each time. */
export const CONSOLE_SWITCHES = 4;
/** Milliseconds for each report on the features in use: the console's navigation waits for all. */
export const FEATURES_MS = 2_000;
