/** Milliseconds between the proxy's reports, which are its heartbeat, and its timeout checks. */
export const REPORT_MS = 250;
/** Milliseconds without a report before the proxy is replaced: far above a saturated one's lag. */
export const PROXY_SILENCE_MS = 5_000;
/** Milliseconds until the first report: an empty module cache on a busy machine takes seconds. */
export const PROXY_START_MS = 30_000;
/** Milliseconds between attempts to restart a proxy that cannot start, or to get a port back. */
export const PROXY_RETRY_MS = 1_000;
/** Milliseconds between log lines for uncaught exceptions, which a client may cause at will. */
export const EXCEPTION_LOG_MS = 10_000;
/** Milliseconds of `shutdownDelayMs`: by default HAProxy needs three checks, two seconds apart. */
export const SHUTDOWN_DELAY_MS = 7_000;
/** Milliseconds for which a request for `/.muster/up` implies a load balancer: it polls often. */
export const PROBED_MS = 60_000;
/** Milliseconds of `responseTimeoutMs`, as in nginx. */
export const RESPONSE_MS = 60_000;
/** Bytes of a request's line and headers: a Kerberos ticket from Windows takes up to 64,000. */
export const REQUEST_HEADER_BYTES = 65_536;
/** Bytes of a response's headers. Workers are trusted more than clients. */
export const RESPONSE_HEADER_BYTES = 65_536;
/** Pipelined requests after which other connections get a turn: about a millisecond. */
export const PIPELINED_REQUESTS_PER_TURN = 32;
/** Informational responses that are passed on for one request. They never wait for the client. */
export const INFORMATIONAL_RESPONSES = 16;
/** Bytes of a request body that must arrive within `PROXY_BODY_MS`: any network does more. */
export const BODY_LEAST_BYTES = 1_024;
/**
 * Milliseconds from the start of a request in which its connection to the worker may be reused.
 * Servers close idle connections after a second or more, so a request never races with that close.
 */
export const REUSE_MS = 500;
/**
 * Consecutive responses without a closed connection, after which a worker that promises nothing is
 * trusted to keep connections open. Servers that recycle their processes mostly do so sooner.
 */
export const TRUSTED_RESPONSES = 10_000;
/** Bytes of output that start a write before the turn ends, and of one HTTP/2 write: one read. */
export const WRITE_BYTES = 65_536;
/** Pieces of one write beyond which they are joined, since they are then small. */
export const BATCH_PIECES = 32;
/** Bytes that end a socket's turn. Deno reads 2 MiB, and polls the others only every 61 turns. */
export const TURN_READ_BYTES = 65_536;
/** Bytes of HTTP/1 input that wait before reading stops. Only a read shows that a client left. */
export const HTTP1_WAITING_BODY_BYTES = 65_536;
/** Bytes of one piece of a body that waits, and so of a write to a worker: one read. */
export const BODY_PIECE_BYTES = 65_536;
/** Bytes of other input that a waiting piece may keep alive: a usual head, which saves a copy. */
export const BODY_PINNED_BYTES = 2_048;
/** Lines and chunks of one read after which other connections get a turn: about a millisecond. */
export const HTTP1_READ_STEPS = 3_072;
/** Milliseconds of parsing such backlogs before the proxy rests: too short to notice. */
export const BACKLOG_TURN_MS = 2;
/** Milliseconds of that rest at most, because a turn also looks long when the process stalls. */
export const BACKLOG_REST_MS = 20;
/** Client addresses whose worker a route remembers: five times the connections, in about 3 MB. */
export const AFFINITY_ADDRESSES = 50_000;
/** Access log lines per report, which makes 1,000 a second: the node has to store them. */
export const LOG_LINES_PER_REPORT = 250;
/** Characters of one field of an access log line: enough for most URLs. */
export const LOG_FIELD_CHARACTERS = 512;

/** Milliseconds of `REUSE_MS` between two proxies: well below `PROXY_IDLE_MS`. */
export const HOP_REUSE_MS = 30_000;
/** Milliseconds before a waiting request asks the same member again, which costs a handshake. */
export const HOP_RETRY_MS = 1_000;
/** Milliseconds that a forwarder adds to `responseTimeoutMs`, so the worker's member reports it. */
export const HOP_GRACE_MS = 1_000;
/**
 * Milliseconds that a response waits for a standby. Only a stalled node takes so long to decide.
 */
