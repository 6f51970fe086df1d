/**
 * The stream of *rounds*, in which the *holder* of some volumes copies them to a standby. An object
 * is a message, a string is base64 data that belongs to the next message, and `null` is a
 * heartbeat. The holder sends requests, and the standby answers each. An array has one chunk of the
 * *side channel*, on which rsync compares the files while rounds go on.
 */
import {
  type Clock,
  ClusterError,
  type Json,
  onAbort,
  setAwakeTimer,
  sleep,
} from "../../../../base/core/mod.ts";
import { base64Pieces } from "../../protocol/mod.ts";
import {
  READ_AHEAD_CHUNKS,
  ROUND_HEARTBEAT_MS,
  ROUND_SILENCE_MS,
  ROUND_STALL_MS,
} from "./limits.ts";

/** Identifies what a standby has: the number of its round, and the instance that has sent it. */
export type Base = { readonly number: number; readonly sender?: string | undefined };

/** The standby's first message. */
export type Greeting = {
  /** Whether its complete round has all the volumes. Otherwise it fills a draft. */
  readonly hasRound: boolean;
  /** Absent on a standby of 0.8.0, which takes no patches. */
  readonly base?: Base;
  /** Whether it has no files at all. */
  readonly isEmpty?: boolean;
};

/** Makes the patches so far the complete round. */
export type Commit = {
  readonly op: "commit";
  readonly number: number;
  readonly sender: string;
  readonly capturedAt: number;
  /** Whether the holder has crashed since its last round. */
  readonly followsCrash: boolean;
};

/** What the holder asks once it has sent `{op: "patches"}`. Its data is the stream of patches. */
export type Request = Commit | {
  readonly op: "hashes";
  readonly path: string;
  readonly key: string;
};

/** One end of a stream. */
interface Endpoint {
  /** The other end. */
  readonly peer: "holder" | "standby";
  readonly incoming: AsyncIterable<Json>;
  send(chunk: Json): Promise<void> | void;
}

/** Sends and receives messages, and fails if the peer is silent. */
export class Channel implements Disposable {
  /** Aborts when the round fails or ends. */
  readonly signal: AbortSignal;
  readonly #failed = new AbortController();
  readonly #clock: Clock;
  readonly #endpoint: Endpoint;
  readonly #inbox: ReadableStreamDefaultReader<Json>;
  readonly #side = new TransformStream<Json, Json>({}, {}, { highWaterMark: READ_AHEAD_CHUNKS });

  constructor(clock: Clock, endpoint: Endpoint, signal: AbortSignal) {
    this.#clock = clock;
    this.#endpoint = endpoint;
    this.signal = this.#failed.signal;
    const stopListening = onAbort(signal, () => this.fail(signal.reason));
    onAbort(this.signal, stopListening);
    if (signal.aborted) this.fail(signal.reason);
    const queue = new TransformStream<Json, Json>({}, {}, { highWaterMark: READ_AHEAD_CHUNKS });
    this.#inbox = queue.readable.getReader();
    this.#readAhead(queue.writable.getWriter()).catch((error) => this.fail(error));
    // The reader reports a broken stream.
    this.#sendHeartbeats().catch(() => {});
  }

  /** Opens the side channel, once. Both fail together. */
  openSide(): Channel {
    const send = (chunk: Json) => this.#endpoint.send([chunk]);
    const endpoint = { ...this.#endpoint, incoming: this.#side.readable, send };
    const side = new Channel(this.#clock, endpoint, this.signal);
    onAbort(side.signal, () => this.fail(side.signal.reason));
    return side;
  }

  /** Sends a message, and waits while the peer is behind. */
  async send(message: Json): Promise<void> {
    this.signal.throwIfAborted();
    await this.wait(Promise.resolve(this.#endpoint.send(message)), ROUND_STALL_MS);
  }

  /** Sends data for the next message. */
  async sendData(bytes: Uint8Array): Promise<void> {
    for (const piece of base64Pieces(bytes)) await this.send(piece);
  }

  /** Returns the next message, after passing its data to `take`. */
  async receive<Message>(take?: (bytes: Uint8Array) => unknown): Promise<Message> {
    while (true) {
      const { done, value } = await this.wait(this.#inbox.read());
      if (done) throw new Error(`the ${this.#endpoint.peer} has ended the round early`);
      if (typeof value !== "string") return value as Message;
      await take?.(Uint8Array.fromBase64(value));
    }
  }

  /** Waits for something that depends on the peer, until the round fails. */
  wait<Value>(promise: Promise<Value>, limitMs = Infinity): Promise<Value> {
    const { promise: result, resolve, reject } = Promise.withResolvers<Value>();
    if (this.signal.aborted) reject(this.signal.reason);
    const stopListening = onAbort(this.signal, () => reject(this.signal.reason));
    const timer = Number.isFinite(limitMs)
      ? setAwakeTimer(this.#clock, limitMs, () => {
        const reason = `the ${this.#endpoint.peer} has not answered for ${limitMs / 1_000} s`;
        this.fail(new ClusterError("TIMEOUT", reason));
      })
      : undefined;
    promise.then(resolve, reject);
    return result.finally(() => {
      timer?.cancel();
      stopListening();
    });
  }

  /** Ends the round on this side. */
  fail(error: unknown): void {
    this.#failed.abort(error);
  }

  [Symbol.dispose](): void {
    this.fail(new Error("the round has ended"));
  }

  async #readAhead(inbox: WritableStreamDefaultWriter<Json>): Promise<void> {
    const chunks = this.#endpoint.incoming[Symbol.asyncIterator]();
    const side = this.#side.writable.getWriter();
    while (true) {
      const { done, value } = await this.wait(chunks.next(), ROUND_SILENCE_MS);
      if (done) return await inbox.close();
      if (Array.isArray(value)) await side.write(value[0] as Json);
      else if (value !== null) await inbox.write(value);
    }
  }

  async #sendHeartbeats(): Promise<void> {
    while (!this.signal.aborted) {
      await sleep(this.#clock, ROUND_HEARTBEAT_MS, this.signal);
      await this.send(null);
    }
  }
}
