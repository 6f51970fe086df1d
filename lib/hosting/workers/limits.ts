/** Limits of supervised programs, each with its unit and reason. */

/** Programs in one `services.json`: more than one application needs. */
export const PROGRAMS = 64;
/** Programs per node: two for each application that a cluster may have, and one for each port. */
export const NODE_PROGRAMS = 1_000;
/** Programs whose last `stop` or `start` a member keeps: also those that wait to return to it. */
export const STANDING_ORDERS = 2_048;
/** Bytes of the file with those, each of which has a name three times. */
export const STANDING_ORDERS_BYTES = 4 * 1_024 * 1_024;
/** Milliseconds that a returning member waits for another's orders: short, as its programs wait. */
export const ORDER_EXCHANGE_MS = 2_000;
/** Replicas of one program. The release table lists the member of each. */
export const REPLICAS = 64;
/** Entries in one program's `mounts`. Each adds some milliseconds to every start. */
export const MOUNTS = 64;
/** Processes of one program: one event loop reads them all. */
export const WORKERS_PER_PROGRAM = 256;
/** Bytes of the smallest `maxMemory`: no process runs with less. */
export const WORKER_LEAST_BYTES = 1_048_576;
/** Concurrent calls per worker: 1/64 of a member connection's limit. */
export const CALLS_PER_WORKER = 1_024;
/** Characters of a worker's version or description: one table row. */
export const ABOUT_CHARACTERS = 200;
/** Calls in a program's queue, at most: as many as may queue on one connection. */
export const CALLS_QUEUED = 65_536;
/** A worker's own calls in flight: enough for nested calls, too few to flood the node. */
export const CALLS_OF_WORKER = 64;
/** Calls that outlive the workers of one program: restarts must not pile them up. */
export const DETACHED_CALLS = 1_024;
/**
 * Levels of nesting in a worker's line: more than any message may have, too few to overflow the
 * stack.
 */
export const LINE_DEPTH = 256;
/** Milliseconds for the real reply to follow other output that contains one: a debugging print. */
export const STRAY_REPLY_MS = 1_000;
/** Log lines kept per worker: two stack traces. */
export const WORKER_LOG_LINES = 200;
/** Final log lines quoted in a failed worker's error: a stack trace, and the message above it. */
export const LAST_WORDS_LINES = 30;
/** Characters of each quoted line: about 20 such lines fit an error's details. */
export const LAST_WORDS_CHARACTERS = 200;
/** Log lines accepted per worker and second: a log is not a data channel. */
export const WORKER_LINES_PER_SECOND = 1_000;
/** Milliseconds allowed for any of a program's timeouts: an hour, as for calls. */
export const PHASE_MAX_MS = 3_600_000;
/** Milliseconds of `http.idleTimeoutMs` at most: some load balancers wait for over an hour. */
export const HTTP_IDLE_MAX_MS = 86_400_000;
/** Default milliseconds from SIGTERM to SIGKILL for a worker: it has been drained by then. */
export const WORKER_STOP_MS = 5_000;
/**
 * Default milliseconds from SIGTERM to SIGKILL for a daemon, which gets no earlier notice: a queue
 * consumer drains for `DRAIN_MS`, then stops its handlers and releases their jobs.
 */
export const DAEMON_STOP_MS = 15_000;
/**
 * Default milliseconds that a new web program or daemon must stay up in a reload: enough to connect
 * to a database and serve some requests, and three members still take only half a minute.
 */
export const MIN_HEALTHY_MS = 10_000;
/** Milliseconds up to which a slow start lengthens that default: a slow program also fails late. */
export const LONGEST_WATCH_MS = 120_000;
/** Milliseconds of the longest `minHealthyMs`: a reload must fit the longest call timeout. */
export const MIN_HEALTHY_MAX_MS = 1_800_000;
/** Characters of text in one `logs` reply: it fits a frame even if all are escaped. */
export const LOG_PAGE_CHARACTERS = 131_072;
/** Milliseconds that a `logs` long poll may wait: long enough to make polling cheap. */
export const LOG_WAIT_MS = 20_000;
/** Lines in one `logs` reply: those of five workers. */
export const LOG_ANSWER_LINES = 1_000;
/** Milliseconds from SIGTERM to SIGKILL once the node has stopped: calls are no longer drained. */
export const LAST_GRACE_MS = 500;
/**
 * Characters of unread input at which a worker gets no more calls: one of the largest, or many
 * small ones.
 */
export const WORKER_INPUT_CHARACTERS = 1_048_576;
/** Milliseconds between memory checks, while all workers are far below their limits. */
export const MEMORY_LOOK_MS = 5_000;
/** Milliseconds between them, at least, while no worker grows: a check spawns a process. */
export const MEMORY_STEADY_LOOK_MS = 1_000;
/** Milliseconds between them, at least, while one grows: several times what a check takes. */
export const MEMORY_GROWING_LOOK_MS = 100;
/** Bytes a millisecond at which a steady worker may start to grow: 100 MiB/s, as in a big query. */
export const MEMORY_BURST_BYTES_PER_MS = 104_858;
/** Calls queued for the clients that offer one service: the default for a program. */
export const OFFERED_CALLS_WAITING = 256;
/**
 * Milliseconds that a group's lock outlives its member: by then, the member's programs have seen
 * the end of their input.
 */
export const GROUP_TTL_MS = 5_000;
/**
 * Milliseconds before a group's lock could expire at which its programs are killed: a busy machine
 * needs tens for that.
 */
