import type { Buffer } from "node:buffer";
import { HTTP1_READ_STEPS } from "../limits.ts";
import { readFieldBlock, type Tidiness } from "./field_block.ts";
import { LineBuffer } from "./line_buffer.ts";
import { type Http1Head, readHead, readStartLine, type StartLine } from "./message_head.ts";

/** A size, and extensions whose quotes are closed. Only CRLF may end it (RFC 9112, 7.1). */
const CHUNK_SIZE =
  /^0*[\da-f]{1,12}[ \t]*(?:;(?:[\t !#-~\x80-\xff]|"(?:[\t !#-[\]-~\x80-\xff]|\\[\t -~])*")*)?\r\n$/i;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;

/** Each message is a `head`, any number of `body` events and an `end`. Nothing follows `error`. */
export type Http1Event =
  | Http1Head
  /** Its bytes are a view of the input. */
  | { readonly type: "body"; readonly bytes: Buffer }
  /** Its tidiness is that of the trailers. */
  | { readonly type: "end"; readonly trailers: string[]; readonly tidiness: Tidiness }
  | { readonly type: "error"; readonly reason: string; readonly isTooLarge: boolean };

/** What the next input belongs to. `body` has no chunks, and `chunk` ends with its CRLF. */
type Part = "start-line" | "fields" | "body" | "chunk-size" | "chunk" | "trailers" | "failed";

/** Reads the messages of one direction of a connection. */
export class MessageReader {
  /** Set this while the next response is one to HEAD. */
  skipsBody = false;
  readonly #isRequest: boolean;
  readonly #maxTextBytes: number;
  readonly #lines = new LineBuffer();
  #events: Http1Event[] = [];
  #part: Part = "start-line";
  /** The first line of the current message. */
  #start: StartLine | undefined;
  /** The bytes so far of the head with the empty lines before it, or of the lines after a chunk. */
  #textBytes = 0;
  /** The bytes of the body or chunk that are still to come. */
  #missingBytes = 0;

  /** `headBytes` limits each head, and likewise the trailers and the extensions of a chunk. */
  constructor(type: "REQUEST" | "RESPONSE", headBytes: number) {
    this.#isRequest = type === "REQUEST";
    this.#maxTextBytes = headBytes;
  }

  /** The part of a message that the next input belongs to. */
  get stage(): "between" | "head" | "body" | "failed" {
    const part = this.#part;
    if (part === "start-line") return this.#lines.length === 0 ? "between" : "head";
    return part === "fields" ? "head" : part === "failed" ? part : "body";
  }

  /** Whether it is in the body of a response that ends only with its connection. */
  get endsAtClose(): boolean {
    return this.#missingBytes === Infinity;
  }

  /**
   * Parses input, and returns how many bytes of it. It stops at the end of a message, where the
   * caller decides whether and when the rest is read as HTTP. It also stops after many chunks.
   */
  read(input: Buffer): number {
    let at = 0;
    for (let steps = 0; steps < HTTP1_READ_STEPS && at < input.length; steps++) {
      if (this.#part === "failed") break;
      at = this.#missingBytes > 0 ? this.#readBody(input, at) : this.#readText(input, at);
      const hasEnded = this.#part === "start-line" && this.#textBytes === 0;
      if (hasEnded) break;
    }
    return this.#part === "failed" ? input.length : at;
  }

  /** Tells it that the input has ended, which completes a response without a length. */
  end(): void {
    if (this.endsAtClose) this.#endMessage([], "tidy");
  }

  /** The events since the last call. */
  takeEvents(): Http1Event[] {
    const events = this.#events;
    this.#events = [];
    return events;
  }

  #readBody(input: Buffer, start: number): number {
    const end = Math.min(input.length, start + this.#missingBytes);
    const bytes = end - start === input.length ? input : input.subarray(start, end);
    this.#events.push({ type: "body", bytes });
    this.#textBytes = 0;
    this.#missingBytes -= bytes.length;
    if (this.#missingBytes === 0 && this.#part === "body") this.#endMessage([], "tidy");
    return end;
  }

  #readText(input: Buffer, start: number): number {
    const isBlock = this.#part === "fields" || this.#part === "trailers";
    const found = this.#lines.findEnd(input, start, isBlock);
    const end = found < 0 ? input.length : found;
    this.#textBytes += end - start;
    if (this.#textBytes > this.#maxTextBytes) this.#fail("the head is too large", true);
    else if (found >= 0) this.#parse(this.#lines.take(input, start, end));
    else if (this.#cannotBegin(input[start] as number)) this.#fail("an unexpected byte");
    else this.#lines.hold(input, start, end);
    return end;
  }

  /** Notices garbage, such as a TLS handshake, without waiting for a line feed that never comes. */
  #cannotBegin(byte: number): boolean {
    if (this.#lines.length > 0) return false;
    if (this.#part === "start-line") return byte <= SPACE && byte !== CARRIAGE_RETURN;
    if (this.#part === "chunk") return byte !== CARRIAGE_RETURN;
    return this.#part === "chunk-size" && !/[\da-f]/i.test(String.fromCharCode(byte));
  }

  #parse(text: string): void {
    switch (this.#part) {
      case "start-line":
        return this.#parseStartLine(text);
      case "fields":
        return this.#parseFields(text);
      case "chunk-size":
        return this.#parseChunkSize(text);
      case "chunk":
        if (text === "\r\n") this.#part = "chunk-size";
        else this.#fail("a chunk does not end after its size");
        return;
      case "trailers":
        return this.#parseTrailers(text);
    }
  }

  #parseStartLine(line: string): void {
    // Some peers send an empty line after a body (2.2).
    if (line === "\r\n" || line === "\n") return;
    this.#start = readStartLine(line, this.#isRequest);
    if (this.#start === undefined) this.#fail("invalid first line");
    else this.#part = "fields";
  }

  #parseFields(lines: string): void {
    const head = readHead(this.#start as StartLine, lines, this.skipsBody);
    if (typeof head === "string") return this.#fail(head);
    this.#events.push(head);
    this.#textBytes = 0;
    if (head.bodyBytes === 0) this.#endMessage([], "tidy");
    else if (head.bodyBytes === "chunked") this.#part = "chunk-size";
    else {
      this.#part = "body";
      this.#missingBytes = head.bodyBytes;
    }
  }

  #parseChunkSize(line: string): void {
    if (!CHUNK_SIZE.test(line)) return this.#fail("invalid chunk size");
    this.#missingBytes = parseInt(line, 16);
    this.#part = this.#missingBytes > 0 ? "chunk" : "trailers";
  }

  #parseTrailers(lines: string): void {
    const block = readFieldBlock(lines, this.#start as StartLine);
    if (typeof block === "string") this.#fail(block);
    else if (this.#isRequest && block.tidiness !== "tidy") this.#fail("untidy trailers");
    else this.#endMessage(block.fields, block.tidiness);
  }

  #endMessage(trailers: string[], tidiness: Tidiness): void {
    this.#part = "start-line";
    this.#start = undefined;
    this.#textBytes = this.#missingBytes = 0;
    this.#events.push({ type: "end", trailers, tidiness });
  }

  #fail(reason: string, isTooLarge = false): void {
    this.#part = "failed";
    this.#events.push({ type: "error", reason, isTooLarge });
  }
}