export const STANDBY_WAIT_MS = 30_000;
/** Bytes of a request's body that pass while a response waits: a slow disk syncs them in 20 ms. */
export const PACED_BODY_BYTES = 2_097_152;
/** Bytes of a response that waits for a standby, beyond which its worker is paused: one read. */
export const HELD_BODY_BYTES = 65_536;
/** Bytes of a forwarded request's head: the first proxy adds headers, and repeats the host. */
export const HOP_HEADER_BYTES = 3 * REQUEST_HEADER_BYTES;
/** Milliseconds for which a forwarder may stall. It judges its client, whose pace buffers hide. */
export const HOP_STALL_MS = 600_000;

/** Concurrent streams of an HTTP/2 connection, as in Caddy: a gRPC channel has no second one. */
export const HTTP2_STREAMS = 250;
/** Streams that a connection still gets when they are scarce: a browser's HTTP/1.1 connections. */
export const HTTP2_ASSURED_STREAMS = 6;
/** Resets per period that never delay their connection's requests: leaving one page. */
export const HTTP2_UNPACED_RESETS = 100;
/** Milliseconds of that period: several page loads. */
export const HTTP2_RESETS_MS = 10_000;
/** Started requests that an address resets per second until new ones wait: a tenth of a core. */
export const HTTP2_RESETS_PER_SECOND = 500;
/** Milliseconds of that rate that can be saved up or owed, so a flood's effect ends with it. */
export const HTTP2_PACING_MS = 1_000;
/** Bytes that all HTTP/2 uploads may borrow for larger windows: 670 MB/s at 100 ms. */
export const HTTP2_LOANS_BYTES = 67_108_864;
/** Parts of the unlent rest, of which an upload may borrow one: at most 2 MiB, twice Caddy's. */
export const HTTP2_LOAN_PARTS = 32;
/** Times that an address's own loans count against it, so that it gets a quarter at most. */
export const HTTP2_OWN_LOAN_WEIGHT = 4;
/** Times an upload's recent bytes that it may borrow: the largest window after one round trip. */
export const HTTP2_LOAN_GROWTH = 32;
/** Bytes that must leave within `PROXY_SEND_MS` for a response to keep waiting: one full frame. */
export const HTTP2_PROGRESS_BYTES = 16_384;
/** Bytes of unsent headers and control frames at which input waits: the heads of 250 responses. */
export const HTTP2_BACKLOG_BYTES = 262_144;

/** Client connections: about 200 MB when idle, and up to two file descriptors each. */
export const PROXY_CONNECTIONS = 10_000;
/** Percent of file descriptors for clients: each needs another for a worker, and some are spare. */
export const CLIENT_FILES_PERCENT = 45;
/** Requests per program that wait for a worker: a server could not accept many more at once. */
export const PROXY_WAITING_REQUESTS = 1_024;
/** Bytes that all waiting uploads hold: more than those of `PROXY_WAITING_REQUESTS` do. */
export const PROXY_UPLOADS_BYTES = 268_435_456;
/** Waiting uploads for which a visitor is not singled out at that bound: a browser's six. */
export const VISITOR_UPLOADS = 6;
/** Bytes of dead buffers that are collected while many uploads wait: V8 would allow far more. */
export const GARBAGE_BYTES = 134_217_728;
/** Times its own duration for which such a collection is not repeated: it takes a fifth at most. */
export const GARBAGE_REST_FACTOR = 4;
/** Milliseconds that a request waits for a worker: enough for a crashed one to restart. */
export const PROXY_WAIT_MS = 5_000;
/**
 * Milliseconds from opening a route in which requests wait for its first worker: the default start
 * timeout. A load balancer without health checks sends them as soon as the port is open.
 */
export const FIRST_WORKER_MS = 30_000;
/** Milliseconds after which an event stream counts as endless, so a handover does not await it. */
export const ENDLESS_RESPONSE_MS = 1_000;
/** Milliseconds for a TLS handshake and a request's headers: a few round trips on a bad network. */
export const PROXY_HEADERS_MS = 10_000;
/** Milliseconds in which a request body must advance, because it occupies a worker. */
export const PROXY_BODY_MS = 30_000;
/** Milliseconds for a worker's answer to `Expect`: less than the second that most clients wait. */
export const PROXY_CONTINUE_MS = 500;
/** Milliseconds for which a closing connection's input is still discarded, as in nginx. */
export const PROXY_LINGER_MS = 30_000;
/** Milliseconds for which a client may read nothing of a response, as in nginx. */
export const PROXY_SEND_MS = 60_000;
/** Milliseconds of `idleTimeoutMs`: above a load balancer's 60 s, so it closes first. */
export const PROXY_IDLE_MS = 75_000;
/** Milliseconds of that while a port closes: a busy client returns sooner, and is told to close. */
export const PROXY_CLOSING_IDLE_MS = 2_000;

