import { BODY_LEAST_BYTES } from "../limits.ts";
import type { FileResponse } from "./file_response.ts";
import { streamFile } from "./file_source.ts";
import { headerMap, type RequestHead } from "./headers.ts";
import type {
  BodySource,
  ProxyRequest,
  ResponseHead,
  ResponseListener,
  WorkerConnection,
} from "./message_types.ts";
import type { ResponseHold } from "./response_hold.ts";
import { Upload } from "./upload.ts";
import type { Dial, Upstream } from "./upstream.ts";
import type { WorkerRequest } from "./worker_request.ts";

/** Which side an attempt is waiting for, and for how long that side has made no progress. */
export interface Wait {
  readonly side: "client" | "worker";
  readonly ms: number;
}

/** One try by an `Exchange` to have a worker or member serve it. Each retry gets a new one. */
export class Attempt {
  readonly upstream: Upstream;
  /** Whether its connection has served another request before. */
  isReused = false;
  /** Whether any of the request may have reached a worker, which makes a retry unsafe. */
  wasSent = false;
  /** The response's head. It is held back until its body begins, or a timer sends it. */
  incoming: ResponseHead | undefined;
  /** Set if that response must wait until the volumes' standby copy has the request's writes. */
  hold: ResponseHold | undefined;
  /** Where the response's body comes from: the worker, or a file that is served in its place. */
  source: BodySource | undefined;
  /** Passes on the request's body, and then the client's direction of a tunnel. */
  upload: Upload | undefined;
  readonly #request: ProxyRequest;
  readonly #head: RequestHead;
  #dial: Dial | undefined;
  #worker: WorkerConnection | undefined;
  /** When the worker last accepted a part of the request. */
  #sentAt: number;
  /** When the client's turn began or it last sent `BODY_LEAST_BYTES`, and the bytes until then. */
  #bodySince: number;
  #bodyBytes = 0;

  /** It counts as in flight at the upstream until `close`. */
  constructor(upstream: Upstream, request: ProxyRequest, head: RequestHead, now: number) {
    upstream.inFlight++;
    this.upstream = upstream;
    this.#request = request;
    this.#head = head;
    this.#sentAt = this.#bodySince = now;
  }

  /** Takes an idle connection at once, or else opens one. */
  connect(now: number, connected: () => void, listener: ResponseListener): void {
    const use = (worker: WorkerConnection) => {
      this.#dial = undefined;
      this.source = this.#worker = worker;
      connected();
    };
    const idle = this.upstream.takeIdle(now, this.#head);
    if (idle === undefined) {
      this.#dial = this.upstream.connect(use, (error) => listener.onFailure("lost", error.message));
      return;
    }
    this.isReused = true;
    idle.usedAt = now;
    use(idle);
  }

  /** Sends the request's head. Returns false if that is invalid. */
  send({ method, path, headers }: WorkerRequest, listener: ResponseListener): boolean {
    const worker = this.#worker as WorkerConnection;
    try {
      worker.request(method, path, headers, listener);
    } catch {
      return false;
    }
    const isForMember = this.upstream.peer !== undefined;
    // With `waitsForBody`, another member's worker gets nothing until the body begins.
    this.wasSent = !isForMember || !this.#head.waitsForBody;
    if (!this.#head.hasBody) worker.end();
    else if (isForMember) worker.flushHead();
    return true;
  }

  /** Makes the upload of the request's body. */
  beginBody(maxBytes: number | undefined, onStep: (upload: Upload) => void): void {
    const worker = this.#worker as WorkerConnection;
    this.wasSent = true;
    if (this.#request.headers["expect"] !== undefined) worker.flushHead();
    const bounds = { declaredBytes: this.#head.bodyBytes, maxBytes, onStep };
    this.upload = new Upload(this.#request.body, worker, bounds);
  }

  /**
   * After a 101, makes the upload of the client's direction of the tunnel. Returns false if that is
   * done already, or if the worker does not have the request's whole body yet.
   */
  beginTunnel(onReadable: () => void): boolean {
    const { body, tunnel } = this.#request;
    const hasBegun = tunnel === undefined || tunnel.onReadable !== undefined;
    if (hasBegun || !body.isComplete || this.upload?.isBlocked) return false;
    tunnel.onReadable = onReadable;
    this.upload = new Upload(tunnel, this.#worker as WorkerConnection, {});
    return true;
  }

  /** Lets the upload go on, because the worker has room. Returns false if it was not blocked. */
  unblock(): boolean {
    if (!this.upload?.isBlocked) return false;
    this.upload.isBlocked = false;
    this.#sentAt = performance.now();
    return true;
  }

  /** Called periodically. Notes the upload's progress, and returns which side is being awaited. */
  sweep(now: number): Wait {
    const { bytes = 0, isBlocked = false } = this.upload ?? {};
    // A wait for other visitors' responses is not the worker's fault.
    if (isBlocked && this.upload?.isYielding) this.#sentAt = now;
    const isClientsTurn = this.#head.hasBody && this.wasSent &&
      !this.#request.body.isComplete && !isBlocked;
    if (!isClientsTurn || bytes - this.#bodyBytes >= BODY_LEAST_BYTES) {
      this.#bodySince = now;
      this.#bodyBytes = bytes;
    }
    if (!isClientsTurn) return { side: "worker", ms: now - this.#sentAt };
    this.#sentAt = now;
    return { side: "client", ms: now - this.#bodySince };
  }

  /** Closes the worker's connection, so that a file can take the place of its response. */
  dropWorker(): void {
    this.#worker?.destroy();
    this.#worker = this.upload = undefined;
  }

  /** Takes the response from a file, whose bytes reach `listener` as a worker's would. */
  serveFile(
    { status, headers, body = [] }: FileResponse,
    listener: ResponseListener,
    failed: (error: Error) => void,
  ): void {
    this.incoming = { status, reason: undefined, headers: headerMap(headers), rawHeaders: headers };
    this.source = streamFile(body, listener, failed);
  }

  /** Ends it, and cancels whatever is still in progress. */
  close(): void {
    this.upstream.release();
    this.hold?.cancel();
    this.#dial?.destroy();
    this.source?.destroy();
  }
}
