/**
 * Follows the HTTP/1 messages of a relayed connection (RFC 9112, section 6.3), so that a retiring
 * worker can be stopped between two requests. It holds no bytes back and refuses nothing: at the
 * first thing that it does not understand, it stops following.
 */
import { Buffer } from "node:buffer";
import { RELAY_HEAD_BYTES, RELAY_PIPELINED } from "../limits.ts";

const LINE_FEED = 10;
const REQUEST_LINE = /^([A-Z-]+) \S+ HTTP\/1\.[01]\r\n/;
const STATUS_LINE = /^HTTP\/1\.[01] (\d{3})\b/;
const CONNECTION_HEADERS = /\r\n(?:connection|keep-alive):[^\r]*/gi;

/** The length of a body in bytes, or how else it is framed. */
type Body = number | "chunked" | "unknown";

/** Finds the ends of the messages in one direction. */
class MessageScanner {
  stage: "head" | "chunk-size" | "trailers" | "unknown" = "head";
  readonly #onHead: (head: string) => Body;
  /** The part of a head or line that has arrived. */
  #text = "";
  /** The length of its last line so far. */
  #lineBytes = 0;
  /** The bytes of a body or chunk that are still to come. */
  #left = 0;

  constructor(onHead: (head: string) => Body) {
    this.#onHead = onHead;
  }

  get isBetweenMessages(): boolean {
    return this.stage === "head" && this.#text === "" && this.#left === 0;
  }

  scan(bytes: Uint8Array): void {
    let at = 0;
    while (this.stage !== "unknown") {
      const skipped = Math.min(this.#left, bytes.length - at);
      this.#left -= skipped;
      at += skipped;
      if (at === bytes.length) return;
      const end = bytes.indexOf(LINE_FEED, at) + 1 || bytes.length;
      this.#text += textOf(bytes.subarray(at, end));
      this.#lineBytes += end - at;
      at = end;
      if (this.#text.length > RELAY_HEAD_BYTES) this.stage = "unknown";
      else if (bytes[end - 1] === LINE_FEED) this.#endLine();
    }
    this.#text = "";
  }

  #endLine(): void {
    const isBlank = this.#lineBytes <= "\r\n".length;
    this.#lineBytes = 0;
    if (this.stage === "chunk-size") this.#beginChunk(parseInt(this.#text, 16));
    else if (!isBlank) return;
    else if (this.stage === "trailers") this.stage = "head";
    else this.#beginBody(this.#onHead(this.#text));
    this.#text = "";
  }

  #beginBody(body: Body): void {
    if (typeof body === "number") this.#left = body;
    else this.stage = body === "chunked" ? "chunk-size" : "unknown";
  }

  #beginChunk(size: number): void {
    if (size > 0) this.#left = size + "\r\n".length;
    else this.stage = size === 0 ? "trailers" : "unknown";
  }
}

/** The requests and responses of one connection. */
export class HttpTurns {
  readonly #requests = new MessageScanner((head) => this.#onRequest(head));
  readonly #responses = new MessageScanner((head) => this.#onResponse(head));
  /** The methods of the requests that have no final response yet, oldest first. */
  readonly #methods: string[] = [];
  #hasHadRequest = false;

  /** It is `unknown` before the first request, for another protocol, and after an upgrade. */
  get state(): "idle" | "busy" | "unknown" {
    if (!this.#hasHadRequest || this.#hasGivenUp) return "unknown";
    const isBetween = this.#requests.isBetweenMessages && this.#responses.isBetweenMessages;
    return isBetween && this.#methods.length === 0 ? "idle" : "busy";
  }

  get #hasGivenUp(): boolean {
    return this.#requests.stage === "unknown" || this.#responses.stage === "unknown";
  }

  fromClient(bytes: Uint8Array): void {
    if (!this.#hasGivenUp) this.#requests.scan(bytes);
  }

  /**
   * Returns the bytes to pass on. With `shouldClose`, a response that begins with these bytes tells
   * its client not to use the connection again.
   */
  fromServer(bytes: Uint8Array, shouldClose: boolean): Uint8Array {
    if (!this.#hasHadRequest) this.#responses.stage = "unknown";
    if (this.#hasGivenUp) return bytes;
    const beginsLastResponse = this.#responses.isBetweenMessages && this.#methods.length === 1;
    this.#responses.scan(bytes);
    return shouldClose && beginsLastResponse && !this.#hasGivenUp ? withClose(bytes) : bytes;
  }

  #onRequest(head: string): Body {
    const method = REQUEST_LINE.exec(head)?.[1];
    if (method === undefined || method === "CONNECT") return "unknown";
    if (this.#methods.length >= RELAY_PIPELINED) return "unknown";
    this.#methods.push(method);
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
  const coding = /\ntransfer-encoding:(.*)/i.exec(head)?.[1];
  if (coding !== undefined) {
    return coding.trim().toLowerCase() === "chunked" ? "chunked" : "unknown";
  }
  const length = /\ncontent-length:(.*)/i.exec(head)?.[1];
  if (length === undefined) return undefined;
  return /^\d{1,15}$/.test(length.trim()) ? Number(length) : "unknown";
}

/** Sets `Connection: close`, if the bytes begin with the whole head of a final response. */
function withClose(bytes: Uint8Array): Uint8Array {
  const head = /^HTTP\/1\.[01] [2-5].*(?:\r\n.+)*(?=\r\n\r\n)/.exec(textOf(bytes))?.[0];
  if (head === undefined) return bytes;
  const closing = `${head.replaceAll(CONNECTION_HEADERS, "")}\r\nConnection: close`;
  return Buffer.concat([Buffer.from(closing, "latin1"), bytes.subarray(head.length)]);
}

function textOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}
