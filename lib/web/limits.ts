/** Milliseconds between the proxy's reports, which are its heartbeat, and its timeout checks. */
export const REPORT_MS = 250;
/** Milliseconds without a report before the proxy is replaced: far above a saturated one's lag. */
export const PROXY_SILENCE_MS = 5_000;
/** Milliseconds until the first report: an empty module cache on a busy machine takes seconds. */
export const PROXY_START_MS = 30_000;
/** Milliseconds between attempts to restart a proxy that cannot start, or to get a port back. */
export const PROXY_RETRY_MS = 1_000;
/** Milliseconds of `shutdownDelayMs`: by default HAProxy needs three checks, two seconds apart. */
export const SHUTDOWN_DELAY_MS = 7_000;
/** Milliseconds after a request for `/.muster/up` in which a load balancer is assumed to exist. */
export const PROBED_MS = 60_000;
/** Milliseconds of `responseTimeoutMs`, as in nginx. */
export const RESPONSE_MS = 60_000;
/** Bytes of a request's line and headers: room for large cookies, as in nginx. */
export const REQUEST_HEADER_BYTES = 32_768;
/** Bytes of a response's headers. Workers are trusted more than clients. */
export const RESPONSE_HEADER_BYTES = 65_536;
/** Pipelined requests per connection. They are served one at a time. */
export const PIPELINED_REQUESTS = 32;
/** Bytes of a request body that must arrive within `bodyMs`: less than any real network carries. */
export const BODY_LEAST_BYTES = 1_024;
/**
 * Milliseconds from the start of a request in which its connection to the worker may be reused.
 * Servers close idle connections after a second or more, so a request never races with that close.
 */
export const REUSE_MS = 500;
/** Bytes of a response body that are joined to its head as a string: one plain write is cheaper. */
export const JOINED_BODY_BYTES = 4_096;
/** Access log lines per report, which makes 1,000 a second: the node has to store them. */
export const LOG_LINES_PER_REPORT = 250;
/** Characters of one field of an access log line. */
export const LOG_FIELD_CHARACTERS = 512;

/** The limits that tests lower. */
export interface ProxyLimits {
  /** Client connections. */
  readonly connections: number;
  /** Requests per program that wait for a worker. */
  readonly waiting: number;
  /** Milliseconds that a request waits for a worker. */
  readonly waitMs: number;
  /** Milliseconds for a TLS handshake and a request's headers. */
  readonly headersMs: number;
  /** Milliseconds in which a request body must advance. */
  readonly bodyMs: number;
  /** Milliseconds for which a client may read nothing of a response. */
  readonly sendMs: number;
  /** Milliseconds that a client connection may be idle. */
  readonly idleMs: number;
  /** The same while its port is closing. */
  readonly closingIdleMs: number;
}

/** The limits in production. */
export const PROXY_LIMITS: ProxyLimits = {
  // About 200 MB when idle, and two file descriptors each.
  connections: 10_000,
  waiting: 1_024,
  // Enough for a crashed worker to restart.
  waitMs: 5_000,
  headersMs: 10_000,
  bodyMs: 30_000,
  sendMs: 60_000,
  // Above the 60 s of nginx and cloud load balancers, so that they close first.
  idleMs: 75_000,
  // A busy client sends its next request sooner, and that response says `Connection: close`.
  closingIdleMs: 2_000,
};
