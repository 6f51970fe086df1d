/** Limits of connections to etcd. */

/**
 * Bytes of one message of a stream. etcd splits watch replies at its `--max-request-bytes`, for
 * which it recommends 10 MiB at most; a client cannot ask for less.
 */
export const ETCD_STREAM_BYTES = 67_108_864;
/** Milliseconds to resolve a name: a resolver gives each of two servers 5 s. */
export const ETCD_LOOKUP_MS = 12_000;
/** Bytes of one answer: seven of the largest values. The caller then asks for fewer keys. */
export const ETCD_ANSWER_BYTES = 4_194_304;
/** Requests in flight per connection: twice the commands that a node has in flight. */
export const ETCD_CALLS = 1_000;
/** Bytes of queued requests: the same as for any other connection of a node. */
export const ETCD_WAITING_BYTES = 16_777_216;
/** Milliseconds for an endpoint's handshake, after which the next is tried. */
export const ETCD_CONNECT_MS = 1_000;
/** Milliseconds that one endpoint has to answer a request by default; elections take less. */
export const ETCD_CALL_MS = 2_000;
/**
 * Milliseconds of waiting for a reply until a ping, and again until the connection is dropped: a
 * lease of 5 s outlives both.
 */
export const ETCD_SILENCE_MS = 1_000;
/** Milliseconds between pings when idle: etcd disconnects clients that ping within 5 s. */
export const ETCD_IDLE_MS = 10_000;
/** Levels of nested transactions in a response: the engine needs two. */
export const ETCD_ANSWER_DEPTH = 32;
/** Characters kept of an etcd error message: enough for a human reader. */
export const ETCD_REASON_CHARACTERS = 1_024;
