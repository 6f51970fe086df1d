/**
 * The wire format: converts between byte streams and messages. It is pure; sockets are in `io`.
 *
 *     bytes ──► FrameDecoder ──► text ──► parseMessages ──► Message
 *     Message ──► FrameEncoder ──► bytes (one write per event loop turn)
 *
 * A frame is a 4-byte big-endian length followed by that many bytes of UTF-8 JSON: `PROTOCOL.md` is
 * the specification. Only `error_message.ts` encodes errors, so that they always fit a frame.
 *
 * `carried_values.ts` leaves large values unparsed, as `EncodedJson`, where their receiver asks for
 * that. The encoder writes them as they are. `respelled_json.ts` lets the frames of other
 * languages qualify. `passed_message.ts` stands in for a frame within one process.
 *
 * @module
 */
export * from "./carried_values.ts";
export * from "./passed_message.ts";
export * from "./error_message.ts";
export * from "./foreign_protocol.ts";
export * from "./frame_decoder.ts";
export * from "./frame_encoder.ts";
export { isNestedDeeper } from "./json_text.ts";
export * from "./locks_view.ts";
export * from "./members_view.ts";
export * from "./message_parser.ts";
export * from "./node_event.ts";
export * from "./programs_view.ts";
export { RefusedRequest } from "./refused_values.ts";
export * from "./service_stats.ts";
