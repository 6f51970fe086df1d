/** Milliseconds between heartbeats, and between attempts to reach a peer or to bind the port. */
export const PEER_HEARTBEAT_MS = 500;
/** Milliseconds of silence until a peer gets no new streams: TCP has retransmitted three times. */
export const PEER_SILENT_MS = 3_000;
/** Milliseconds of silence until its requests are reset: its node has replaced a stuck proxy. */
export const PEER_RESET_MS = 6_000;
/**
 * Milliseconds of silence until its private ports' connections are reset. A database has no other
 * instance to turn to, but a lost singleton's locks must be free before it runs elsewhere.
 */
export const PEER_TCP_RESET_MS = 20_000;
/** Milliseconds for a handshake, a preface and its answer, also in a burst of connections. */
export const PEER_OPEN_MS = 5_000;
/** Milliseconds of idleness before TCP probes a stream, which keeps it in firewalls' tables. */
export const PEER_KEEPALIVE_MS = 30_000;
/** Streams of a kind that are dialed to one peer at once, so that a burst delays no heartbeat. */
export const PEER_DIALS = 32;
/** Connections that have not sent their preface: eight times `PEER_DIALS`, in about 15 MB. */
export const PEER_HANDSHAKES = 256;
/** Streams to and from one peer: as many as a proxy has clients. */
export const PEER_STREAMS = 10_000;
/** Bytes of a preface or its answer: two ids and a program's name, with room for later fields. */
export const PEER_PREFACE_BYTES = 4_096;
/** Bytes of a list of ready programs: a kilobyte each for all that a node runs. */
export const PEER_ANNOUNCEMENT_BYTES = 1_048_576;
/** Characters of the reason for a refusal or failure, which ends up in logs. */
export const PEER_REASON_CHARACTERS = 160;
