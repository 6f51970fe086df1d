/** Header fields of a request. Each cookie is one, and browsers keep 180 for a site. */
export const HTTP2_REQUEST_FIELDS = 256;
/** Header fields of a response: all that fit the size that we announce, at 32 bytes each. */
export const HTTP2_RESPONSE_FIELDS = 2_048;
/** Frames of one header block, as in nghttp2: over twice `REQUEST_HEADER_BYTES`. */
export const HTTP2_BLOCK_FRAMES = 9;
/** Literal fields of one block, beyond which the connection ends: they take about 2 ms. */
export const HTTP2_BLOCK_LITERALS = 4_096;
/** Bytes of a request's body that a client may send at first: clients mishandle less. */
export const HTTP2_REQUEST_WINDOW_BYTES = 65_536;
/** Bytes of a response's body that a worker may send ahead: ample on loopback. */
export const HTTP2_RESPONSE_WINDOW_BYTES = 262_144;
/** Bytes of a connection's window. It should never be what limits its streams. */
export const HTTP2_CONNECTION_WINDOW_BYTES = 16_777_216;
/** Bytes of credit that are worth a WINDOW_UPDATE, unless less than that is left of the window. */
export const HTTP2_CREDIT_BYTES = 65_536;
/** Bytes of a stream's unsent body at which its writer must wait: two full frames. */
export const HTTP2_QUEUED_BYTES = 32_768;
/** Pieces of that body at which it must wait too, because each takes memory beyond its bytes. */
export const HTTP2_QUEUED_PIECES = 64;
/** Pieces of that body beyond which they are copied, because each may keep a whole read alive. */
export const HTTP2_UNCOPIED_PIECES = 4;
/** Bytes of a response for which its priority holds: most scripts and styles, when compressed. */
export const HTTP2_PRIORITY_BYTES = 262_144;
/** DATA frames that a stream lets pass for each step of urgency: 1 MiB over all the steps. */
export const HTTP2_URGENCY_FRAMES = 8;
/** Milliseconds of a *download* (long response) queued ahead of a short one: above most jitter. */
export const HTTP2_QUEUE_MS = 200;
/** Bytes of downloads that may always be in flight: two writes, so that the line never idles. */
export const HTTP2_LEAST_FLIGHT_BYTES = 131_072;
/** PINGs, which measure that queue, among the bytes that may be in flight: about 20 a second. */
export const HTTP2_PROBES_PER_FLIGHT = 4;
/** PINGs that may be unanswered: twice the above, since the limit on bytes in flight can fall. */
export const HTTP2_PROBES = 8;
/** Milliseconds that downloads wait for a PING's answer: a slow reader must not seem dead. */
export const HTTP2_PROBE_PATIENCE_MS = 2_000;
/** Bytes of a new output buffer: room for a small response. */
export const HTTP2_FIRST_OUTPUT_BYTES = 256;
/** Units of work in one `receive`, which take about 0.3 ms. Parsing a header byte is one unit. */
export const HTTP2_RECEIVE_WORK = 32_768;
/** Units of work for a frame, so that one `receive` handles at most 256. */
export const HTTP2_FRAME_WORK = 128;
/** Units of work for a header field beyond its bytes: creating and checking two strings. */
export const HTTP2_FIELD_WORK = 16;