/** Clients of one private port on a member, and peers' streams to one program: as in Redis. */
export const RELAY_CONNECTIONS = 10_000;
/** Milliseconds that such a client waits for a ready instance: enough for a database to restart. */
export const RELAY_WAIT_MS = 15_000;
/**
 * Milliseconds without a ready instance after which clients stop waiting: that is no mere restart.
 */
export const RELAY_OUTAGE_MS = 60_000;
/** Milliseconds to connect to a worker on loopback: one more SYN, if its backlog was full. */
export const RELAY_CONNECT_MS = 2_000;
/** Bytes of a relayed connection's read buffer at first: most are idle, in some pool. */
export const RELAY_FIRST_READ_BYTES = 4_096;
/** Bytes up to which that buffer doubles when it is filled: larger reads are no faster. */
export const RELAY_READ_BYTES = 65_536;

/** Bytes of static files that the proxy keeps in memory: the pages and scripts of many sites. */
export const FILE_CACHE_BYTES = 33_554_432;
/** Bytes of one such file. Opening a larger one costs little beside sending it. */
export const CACHED_FILE_BYTES = 1_048_576;
/** Bytes that each counts for beyond its size, so that tiny files are bounded too. */
export const CACHE_ENTRY_BYTES = 512;
/** Bytes of a file that are written at once: a slow client holds a copy of them. */
export const FILE_PIECE_BYTES = 65_536;
/** Seconds of `Retry-After` during maintenance, which takes minutes. */
export const MAINTENANCE_RETRY_SECONDS = 60;
/** Milliseconds after which a primary that its node has not confirmed yields: three misses. */
export const PRIMARY_CLAIM_MS = 10_000;

/** Logins in the secret of `basicAuth`, because each request is compared with all of them. */
export const BASIC_AUTH_LOGINS = 256;
/** Milliseconds for a login service's whole answer: it may have to ask its identity provider. */
export const LOGIN_MS = 10_000;
/** Bytes of that answer's body, which is held in memory: room for a sign-in page with styles. */
export const LOGIN_BODY_BYTES = 131_072;
/** Milliseconds of `REUSE_MS` for it: a question can be repeated, and Node.js closes after 5 s. */
export const LOGIN_REUSE_MS = 4_000;
/** Bytes of a PROXY protocol header: cloud balancers add under 200, and HAProxy a certificate. */
export const PROXY_HEADER_BYTES = 4_096;
/** Milliseconds of silence after which a retiring worker's connection is idle, as in a pool. */
export const RELAY_QUIET_MS = 1_000;
/** Milliseconds that busy sessions may delay a stop while new clients wait: they may never end. */
export const RELAY_SESSION_MS = 3_000;
/** Bytes of an HTTP head up to which a relay follows the messages: twice what nginx accepts. */
export const RELAY_HEAD_BYTES = 65_536;
/** Unanswered HEAD requests that a relay follows, at 20 bytes each. Others are only counted. */
export const RELAY_PIPELINED_HEADS = 4_096;
/** Ports inside images that a member announces: they must fit in `PEER_ANNOUNCEMENT_BYTES`. */
export const ANNOUNCED_PORTS = 2_048;
/** Outside clients of all published ports of a member: a fifth of its streams to one peer. */
export const PUBLIC_CONNECTIONS = 2_000;
/** Outside clients of one published port, so that a flood leaves room for the other ports. */
export const PUBLIC_PORT_CONNECTIONS = 1_000;
/** Clients of one published port from one IP address, so that one host cannot fill the port. */
export const PUBLIC_ADDRESS_CONNECTIONS = 250;
/** Milliseconds that a silent outside client outlasts the program's close: as `tcp_fin_timeout`. */
export const PUBLIC_LINGER_MS = 60_000;
/** Outside clients that are being connected to one peer at once: a quarter of `PEER_DIALS`. */
export const PUBLIC_DIALS = 8;
