import { Buffer } from "node:buffer";
import { HTTP1_READ_EVENTS, HTTP1_SLICE_BYTES } from "../limits.ts";
import { createParser, METHOD_NAMES, type Parser } from "./llhttp.ts";
import { hasField } from "./message_writer.ts";

const CHUNKED_HEAD = Buffer.from("POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n");

/** The first line and the headers of a request or a response. */
export interface Http1Head {
  /** The event's type. */
  readonly type: "head";
  /** Such as `1.1`. */
  readonly version: string;
  /** Empty in a response. */
  readonly method: string;
  /** Empty in a response. */
  readonly target: string;
  /** 0 in a request. */
  readonly status: number;
  /** Empty in a request. */
  readonly reason: string;
  /** In their order and spelling. */
  readonly fields: string[];
  /** Whether it asks for another protocol, or agrees to it. */
  readonly isUpgrade: boolean;
  /** Whether another message may follow this one. */
  readonly isKeepAlive: boolean;
}

/** Each message is a `head`, any number of `body` events and an `end`. Nothing follows `error`. */
export type Http1Event =
  | Http1Head
  | { readonly type: "body"; readonly bytes: Buffer }
  | { readonly type: "end"; readonly trailers: string[] }
  | { readonly type: "error"; readonly reason: string; readonly isTooLarge: boolean };

/** Reads the messages of one direction of a connection. */
export class MessageReader {
  /** The part of a message that the next input belongs to. */
  stage: "between" | "head" | "body" | "failed" = "between";
  /** Set this while the next response is one to HEAD. */
  skipsBody = false;
  readonly #type: "REQUEST" | "RESPONSE";
  readonly #headBytes: number;
  #parser: Parser;
  #events: Http1Event[] = [];
  #head: Http1Head | undefined;
  /** The parts of a long head so far, or the trailers. */
  #fields: string[] = [];
  #target = "";
  /** Set when llhttp has stopped at the end of a message with `isUpgrade`. */
  #isAtUpgrade = false;
  /** Set when llhttp has stopped after the head of a request with `isUpgrade` and chunks. */
  #isBeforeChunks = false;

  /** `headBytes` limits the head and the trailers of each message together. */
  constructor(type: "REQUEST" | "RESPONSE", headBytes: number) {
    this.#type = type;
    this.#headBytes = headBytes;
    this.#parser = this.#createParser();
  }

  /**
   * Parses input, and returns how many bytes of it. It stops early after many events, and after a
   * bodiless message with `isUpgrade`, where the caller decides whether the rest is HTTP.
   */
  read(input: Buffer): number {
    if (this.#isAtUpgrade) this.#parser = this.#createParser();
    this.#isAtUpgrade = false;
    let at = 0;
    while (at < input.length && !this.#isAtUpgrade && this.#events.length < HTTP1_READ_EVENTS) {
      if (this.stage === "failed") return input.length;
      const rest = at === 0 ? input : input.subarray(at);
      const isCheap = rest.length <= HTTP1_SLICE_BYTES || this.#isInPlainBody();
      at += this.#execute(isCheap ? rest : rest.subarray(0, HTTP1_SLICE_BYTES));
      if (this.#isBeforeChunks) this.#restartForChunks();
    }
    if (this.stage === "body" && !this.#isInPlainBody()) this.#checkChunking();
    return at;
  }

  /** Tells it that the input has ended, which completes a response without a length. */
  end(): void {
    if (this.stage === "body") this.#parser.finish();
  }

  /** The events since the last call. */
  takeEvents(): Http1Event[] {
    const events = this.#events;
    this.#events = [];
    return events;
  }

  #isInPlainBody(): boolean {
    return this.#head !== undefined && !hasField(this.#head.fields, "transfer-encoding");
  }

  #execute(input: Buffer): number {
    const result = this.#parser.execute(input);
    if (typeof result === "number" && (result === input.length || this.#isAtUpgrade)) return result;
    // In a message with `isUpgrade`, Deno returns the position of an error in place of the error.
    const { message, code } = typeof result === "number"
      ? { message: "Parse Error", code: "" }
      : result;
    this.#fail(message, code === "HPE_HEADER_OVERFLOW");
    return input.length;
  }

  /**
   * Hands a request's chunks to a parser that has seen no `Upgrade`. With that header, errors in
   * the chunks can go unnoticed, and llhttp takes an unknown encoding to mean that there is no
   * body. The body would then be read as the next request.
   */
  #restartForChunks(): void {
    this.#isAtUpgrade = false;
    this.#parser = this.#createParser();
    this.#parser.execute(CHUNKED_HEAD);
    // Drops the old parser's `end` and the new one's `head`.
    this.#events.length -= 2;
  }

  /**
   * Fails unless llhttp is waiting for more of a chunked body. It takes `chunked` with a trailing
   * tab for another encoding, which the trimmed field does not show.
   */
  #checkChunking(): void {
    const { length } = this.#events;
    if (this.#parser.finish() !== 0) return;
    // `finish` may have reported an end.
    this.#events.length = length;
    this.#fail("unsupported Transfer-Encoding", false);
  }

  #fail(reason: string, isTooLarge: boolean): void {
    this.stage = "failed";
    this.#events.push({ type: "error", reason, isTooLarge });
  }

  #createParser(): Parser {
    return createParser(this.#type, this.#headBytes, {
      onMessageBegin: () => {
        this.stage = "head";
      },
      onHeaders: (fields, target) => {
        this.#fields.push(...fields);
        this.#target += target;
      },
      onHeadersComplete: (major, minor, fields, method, target, status, reason, ...flags) =>
        this.#beginBody({
          type: "head",
          version: major === 1 && minor === 1 ? "1.1" : `${major}.${minor}`,
          method: method === undefined ? "" : METHOD_NAMES[method] ?? "",
          target: target ?? this.#target,
          status: status ?? 0,
          reason: reason ?? "",
          fields: fields ?? this.#takeFields(),
          isUpgrade: flags[0],
          isKeepAlive: flags[1],
        }),
      onBody: (bytes) => {
        if (bytes.length > 0) this.#events.push({ type: "body", bytes });
      },
      onMessageComplete: () => {
        this.stage = "between";
        this.#isAtUpgrade = this.#head?.isUpgrade === true;
        this.#head = undefined;
        this.#events.push({ type: "end", trailers: this.#takeFields() });
      },
    });
  }

  #beginBody(head: Http1Head): number {
    this.stage = "body";
    this.#head = head;
    this.#events.push(head);
    const isInformational = head.status >= 100 && head.status < 200;
    this.#isBeforeChunks = head.isUpgrade && this.#type === "REQUEST" && !this.#isInPlainBody();
    return this.skipsBody || isInformational || this.#isBeforeChunks ? 1 : 0;
  }

  #takeFields(): string[] {
    const fields = this.#fields;
    this.#fields = [];
    this.#target = "";
    return fields;
  }
}
