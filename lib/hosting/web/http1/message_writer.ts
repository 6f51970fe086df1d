/**
 * Formats the parts of HTTP/1.1 messages, and throws a `TypeError` for a string that could change a
 * message's structure. Fields are given as a flat array: name, value, name, value.
 */

const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
const TARGET = /^[\x21-\xff]+$/;
const FORBIDDEN_IN_TEXT = /[^\t -~\x80-\xff]/;

/** Where a message goes. */
export interface Output {
  /** Returns whether there is room for more. */
  write(piece: Uint8Array | string): boolean;
}

/** The first line of a request. */
export function requestLine(method: string, target: string): string {
  if (!TOKEN.test(method) || !TARGET.test(target)) throw new TypeError("Invalid request line");
  return `${method} ${target} HTTP/1.1\r\n`;
}

/** The first line of a response. */
export function statusLine(status: number, reason: string): string {
  if (FORBIDDEN_IN_TEXT.test(reason)) throw new TypeError("Invalid reason phrase");
  return `HTTP/1.1 ${status} ${reason}\r\n`;
}

/** A line for each field. */
export function fieldLines(fields: readonly string[]): string {
  let lines = "";
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = fields[at + 1] as string;
    if (!TOKEN.test(name) || FORBIDDEN_IN_TEXT.test(value)) throw new TypeError("Invalid field");
    lines += `${name}: ${value}\r\n`;
  }
  return lines;
}

/** Whether there is a field with a name, which is given in lower case. */
export function hasField(fields: readonly string[], name: string): boolean {
  for (let at = 0; at < fields.length; at += 2) {
    const each = fields[at] as string;
    if (each.length === name.length && each.toLowerCase() === name) return true;
  }
  return false;
}

/** Writes a part of a chunked body. Returns whether there is room for more. */
export function writeChunk(output: Output, bytes: Uint8Array): boolean {
  // An empty chunk would end the body.
  if (bytes.length === 0) return true;
  output.write(`${bytes.length.toString(16)}\r\n`);
  output.write(bytes);
  return output.write("\r\n");
}

/** The end of a chunked body. */
export function lastChunk(trailers: readonly string[] = []): string {
  return `0\r\n${fieldLines(trailers)}\r\n`;
}
