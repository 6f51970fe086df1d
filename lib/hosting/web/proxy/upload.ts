import { PACED_BODY_BYTES } from "../limits.ts";
import type { BodyBuffer } from "./body_buffer.ts";
import type { WorkerConnection } from "./message_types.ts";
import type { OwnAnswer } from "./own_answers.ts";
import { TOO_LARGE } from "./worker_choice.ts";

/** The answer to a body that breaks its framing or its length. */
export const MALFORMED_BODY: OwnAnswer = { status: 400, reason: "The request body is malformed" };

/** What a body is checked against. A tunnel has neither. */
export interface BodyBounds {
  readonly declaredBytes?: number | undefined;
  readonly maxBytes?: number | undefined;
  /** Called after every `PACED_BODY_BYTES`, and may set `isYielding`. */
  readonly onStep?: (upload: Upload) => void;
}

/** Passes a request's body to a worker, as fast as the worker reads it. */
export class Upload {
  /** The bytes that have been passed on. */
  bytes = 0;
  /** Whether it waits for the worker. */
  isBlocked = false;
  /** While set, it stays blocked even if the worker has room. */
  isYielding = false;
  readonly #body: BodyBuffer;
  readonly #worker: WorkerConnection;
  readonly #bounds: BodyBounds;

  constructor(body: BodyBuffer, worker: WorkerConnection, bounds: BodyBounds) {
    this.#body = body;
    this.#worker = worker;
    this.#bounds = bounds;
  }

  /** Passes on what has arrived. Returns the answer to give if the body breaks its bounds. */
  advance(): OwnAnswer | undefined {
    this.isBlocked ||= this.isYielding;
    if (this.isBlocked) return undefined;
    const { declaredBytes, maxBytes = Infinity, onStep } = this.#bounds;
    const body = this.#body;
    for (let piece = body.takePiece(); piece !== undefined; piece = body.takePiece()) {
      this.bytes += piece.length;
      // The parsers check the length too. A worker would read any excess as another request.
      if (this.bytes > (declaredBytes ?? Infinity)) return MALFORMED_BODY;
      if (this.bytes > maxBytes) return TOO_LARGE;
      if (this.bytes % PACED_BODY_BYTES < piece.length) onStep?.(this);
      const hasRoom = this.#worker.write(piece) && !this.isYielding;
      this.isBlocked = !hasRoom && (body.length > 0 || !body.isComplete);
      if (this.isBlocked) return undefined;
    }
    if (!body.isComplete) return undefined;
    if (this.bytes < (declaredBytes ?? 0)) return MALFORMED_BODY;
    this.#worker.end();
    return undefined;
  }
}
