import {
  CALL_TIMEOUT_MAX_MS,
  type Clock,
  ClusterError,
  isInteger,
  type Json,
  type JsonObject,
  type Message,
  type Millis,
  OUTCOME_UNKNOWN,
} from "../core/mod.ts";
import { type Chunk, chunkOf, Flow } from "./flow.ts";
import {
  CHUNK_BYTES,
  MIN_CHUNK_BYTES,
  REENCODING_FACTOR,
  STREAM_IDLE_MS,
  WIDE_WINDOW_BYTES,
  WINDOW_BYTES,
} from "./limits.ts";

/** The stream messages that a caller sends. Both peers number their calls, so the types differ. */
export const CALLER_MESSAGES: readonly string[] = ["input", "end", "credit"];
/** The stream messages that a handler sends. */
export const HANDLER_MESSAGES: readonly string[] = ["chunk", "input-credit"];

/** Checks per idle period: a stream times out at most a quarter late. */
const IDLE_CHECKS = 4;

/** Carries one stream's messages to another process. */
export interface Lane {
  /** Times the stream's reader. Absent if the lane allows no wide window. */
  readonly clock?: Clock;
  /** Reserves room for a wide window until `close`. Returns whether there is any. */
  reserve?(): boolean;
  /** Sends a message at once. */
  send(message: Message): void;
  /** Sends a message in order, when there is room. Default: `send`. */
  enqueue?(message: Message, chunk?: Chunk): void;
  /** Resolves when nothing is queued, so that the reply may follow. */
  flushed?(): Promise<void>;
  /** Drops what is queued. */
  close?(): void;
}

/** One stream within one process. Its creator sets `onFailure` and closes it. */
export class Pipe {
  /** From the handler to the caller. */
  readonly output: Flow = new Flow(true);
  /** From the caller. It opens when the handler reads, so until then a retry loses nothing. */
  readonly input: Flow = new Flow(false);
  /** Milliseconds without progress after which the stream fails; 0: never. */
  readonly idleMs: Millis;
  /** Set on the caller's node. */
  clock: Clock | undefined;
  /** Whether its reader only passes chunks on, and so takes them as `EncodedJson` too. */
  readsCarried = false;
  /** Why nothing can be sent any more; `undefined` while the pipe is open. */
  closedBy: ClusterError | undefined;
  /** Ends the call with an error, and cancels its handler. */
  onFailure: ((error: ClusterError) => void) | undefined;
  #toCaller: Lane | undefined;
  #toHandler: Lane | undefined;
  readonly #onClose = new Set<(reason: ClusterError) => void>();

  /** Throws `BAD_REQUEST` for an invalid `idleMs`. */
  constructor(idleMs: unknown = STREAM_IDLE_MS) {
    if (!isInteger(idleMs, 0, CALL_TIMEOUT_MAX_MS)) {
      const rule = `an integer from 0 (no limit) to ${CALL_TIMEOUT_MAX_MS}`;
      throw new ClusterError("BAD_REQUEST", `"idleMs" must be ${rule}`);
    }
    this.idleMs = idleMs;
  }

  /** Whether a handler has written or read, so that no other can take over. */
  get hasBegun(): boolean {
    return this.output.chunks > 0 || this.input.isOpen;
  }

  /** Whether both the caller and the handler are in other processes. */
  get isRelayed(): boolean {
    return this.#toCaller !== undefined && this.#toHandler !== undefined;
  }

