import { INFORMATIONAL_RESPONSES } from "../limits.ts";
import type { Admission } from "./admission.ts";
import type { Compression, GzipBody } from "./compression/mod.ts";
import type { HeaderRules } from "./header_rules.ts";
import { responseHeaders } from "./headers.ts";
import type { BodySource, ProxyRequest, ProxyResponse, ResponseHead } from "./message_types.ts";

/** What a response passes through, in this order, on its way to the client. */
export interface ResponseTreatment {
  readonly rules: HeaderRules | undefined;
  readonly admission: Admission | undefined;
  readonly compression: Compression | undefined;
  /** Whether an HTTP/1 connection must close after it. */
  readonly closes: boolean;
}

/**
 * Writes the response to one request for its `Exchange`, as fast as the client reads it. A *tunnel*
 * is the connection after a 101, such as a WebSocket. The exchange calls `sweep` periodically.
 */
export class ResponseWriter {
  /** 0 until the response has begun. */
  status = 0;
  /** When it began. */
  begunAt = 0;
  readonly #request: ProxyRequest;
  readonly #response: ProxyResponse;
  #hasContinued = false;
  /** The other informational responses so far. */
  #informed = 0;
  #bodyBytes = 0;
  /** Set if the body is compressed. */
  #compressed: GzipBody | undefined;
  /** Since when the client's buffer has been full, and the source that was paused for that. */
  #blockedSince: number | undefined;
  #pausedSource: BodySource | undefined;
  /** When the response, or the client's direction of a tunnel, ended. The rest must follow. */
  #endedAt: number | undefined;

  constructor(request: ProxyRequest, response: ProxyResponse) {
    this.#request = request;
    this.#response = response;
  }

  get isEnding(): boolean {
    return this.#endedAt !== undefined;
  }

  /** The bytes of the body as the client gets them. Those of a tunnel do not count. */
  get sentBytes(): number {
    return this.#compressed?.sentBytes ?? this.#bodyBytes;
  }

  get #output(): Pick<ProxyResponse, "write" | "end" | "cut"> {
    return this.#compressed ?? this.#response;
  }

  /** Sends 100 Continue, unless that is done or too late. */
  continue(): void {
    if (this.status !== 0 || this.#hasContinued) return;
    this.#hasContinued = true;
    this.#response.inform(100, []);
  }

  /** Tells the member that has forwarded the request to send its body: see `hop.ts`. */
  askMemberForBody(): void {
    this.#response.inform(102, []);
  }

  /** Passes on a worker's informational response. */
  inform(incoming: ResponseHead): void {
    if (this.#informed >= INFORMATIONAL_RESPONSES) return;
    this.#informed++;
    this.#response.inform(incoming.status, responseHeaders(incoming));
  }

  /** Throws if the head is invalid. */
  writeHead(
    status: number,
    reason: string | undefined,
    headers: string[],
    { rules, admission, compression, closes }: ResponseTreatment,
  ): void {
    // Without a 100, nobody knows whether the client's next bytes are the body or a new request.
    const isAmbiguous = this.#request.headers["expect"] !== undefined && !this.#hasContinued;
    const isLast = closes || isAmbiguous || this.#request.tunnel !== undefined;
    const edited = rules?.apply(headers) ?? headers;
    const sent = admission?.responseHeaders(edited) ?? edited;
    if (compression === undefined) this.#response.writeHead(status, reason, sent, isLast);
    else {
      const head = { status, reason, headers: sent, isLast };
      const onRoom = () => this.#resumeSource();
      this.#compressed = compression.begin(this.#request, this.#response, head, onRoom);
    }
    this.status = status;
    this.begunAt = performance.now();
  }

  /** Writes a part of the body, and pauses its source until the client has room for more. */
  write(bytes: Uint8Array, source: BodySource | undefined): void {
    if (this.status !== 101) this.#bodyBytes += bytes.length;
    if (this.#output.write(bytes) || this.#blockedSince !== undefined) return;
    source?.pause();
    this.#pausedSource = source;
    this.#blockedSince = performance.now();
  }

  /** Writes the body of one of the proxy's own answers, which the access log does not count. */
  writeOwn(bytes: Uint8Array): void {
    this.#response.write(bytes);
  }

  onClientDrained(): void {
    if (this.#compressed === undefined) this.#resumeSource();
    else this.#compressed.onClientDrained();
  }

  #resumeSource(): void {
    this.#pausedSource?.resume();
    this.#blockedSince = this.#pausedSource = undefined;
  }

  /** Starts the timeout in which the worker must close its direction of a tunnel too. */
  awaitTunnelEnd(): void {
    this.#endedAt ??= performance.now();
  }

  /** Notes the client's progress, and returns for how long the response has been stalled. */
  sweep(now: number): number {
    if (this.#response.isQueued) {
      this.#blockedSince &&= now;
      this.#endedAt &&= now;
    }
    // The client of a tunnel may stop reading for as long as it likes.
    const since = this.#endedAt ?? (this.status === 101 ? undefined : this.#blockedSince);
    return now - (since ?? now);
  }

  /** The worker's connection is back in its pool, so resuming it could affect another request. */
  forgetSource(): void {
    this.#pausedSource = undefined;
  }

  end(trailers?: string[]): void {
    this.forgetSource();
    this.#endedAt = performance.now();
    this.#output.end(trailers);
  }

  /** Breaks it off, so that the client sees it fail. */
  cut(): void {
    this.#pausedSource = undefined;
    this.#output.cut();
  }

  /** Whether this is HTTP/2, whose REFUSED_STREAM lets the client safely retry any request. */
  get canRefuse(): boolean {
    return this.#response.refuse !== undefined;
  }

  /** Ends it with that refusal, which counts as a 503. */
  refuse(): void {
    this.status = 503;
    this.begunAt = performance.now();
    this.#response.refuse?.();
  }

  close(): void {
    this.#pausedSource = undefined;
    this.#compressed?.close();
  }
}
