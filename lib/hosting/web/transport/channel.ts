import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { TURN_READ_BYTES, WRITE_BYTES } from "../limits.ts";
import { BacklogQueue } from "./backlog_queue.ts";
import { type Piece, writePieces } from "./socket_write.ts";

const RESOLVED = Promise.resolve();
/** All channels share it, as they share the event loop. */
const BACKLOG = new BacklogQueue();

/** The protocol on a channel. No method of the channel calls it synchronously. */
export interface ChannelListener {
  /**
   * Takes input, and returns how many bytes of it. The rest comes again after `resume` if the
   * channel is paused, and otherwise once the other connections have had a turn.
   */
  onInput(bytes: Buffer): number;
  /** The peer has closed its side, and all input has been taken. */
  onEnd(): void;
  /** No output is left. This may also be called when there was none. */
  onFlushed(): void;
}

/**
 * Reads and writes a connected socket, with or without TLS.
 *
 * It bypasses the socket's stream, whose queues, events and ticks cost more than parsing a request.
 * All output of one turn of the event loop leaves in one write. The socket still reports `error`
 * and `close`.
 */
export class Channel {
  /** When the write that is still in progress began. */
  writingSince: number | undefined;
  /**
   * Set this to discard output after a failed write, and go on reading. A server may respond, as
   * with a 413, and close before it has read the request's body.
   */
  ignoresWriteErrors = false;
  readonly #socket: Socket;
  readonly #listener: ChannelListener;
  readonly #pushToStream: Socket["push"];
  /** Input that the listener has not taken. The socket does not read while there is any. */
  readonly #input: Buffer[] = [];
  #inputStage: "open" | "ending" | "ended" = "open";
  #isReading = false;
  /** Bytes read since the socket last started to read. */
  #readBytes = 0;
  #isPaused = false;
  #isDelayed = false;
  #output: Piece[] = [];
  #outputBytes = 0;
  #isEnding = false;
  #isScheduled = false;

  /** Takes over a socket, with the input that it has buffered. */
  constructor(socket: Socket, listener: ChannelListener) {
    this.#socket = socket;
    this.#listener = listener;
    this.#pushToStream = socket.push;
    while (socket.readableLength > 0) this.#input.push(socket.read());
    const { _readableState: state } = socket as Socket & { _readableState: { ended: boolean } };
    if (state.ended) this.#inputStage = "ending";
    socket.push = (bytes: Buffer | null): boolean => this.#receive(bytes);
    this.#schedule();
  }

  /** Whether it accepts output. */
  get isOpen(): boolean {
    return !this.#isEnding && this.#socket.writable;
  }

  /** Whether all input so far has been taken, and the peer may send more. */
  get isAwaitingInput(): boolean {
    return this.#input.length === 0 && this.#inputStage === "open";
  }

  /** Queues bytes, or a Latin-1 string. After `false`, the caller should wait for `onFlushed`. */
  write(piece: Uint8Array | string): boolean {
    if (this.#isEnding || this.#socket.destroyed) return false;
    if (piece.length > 0) this.#output.push(piece);
    this.#outputBytes += piece.length;
    if (this.#outputBytes >= WRITE_BYTES) this.flush();
    this.#schedule();
    return this.writingSince === undefined;
  }

  /** Starts to write the queued output now, unless a write is in progress. */
  flush(): void {
    if (this.writingSince !== undefined || this.#output.length === 0) return;
    const socket = this.#socket;
    const pieces = this.#output;
    const bytes = this.#outputBytes;
    this.#output = [];
    this.#outputBytes = 0;
    if (!socket.writable) return;
    // 0 is a placeholder: most writes finish synchronously, which saves reading the clock.
    this.writingSince = 0;
    writePieces(socket, pieces, bytes, this.#onWritten);
    if (this.writingSince !== undefined) this.writingSince = performance.now();
  }

  /** Closes our side after the queued output. */
  end(): void {
    this.#isEnding = true;
    this.#schedule();
  }

  /** Holds back input until `resume`. */
  pause(): void {
    this.#isPaused = true;
  }

  /** Ends a `pause`, if there is one. */
  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#schedule();
  }

  /** Puts back input that the listener has taken. It comes again before any other. */
  unread(bytes: Buffer): void {
    this.#input.unshift(bytes);
    this.#isReading = false;
    this.#schedule();
  }

  #awaitTurn(): void {
    this.#isDelayed = true;
    BACKLOG.add(() => {
      this.#isDelayed = false;
      this.#deliver();
      this.#schedule();
    });
  }

  /** Takes the result of a read. Returns whether the socket should go on reading. */
  #receive(bytes: Buffer | null): boolean {
    if (bytes !== null) this.#input.push(bytes);
    else if (this.#inputStage === "open") this.#inputStage = "ending";
    this.#deliver();
    this.#readBytes += bytes?.length ?? 0;
    // A socket that stops and starts again reads on in the next turn of the event loop.
    const mustYield = this.#readBytes >= TURN_READ_BYTES;
    if (mustYield) this.#schedule();
    this.#isReading = this.#input.length === 0 && !mustYield;
    return this.#isReading;
  }

  #deliver(): void {
    const input = this.#input;
    while (input.length > 0) {
      if (this.#isPaused || this.#isDelayed || this.#socket.destroyed) return;
      const bytes = input.shift() as Buffer;
      const taken = this.#offer(bytes);
      if (taken === bytes.length) continue;
      input.unshift(bytes.subarray(taken));
      if (!this.#isPaused) this.#awaitTurn();
    }
    if (this.#inputStage !== "ending" || this.#socket.destroyed) return;
    this.#inputStage = "ended";
    this.#listener.onEnd();
    // The stream closes the socket once both sides have ended.
    this.#pushToStream.call(this.#socket, null);
    this.#socket.read(0);
  }

  #offer(bytes: Buffer): number {
    try {
      return this.#listener.onInput(bytes);
    } catch (error) {
      // The listener has lost some input, so close: a body could otherwise be read as a new
      // message.
      this.#socket.destroy();
      // An unhandled rejection reports the error without unwinding through Deno's native TLS code.
      void Promise.reject(error);
      return bytes.length;
    }
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    RESOLVED.then(this.#run);
  }

  readonly #onWritten = (error?: Error | null): void => {
    this.writingSince = undefined;
    if (error && !this.ignoresWriteErrors) this.#socket.destroy(error);
    else this.#schedule();
  };

  readonly #run = (): void => {
    const socket = this.#socket;
    this.flush();
    this.#isScheduled = false;
    if (socket.destroyed) return;
    if (this.writingSince === undefined) {
      if (this.#isEnding && socket.writable) socket.end();
      this.#listener.onFlushed();
    }
    if (this.#isReading) return;
    this.#deliver();
    if (!this.isAwaitingInput || socket.destroyed) return;
    this.#isReading = true;
    this.#readBytes = 0;
    socket._read(0);
  };
}
