import { fieldLines, statusLine } from "../../http1/mod.ts";
import { headerMap } from "../headers.ts";
import type { ProxyRequest, ProxyResponse } from "../message_types.ts";
import { GzipBody } from "./gzip_body.ts";
import { GzipThreads } from "./gzip_threads.ts";
import { variantsOf, withWorkerTags } from "./negotiation.ts";

/** The arguments of `ProxyResponse.writeHead`. */
export interface OutgoingHead {
  readonly status: number;
  readonly reason: string | undefined;
  readonly headers: string[];
  readonly isLast: boolean;
}

/** Compresses the responses of all routes with `compress`. */
export class Compression {
  readonly #threads: GzipThreads;

  constructor(warn: (message: string) => void) {
    this.#threads = new GzipThreads(warn);
  }

  /** The request without the suffix that compression adds to ETags, as a worker must see it. */
  forWorker(request: ProxyRequest): ProxyRequest {
    return withWorkerTags(request);
  }

  /**
   * Takes the place of `response.writeHead`, and likewise throws if the head is invalid.
   *
   * @returns where to write the body instead, if it is to be compressed.
   */
  begin(
    request: ProxyRequest,
    response: ProxyResponse,
    { status, reason, headers, isLast }: OutgoingHead,
    onRoom: () => void,
  ): GzipBody | undefined {
    const { plain, compressed } = variantsOf(request, status, headers);
    const isForHead = request.method === "HEAD";
    if (compressed === undefined || isForHead || this.#threads.isSaturatedFor(lengthIn(headers))) {
      response.writeHead(status, reason, isForHead ? compressed ?? plain : plain, isLast);
      return undefined;
    }
    // The head is written later, so validate it now, while the client can still get a 502.
    statusLine(status, reason ?? "");
    fieldLines(headers);
    const head = { status, reason, plain, compressed, isLast };
    return new GzipBody(response, head, this.#threads, onRoom);
  }

  /** Starts its threads, unless they run. */
  start(): void {
    this.#threads.start();
  }

  /** Ends its idle threads, until it is used again. */
  stop(): void {
    this.#threads.stop();
  }
}

/** A response's declared length, or `Infinity`. */
function lengthIn(headers: readonly string[]): number {
  return Number(headerMap(headers)["content-length"] ?? Infinity);
}
