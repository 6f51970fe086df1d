/** The bounds of the connections to an etcd, each with its unit and why that number. */

/**
 * Bytes of one message of a stream. etcd splits watch replies at its `--max-request-bytes`, for
 * which it recommends 10 MiB at most; a client cannot ask for less.
 */
export const ETCD_STREAM_BYTES = 67_108_864;
/** Milliseconds to resolve a name: a resolver gives each of two servers 5 s. */
export const ETCD_LOOKUP_MS = 12_000;
/** Bytes of one answer: seven of the largest values. The caller then asks for fewer keys. */
export const ETCD_ANSWER_BYTES = 4_194_304;
/** Requests under way over one connection: twice the commands that a node has in flight. */
export const ETCD_CALLS = 1_000;
/** Bytes of requests that wait for their turn: as much as any link of a node may have waiting. */
export const ETCD_WAITING_BYTES = 16_777_216;
/** Milliseconds until an endpoint must have greeted: the next one is asked then. */
export const ETCD_CONNECT_MS = 1_000;
/** Milliseconds that one endpoint has to answer a request by default; elections take less. */
export const ETCD_CALL_MS = 2_000;
/**
 * Milliseconds of silence, after something was said that has an answer, until the other side is
 * asked for a sign of life, and again until it is given up: a lease of 5 s outlives both.
 */
export const ETCD_SILENCE_MS = 1_000;
/**
 * Milliseconds between signs of life where nobody says anything: etcd breaks with who asks for them
 * more than once in 5 s.
 */
export const ETCD_IDLE_MS = 10_000;
/** Levels of transactions within each other in an answer: the engine needs two. */
export const ETCD_ANSWER_DEPTH = 32;
/** Characters of what etcd says about an error: a person reads them. */
export const ETCD_REASON_CHARACTERS = 1_024;