export const GROUP_MARGIN_MS = 1_000;
/** Milliseconds that a singleton's lock outlives its member: it survives a slow election. */
export const SINGLETON_TTL_MS = 15_000;
/** Milliseconds of a singleton's margin: its guard counts whole seconds, and searches `/proc`. */
export const SINGLETON_MARGIN_MS = 4_000;
/**
 * Milliseconds before a failed attempt at a group's lock is retried: an election takes hundreds.
 */
export const GROUP_RETRY_MS = 500;
/** Milliseconds that a switch waits to learn who holds a new group: enough for an election. */
export const GROUP_CLAIM_MS = 10_000;
/** Milliseconds for the streams of a withdrawn offer to finish: as for a program's drain. */
export const WITHDRAWN_STREAM_MS = 30_000;
/** Milliseconds between attempts to get a program's secrets, and until other programs go ahead. */
export const SECRETS_RETRY_MS = 1_000;
/** Milliseconds that a new version waits for its secrets: enough for an election. */
export const SECRETS_PATIENCE_MS = 10_000;
/** Default milliseconds for a web worker to become ready: large frameworks take over 10 s. */
export const WEB_START_MS = 30_000;
/**
 * Default requests in flight per web worker above which a range of workers grows: about what a
 * browser sends for one page.
 */
export const WEB_CONCURRENCY = 8;
/** Milliseconds for a health check: a single-threaded server may have to finish a request first. */
export const CHECK_TIMEOUT_MS = 5_000;
/** Default milliseconds of failed checks until a daemon restarts: a database may be recovering. */
export const CHECK_RESTART_MS = 300_000;
/** Milliseconds of the longest `checkRestartMs`: a week, for those who would rather look first. */
export const CHECK_RESTART_MAX_MS = 604_800_000;
/** Default milliseconds between runs of a `healthcheck`, which may start a whole interpreter. */
export const HEALTHCHECK_INTERVAL_MS = 5_000;
/** Milliseconds of the longest such interval: a day, for a check that matters only at the start. */
export const HEALTHCHECK_INTERVAL_MAX_MS = 86_400_000;
/** Milliseconds of a `healthcheck`'s longest timeout: an hour, far beyond any useful check. */
export const HEALTHCHECK_TIMEOUT_MAX_MS = 3_600_000;
/** Default failures in a row at which a `healthcheck` counts as failed, as in Docker. */
export const HEALTHCHECK_RETRIES = 3;
/** The most such failures: Compose files use high counts to wait for a slow start. */
export const HEALTHCHECK_RETRIES_MAX = 10_000;
/** Last lines of a failed `check` that are logged: an error and its hint. */
export const CHECK_OUTPUT_LINES = 5;
/** Different outputs of one failure that are logged: the first often just precedes the start. */
export const CHECK_OUTPUTS = 3;
/** Milliseconds between samples of a web program's load: as often as the proxy reports it. */
export const TRAFFIC_SAMPLE_MS = 250;
/** Requests with a 5xx and no success between them that need attention: as many as for checks. */
export const FAILING_REQUESTS = 3;

/** Log lines in a row, beyond which a worker's messages are paced: few calls log as many. */
export const FLOOD_LINES = 100;
/** Characters that count as one more of those lines, so that a few huge ones are a flood too. */
export const FLOOD_LINE_CHARACTERS = 1_024;
/** Characters of a body that is sent ahead: a `recall` must not wait behind megabytes. */
export const AHEAD_CHARACTERS = 16_384;
/** Milliseconds between attempts to open a forwarder's port, each of which may start a proxy. */
export const FORWARDER_RETRY_MS = 2_000;
/** Milliseconds between two requests to `tcp.primary`: half of it adds to a failover. */
export const COPY_POLL_MS = 500;
/** Milliseconds for which a copy's lag is kept, and after which the proxy hears its role again. */
export const COPY_FIGURES_MS = 3_000;
/** Milliseconds without an answer until a copy is killed: longer than a busy disk's stalls. */
export const COPY_SILENT_MS = 30_000;
/** Characters of its answer that are read: Patroni's own has under 2,000. */
export const COPY_ANSWER_CHARACTERS = 16_384;
/** Variables in `tcp.each`: every member binds a port for each of them and each copy. */
export const COPY_PORTS = 4;
/** Copies of a volume: as many as a cluster has voters. */
export const VOLUME_COPIES = 5;
/** Milliseconds after which a worker's log says why it is not ready: most have started by then. */
export const SLOW_START_MS = 10_000;
/** Milliseconds for a private port's connections to end in a handover: most web requests do. */
export const HANDOVER_CONNECTIONS_MS = 500;
/** Entries in a program's `ports`: each takes a port of the host for every worker. */
export const PORTS_PER_PROGRAM = 32;
/** Milliseconds between the first looks for a ready worker's `ports`: most open together. */
export const PORT_POLL_SHORTEST_MS = 100;
/** Milliseconds between the later ones: each starts a process, and a client waits for 15 s. */
export const PORT_POLL_LONGEST_MS = 10_000;
/** Ports that a warning names, so that it stays one line. */
export const UNLISTED_PORTS = 5;
/** Entries in `allowFrom`, which are tried in turn for each request: a large CDN publishes 200. */
export const ALLOWED_RANGES = 1_000;
/** Entries in `forwardAuth.copyHeaders`: Authentik, which has the most, offers about a dozen. */
export const COPIED_HEADERS = 64;
/** Bytes of the names and values in `http.headers`: a long policy, and a quarter of a head. */
export const SITE_HEADER_BYTES = 16_384;
/** The first port of workers, above Linux's ephemeral ones. See `muster-worker-ports.service`. */
export const FIRST_WORKER_PORT = 62_000;
/** The last one, which leaves a node room for a thousand workers. */
export const LAST_WORKER_PORT = 62_999;
