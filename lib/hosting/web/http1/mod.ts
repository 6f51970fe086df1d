/**
 * HTTP/1 messages (RFC 9112), without sockets. Strings have one character for each byte, and fields
 * are flat arrays: `[name, value, name, value, …]`.
 *
 * | owns                                   | file                |
 * |----------------------------------------|---------------------|
 * | access to the llhttp parser in Deno    | `llhttp.ts`         |
 * | turning its callbacks into events      | `message_reader.ts` |
 * | writing heads, chunks and trailers     | `message_writer.ts` |
 *
 * @module
 */
export { type Http1Event, type Http1Head, MessageReader } from "./message_reader.ts";
export {
  fieldLines,
  hasField,
  lastChunk,
  type Output,
  requestLine,
  statusLine,
  writeChunk,
} from "./message_writer.ts";
