import { ClusterError, Fifo, type Json, type Millis, parsedJson, type Timer } from "../core/mod.ts";
import { type Chunk, chunkOf, type ChunkSink, detached, type Flow } from "./flow.ts";
import { CREDIT_STEP_BYTES, WAITING_SENDS, WIDE_WINDOW_BYTES, WIDE_WINDOW_MS } from "./limits.ts";
import type { Pipe } from "./pipe.ts";

/** Reads a flow, and grants credit as the program takes its chunks. */
export class ChunkReader implements ChunkSink, AsyncIterableIterator<Json> {
  readonly #pipe: Pipe;
  readonly #flow: Flow;
  readonly #chunks = new Fifo<Chunk>();
  #consumed = 0;
  /** Where and when the current measurement of its speed began. */
  #lap: { readonly consumed: number; readonly at: Millis } | undefined;
  #changed: PromiseWithResolvers<void> | undefined;
  #creditTimer: Timer | undefined;
  #discardedBy: ClusterError | undefined;

  /** Becomes the receiver of one of the pipe's flows. */
  constructor(pipe: Pipe, flow: Flow) {
    this.#pipe = pipe;
    this.#flow = flow;
    flow.deliverTo(this);
    pipe.onClose(() => {
      this.#creditTimer?.cancel();
      this.#wake();
    });
  }

  /** Buffers a chunk; credit bounds how many. */
  push(chunk: Chunk): void {
    this.#chunks.push(detached(chunk));
    this.#wake();
  }

  /** Marks the end of the flow. */
  end(): void {
    this.#wake();
  }

  /** Drops unread chunks. If there are any, reading on throws `reason`. */
  discard(reason: ClusterError): void {
    if (this.#chunks.takeAll().length > 0) this.#discardedBy = reason;
  }

  /** The next chunk. Chunks that arrived before an error come before it. */
  async next(): Promise<IteratorResult<Json, undefined>> {
    if (!this.#flow.isOpen) this.#credit();
    let chunk: Chunk | undefined;
    while ((chunk = this.#chunks.shift()) === undefined) {
      if (this.#discardedBy !== undefined) throw this.#discardedBy;
      else if (this.#flow.isEnded) return { done: true, value: undefined };
      else if (this.#pipe.closedBy !== undefined) throw this.#pipe.closedBy;
      else await (this.#changed ??= Promise.withResolvers()).promise;
    }
    const { body, bytes } = chunk;
    this.#consumed += bytes;
    if (this.#consumed - this.#flow.consumed >= CREDIT_STEP_BYTES) this.#credit();
    return { done: false, value: this.#pipe.readsCarried ? body : parsedJson(body) };
  }

  /** It is its own iterator. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  #credit(): void {
    const { clock, closedBy } = this.#pipe;
    const flow = this.#flow;
    if (closedBy !== undefined) return;
    this.#widenIfFast();
    if (!flow.hasLocalSender || !flow.isOpen) return flow.credit(this.#consumed);
    // With both ends in one process, immediate credit would starve the event loop.
    this.#creditTimer ??= clock?.setTimer(0, () => {
      this.#creditTimer = undefined;
      flow.credit(this.#consumed);
    });
  }

  /** A slow reader, sender or network gains nothing from a wide window, and calls would wait. */
  #widenIfFast(): void {
    const [lap, consumed] = [this.#lap, this.#consumed];
    if (lap !== undefined && consumed - lap.consumed < WIDE_WINDOW_BYTES) return;
    const at = this.#pipe.laneClock?.now();
    if (at === undefined) return;
    this.#lap = { consumed, at };
    if (lap !== undefined && at - lap.at <= WIDE_WINDOW_MS) {
      this.#pipe.widen(this.#flow, WIDE_WINDOW_BYTES);
    }
  }

  #wake(): void {
    this.#changed?.resolve();
    this.#changed = undefined;
  }
}

/** Writes a flow in order, no faster than its credit allows. */
export class ChunkWriter {
  readonly #pipe: Pipe;
  readonly #flow: Flow;
  readonly #waiting: Array<{ chunk: Chunk; resolve(): void; reject(error: Error): void }> = [];
  #isEnding = false;

  /** Becomes the sender of one of the pipe's flows. */
  constructor(pipe: Pipe, flow: Flow) {
    this.#pipe = pipe;
    this.#flow = flow;
    flow.onCredit = () => this.#drain();
    pipe.onClose((reason) => this.#waiting.splice(0).forEach(({ reject }) => reject(reason)));
  }

  /** Sends a value. It returns a promise only if that has to wait for credit. */
  write(value: unknown): Promise<void> | void {
    if (this.#waiting.length >= WAITING_SENDS) {
      const reason = `${WAITING_SENDS} chunks are waiting for credit: await each send()`;
      this.#pipe.fail(new ClusterError("OVERLOADED", reason, { retryable: false }));
    }
    if (this.#pipe.closedBy !== undefined) throw this.#pipe.closedBy;
    if (this.#isEnding) throw new TypeError("Cannot send a chunk after end()");
    const chunk = chunkOf(value);
    this.#flow.hasLocalSender = true;
    if (this.#flow.hasCredit) return this.#flow.push(chunk);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ chunk: detached(chunk), resolve, reject });
    });
  }

  /** Ends the flow after the chunks that wait. */
  end(): void {
    this.#isEnding = true;
    if (this.#pipe.closedBy === undefined) this.#drain();
  }

  #drain(): void {
    while (this.#flow.hasCredit) {
      const next = this.#waiting.shift();
      if (next === undefined) break;
      this.#flow.push(next.chunk);
      next.resolve();
    }
    if (this.#isEnding && this.#waiting.length === 0) this.#flow.end();
  }
}
