/**
 * Follows the HTTP/1 messages of a relayed TCP connection (RFC 9112, section 6.3). With it,
 * `worker_connections.ts` stops a retiring worker between two requests, and delays the response to
 * a write (an unsafe method) until the *standby*, the second copy of the volumes, has that write.
 *
 * It holds no bytes back and refuses nothing. At the first thing that it does not understand, or
 * that two parsers may read differently, it gives up, and changes no bytes from then on.
 */
import { Buffer } from "node:buffer";
import { type Http1Head, MessageReader } from "../http1/mod.ts";
import { RELAY_HEAD_BYTES, RELAY_PIPELINED_HEADS } from "../limits.ts";
import { hasUnclearFraming, SAFE_METHODS } from "./headers.ts";

const FINAL_HEAD = /^HTTP\/1\.[01] +[2-9].*(?:\r\n.+)*(?=\r\n\r\n)/;
/** Matches `Connection` and `Keep-Alive` headers, with any folded continuation lines. */
const CONNECTION_HEADERS = /\r\n(connection|keep-alive)[ \t]*:(.*(?:\r\n[ \t].*)*)/gi;

/** The requests and responses of one connection. */
export class RelayedHttpTracker {
  /**
   * Set by `fromServer` if its bytes may tell the client that a write has succeeded, because they
   * may hold that response's head or its end. The caller must then await the standby before it
   * passes them on.
   */
  mayAcknowledge = false;
  /** `undefined` once the tracker has given up on this connection. */
  #readers: { readonly requests: MessageReader; readonly responses: MessageReader } | undefined = {
    requests: new MessageReader("REQUEST", RELAY_HEAD_BYTES),
    responses: new MessageReader("RESPONSE", RELAY_HEAD_BYTES),
  };
  /** Counts of the requests, of the final responses that have begun, and of those that ended. */
  #requested = 0;
  #answered = 0;
  #completed = 0;
  /** The value of `#requested` just after the last request with an unsafe method. */
  #untilUnsafe = 0;
  /** Which of the unanswered requests are HEAD requests, counted from 0. */
  readonly #headRequests = new Set<number>();

  /** It is `unknown` before the first request, for another protocol, and after an upgrade. */
  get state(): "idle" | "busy" | "unknown" {
    if (this.#requested === 0 || this.#readers === undefined) return "unknown";
    return this.#isBetweenMessages && this.#answered === this.#requested ? "idle" : "busy";
  }

  /** Whether a write's response has not ended yet. It stays true if the tracker then gives up. */
  get awaitsUnsafeResponse(): boolean {
    return this.#completed < this.#untilUnsafe;
  }

  get #isBetweenMessages(): boolean {
    const { requests, responses } = this.#readers ?? {};
    return requests?.stage === "between" && responses?.stage === "between";
  }

  fromClient(bytes: Uint8Array): void {
    this.#follow("requests", bytes);
  }

  /**
   * Returns the bytes to pass on. With `shouldClose`, a response that begins with these bytes gets
   * `Connection: close`, unless the client is still sending, which that header would cut short.
   */
  fromServer(bytes: Uint8Array, shouldClose: boolean): Uint8Array {
    // A server that speaks first does not speak HTTP.
    if (this.#requested === 0) this.#readers = undefined;
    const beginsLastResponse = this.#isBetweenMessages && this.#answered === this.#requested - 1;
    const wasAwaited = this.awaitsUnsafeResponse;
    const countBefore = this.#answered + this.#completed;
    this.#follow("responses", bytes);
    const reader = this.#readers?.responses;
    // The counts miss unparsed bytes, part of a head, and a body that ends with the connection.
    const mayHaveHeadOrEnd = reader === undefined || reader.stage === "head" || reader.endsAtClose;
    const hasHeadOrEnd = this.#answered + this.#completed > countBefore;
    this.mayAcknowledge = wasAwaited && (hasHeadOrEnd || mayHaveHeadOrEnd);
    const mayChange = shouldClose && beginsLastResponse && this.#readers !== undefined;
    return mayChange ? withClose(bufferOf(bytes)) : bytes;
  }

  #follow(direction: "requests" | "responses", bytes: Uint8Array): void {
    const reader = this.#readers?.[direction];
    if (reader === undefined) return;
    let rest = bufferOf(bytes);
    while (rest.length > 0 && this.#readers !== undefined) {
      reader.skipsBody = this.#headRequests.has(this.#answered);
      rest = rest.subarray(reader.read(rest));
      for (const event of reader.takeEvents()) {
        if (event.type === "body") continue;
        if (event.type === "error" || event.tidiness === "ambiguous") this.#readers = undefined;
        else if (event.type === "end") {
          if (direction === "responses") this.#completed = this.#answered;
        } else if (direction === "requests") this.#countRequest(event);
        else this.#countResponse(event);
      }
    }
  }

  #countRequest({ method, version }: Http1Head): void {
    if (method === "HEAD") this.#headRequests.add(this.#requested);
    this.#requested++;
    const isUnclear = version[0] !== "1" || hasUnclearFraming(method);
    if (isUnclear || this.#headRequests.size > RELAY_PIPELINED_HEADS) this.#readers = undefined;
    else if (!SAFE_METHODS.has(method)) this.#untilUnsafe = this.#requested;
  }

  #countResponse({ status }: Http1Head): void {
    if (status === 101 || this.#answered === this.#requested) this.#readers = undefined;
    if (status < 200) return;
    this.#headRequests.delete(this.#answered);
    this.#answered++;
  }
}

/** Sets `Connection: close`, if the bytes begin with the whole head of a final response. */
function withClose(bytes: Buffer): Uint8Array {
  const head = FINAL_HEAD.exec(bytes.toString("latin1"))?.[0];
  if (head === undefined) return bytes;
  // The other options name headers that the client must not forward.
  const kept = [...head.matchAll(CONNECTION_HEADERS)]
    .filter(([, name]) => name?.toLowerCase() === "connection")
    .flatMap(([, , value]) => value?.match(/[^\s,]+/g) ?? [])
    .filter((option) => !/^(?:keep-alive|close)$/i.test(option));
  const options = [...kept, "close"].join(", ");
  const closing = `${head.replaceAll(CONNECTION_HEADERS, "")}\r\nConnection: ${options}`;
  return Buffer.concat([Buffer.from(closing, "latin1"), bytes.subarray(head.length)]);
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}