  /** The clock of its connection, if it has one that allows a wide window. */
  get laneClock(): Clock | undefined {
    return (this.#toCaller ?? this.#toHandler)?.clock;
  }

  /** Grows a flow's window if each connection has room. The next credit tells the sender. */
  widen(flow: Flow, window: unknown): void {
    if (!isInteger(window, flow.window + 1) || flow.window === WIDE_WINDOW_BYTES) return;
    const hasRoom = (lane: Lane | undefined) => lane === undefined || lane.reserve?.() === true;
    if (!hasRoom(this.#toCaller) || !hasRoom(this.#toHandler)) return;
    flow.window = Math.min(window, WIDE_WINDOW_BYTES);
  }

  /** The caller is another process, which knows the call by `id`. */
  attachCaller(id: number, lane: Lane): void {
    this.#toCaller = lane;
    this.#attach(id, lane, this.output, "chunk", this.input, "input-credit");
  }

  /** The handler is in or behind another process, which has just been sent the call. */
  attachHandler(id: number, lane: Lane): void {
    this.#toHandler = lane;
    this.#attach(id, lane, this.input, "input", this.output, "credit");
  }

  #attach(id: number, lane: Lane, to: Flow, type: string, from: Flow, creditType: string): void {
    const enqueue: NonNullable<Lane["enqueue"]> = (lane.enqueue ?? lane.send).bind(lane);
    from.onCredit = () => {
      const { consumed: bytes, window } = from;
      lane.send({ type: creditType, id, bytes, ...window > WINDOW_BYTES && { window } });
    };
    to.deliverTo({
      push: (chunk) => enqueue({ type, id, bytes: chunk.bytes, body: chunk.body }, chunk),
      end: () => enqueue({ type: "end", id }),
    });
    this.onClose(() => lane.close?.());
  }

  /**
   * Takes a stream message. An invalid one fails this stream only.
   *
   * @param isFromNode whether a node has already validated and measured it.
   */
  receive(message: JsonObject, isFromNode: boolean): void {
    if (this.closedBy !== undefined) return;
    const { type, refused } = message;
    try {
      if (typeof refused === "string") {
        throw new ClusterError("BAD_REQUEST", `A chunk was refused: ${refused}`);
      }
      if (type === "chunk") this.output.push(chunkIn(message, isFromNode));
      else if (type === "input") this.input.push(chunkIn(message, isFromNode));
      else if (type === "credit") this.#credit(this.output, message);
      else if (type === "input-credit") this.#credit(this.input, message);
      else this.input.end();
    } catch (error) {
      this.fail(ClusterError.from(error));
    }
  }

  #credit(flow: Flow, { bytes, window }: JsonObject): void {
    this.widen(flow, window);
    flow.credit(bytes);
  }

  /** Starts the idle timer. Only the caller's node does, so clients and workers need none. */
  watchIdle(clock: Clock, service: string): void {
    if (this.clock !== undefined) return;
    this.clock = clock;
    const { input, output, idleMs } = this;
    if (idleMs === 0) return;
    let progress = 0;
    let idleChecks = 0;
    const check = () => {
      const before = progress;
      progress = input.sent + input.consumed + output.sent + output.consumed;
      idleChecks = progress > before || input.isFull || output.isFull ? 0 : idleChecks + 1;
      timer = clock.setTimer(idleMs / IDLE_CHECKS, check);
      if (idleChecks < IDLE_CHECKS) return;
      const reason = `The stream of "${service}" was idle for ${idleMs} ms`;
      this.fail(new ClusterError("TIMEOUT", reason, OUTCOME_UNKNOWN));
    };
    let timer = clock.setTimer(idleMs / IDLE_CHECKS, check);
    this.onClose(() => timer.cancel());
  }

  /** Calls back when the pipe closes, or now if it has. */
  onClose(callback: (reason: ClusterError) => void): void {
    if (this.closedBy === undefined) this.#onClose.add(callback);
    else callback(this.closedBy);
  }

  /** Makes a nested stream fail when this one closes, since it has no deadline of its own. */
  adopt(nested: Pipe): void {
    const end = (reason: ClusterError) => nested.fail(reason);
    this.onClose(end);
    nested.onClose(() => this.#onClose.delete(end));
  }

  /** Ends the whole call with an error, whatever its handler still returns. */
  fail(error: ClusterError): void {
    if (this.closedBy !== undefined) return;
    this.close(error);
    this.onFailure?.(error);
  }

  /** Closes the pipe when the call has ended. */
  close(reason?: ClusterError): void {
    if (this.closedBy !== undefined) return;
    this.closedBy = reason ?? new ClusterError("CANCELLED", "The stream has already ended");
    for (const callback of this.#onClose) callback(this.closedBy);
    this.#onClose.clear();
  }
}

/** The sender states the size, because JSON encoders differ and both ends must count alike. */
function chunkIn({ body = null, bytes }: JsonObject, isFromNode: boolean): Chunk {
  const measured = isFromNode ? MIN_CHUNK_BYTES : chunkOf(body).bytes;
  bytes ??= measured;
  if (isInteger(bytes, MIN_CHUNK_BYTES, CHUNK_BYTES) && bytes * REENCODING_FACTOR >= measured) {
    return { body: body as Json, bytes, text: undefined };
  }
  const rule = `the size of its body, from ${MIN_CHUNK_BYTES} to ${CHUNK_BYTES}`;
  throw new ClusterError("BAD_MESSAGE", `The "bytes" of a chunk must be ${rule}`);
}
