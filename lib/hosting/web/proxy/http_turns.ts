/**
 * Follows the HTTP/1 messages of a relayed connection (RFC 9112, section 6.3), so that a retiring
 * worker can be stopped between two requests. It holds no bytes back and refuses nothing: at the
 * first thing that it does not understand, or that two parsers may read differently, it stops
 * following, and changes nothing from then on.
 */
import { Buffer } from "node:buffer";
import { RELAY_HEAD_BYTES, RELAY_HEAD_PIECES, RELAY_PIPELINED } from "../limits.ts";

const LINE_FEED = 10;
const REQUEST_LINE = /^([A-Z-]+) \S+ HTTP\/1\.[01]\r\n/;
const STATUS_LINE = /^HTTP\/1\.[01] (\d{3})\b/;
const CRLF = "\r\n";
const WHOLE_LINE = /^.*\r\n$/;
const HEADER_LINE = /^[^\s:]+:/;
const CHUNK_SIZE_LINE = /^[\da-f]{1,12}[ \t]*[;\r]/i;
const FRAMING_HEADERS = /\n(?:content-length|transfer-encoding):.*/gi;
const CONNECTION_HEADERS = /\r\n(?:connection|keep-alive):[^\r]*/gi;

/** The length of a body in bytes, or how else it is framed. */
type Body = number | "chunked" | "unknown";

/** Finds the ends of the messages in one direction. */
class MessageScanner {
  stage: "head" | "chunk-size" | "chunk-end" | "trailers" | "unknown" = "head";
  readonly #onHead: (head: string) => Body;
  /** The complete lines of the head that is arriving. */
  #head = "";
  /** The part of a line that has arrived. */
  #line = "";
  /** How many strings those two were joined from. V8 keeps each of them. */
  #pieces = 0;
  /** The bytes of a body or chunk that are still to come. */
  #left = 0;

  constructor(onHead: (head: string) => Body) {
    this.#onHead = onHead;
  }

  get isBetweenMessages(): boolean {
    return this.stage === "head" && this.#pieces === 0 && this.#left === 0;
  }

  scan(bytes: Uint8Array): void {
    let at = 0;
    while (this.stage !== "unknown") {
      const skipped = Math.min(this.#left, bytes.length - at);
      this.#left -= skipped;
      at += skipped;
      if (at === bytes.length) return;
      const end = bytes.indexOf(LINE_FEED, at) + 1 || bytes.length;
      this.#line += textOf(bytes.subarray(at, end));
      at = end;
      const isTooLong = this.#head.length + this.#line.length > RELAY_HEAD_BYTES;
      if (isTooLong || ++this.#pieces > RELAY_HEAD_PIECES) this.stage = "unknown";
      else if (bytes[end - 1] === LINE_FEED) this.#endLine();
    }
    this.#head = this.#line = "";
  }

  #endLine(): void {
    const line = this.#line;
    this.#line = "";
    if (!WHOLE_LINE.test(line)) this.stage = "unknown";
    else if (this.stage === "head") this.#addToHead(line);
    else if (this.stage === "chunk-size") this.#beginChunk(line);
    else if (this.stage === "chunk-end") this.stage = line === CRLF ? "chunk-size" : "unknown";
    else if (line === CRLF) this.stage = "head";
    if (this.#head === "") this.#pieces = 0;
  }

  #addToHead(line: string): void {
    if (line === CRLF) {
      this.#beginBody(this.#onHead(this.#head));
      this.#head = "";
    } else if (this.#head === "" || HEADER_LINE.test(line)) this.#head += line;
    else this.stage = "unknown";
  }

  #beginBody(body: Body): void {
    if (typeof body === "number") this.#left = body;
    else this.stage = body === "chunked" ? "chunk-size" : "unknown";
  }

  #beginChunk(line: string): void {
    if (CHUNK_SIZE_LINE.test(line)) {
      this.#left = parseInt(line, 16);
      this.stage = this.#left > 0 ? "chunk-end" : "trailers";
    } else this.stage = "unknown";
  }
}

/** The requests and responses of one connection. */
export class HttpTurns {
  readonly #requests = new MessageScanner((head) => this.#onRequest(head));
  readonly #responses = new MessageScanner((head) => this.#onResponse(head));
  /** The methods of the requests that have no final response yet, oldest first. */
  readonly #methods: ("HEAD" | "other")[] = [];
  #hasHadRequest = false;

  /** It is `unknown` before the first request, for another protocol, and after an upgrade. */
  get state(): "idle" | "busy" | "unknown" {
    if (!this.#hasHadRequest || this.#hasGivenUp) return "unknown";
    return this.#isBetweenMessages && this.#methods.length === 0 ? "idle" : "busy";
  }

  get #isBetweenMessages(): boolean {
    return this.#requests.isBetweenMessages && this.#responses.isBetweenMessages;
  }

  get #hasGivenUp(): boolean {
    return this.#requests.stage === "unknown" || this.#responses.stage === "unknown";
  }

  fromClient(bytes: Uint8Array): void {
    if (!this.#hasGivenUp) this.#requests.scan(bytes);
  }

  /**
   * Returns the bytes to pass on. With `shouldClose`, a response that begins with these bytes tells
   * its client not to use the connection again, unless that is still sending: it would stop.
   */
  fromServer(bytes: Uint8Array, shouldClose: boolean): Uint8Array {
    if (!this.#hasHadRequest) this.#responses.stage = "unknown";
    if (this.#hasGivenUp) return bytes;
    const beginsLastResponse = this.#isBetweenMessages && this.#methods.length === 1;
    this.#responses.scan(bytes);
    return shouldClose && beginsLastResponse && !this.#hasGivenUp ? withClose(bytes) : bytes;
  }

  #onRequest(head: string): Body {
    const method = REQUEST_LINE.exec(head)?.[1];
    if (method === undefined || method === "CONNECT") return "unknown";
    if (this.#methods.length >= RELAY_PIPELINED) return "unknown";
    this.#methods.push(method === "HEAD" ? "HEAD" : "other");
    this.#hasHadRequest = true;
    return declaredBody(head) ?? 0;
  }

  #onResponse(head: string): Body {
    const status = Number(STATUS_LINE.exec(head)?.[1]);
    if (Number.isNaN(status) || status === 101 || this.#methods.length === 0) return "unknown";
    if (status < 200) return 0;
    const method = this.#methods.shift();
    if (method === "HEAD" || status === 204 || status === 304) return 0;
    return declaredBody(head) ?? Infinity;
  }
}

function declaredBody(head: string): Body | undefined {
  const [header, second] = head.match(FRAMING_HEADERS) ?? [];
  if (header === undefined) return undefined;
  if (second !== undefined) return "unknown";
  const length = /^\ncontent-length:[ \t]*(\d{1,15})[ \t]*$/i.exec(header)?.[1];
  if (length !== undefined) return Number(length);
  const isChunked = /^\ntransfer-encoding:[ \t]*chunked[ \t]*$/i.test(header);
  const isHttp10 = /^(?:\S+ \S+ )?HTTP\/1\.0/.test(head);
  return isChunked && !isHttp10 ? "chunked" : "unknown";
}

/** Sets `Connection: close`, if the bytes begin with the whole head of a final response. */
function withClose(bytes: Uint8Array): Uint8Array {
  const head = /^HTTP\/1\.[01] [2-5].*(?:\r\n.+)*(?=\r\n\r\n)/.exec(textOf(bytes))?.[0];
  if (head === undefined) return bytes;
  // The other options name headers that the client must not forward.
  const kept = [...head.matchAll(/\nconnection:(.*)/gi)]
    .flatMap(([, value]) => value?.match(/[^\s,]+/g) ?? [])
    .filter((option) => !/^(?:keep-alive|close)$/i.test(option));
  const options = [...kept, "close"].join(", ");
  const closing = `${head.replaceAll(CONNECTION_HEADERS, "")}\r\nConnection: ${options}`;
  return Buffer.concat([Buffer.from(closing, "latin1"), bytes.subarray(head.length)]);
}

function textOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}
