import type { Duplex } from "node:stream";
import type { TcpConnection } from "./securing.ts";
import { STRANGER_BYTES } from "./limits.ts";

/** The addresses and options of the TCP connection below a stream. */
type Endpoint = Pick<TcpConnection, "remoteAddr" | "localAddr" | "setNoDelay" | "setKeepAlive">;

/** Where a stream's bytes come from, and where backpressure stops them. */
interface Source {
  readonly isDrained: boolean;
  hold(): void;
  release(): void;
  destroy(): void;
}

/** A pending read. */
interface Reader {
  readonly into: Uint8Array;
  resolve(bytes: number | null): void;
  reject(error: Error): void;
}

/**
 * Adapts a `node:tls` or `node:net` socket to a `TcpConnection`. With TLS:
 *
 *     TcpLink ── read, write ──► StreamConnection ──► TLSSocket ──► ConnDuplex ──► Deno.TcpConn
 *                                      └──── hold, unless a read is pending ────┘
 */
export class StreamConnection implements TcpConnection {
  readonly remoteAddr: Deno.NetAddr;
  readonly localAddr: Deno.NetAddr;
  readonly #conn: Endpoint;
  readonly #socket: Duplex;
  readonly #source: Source;
  /** Received chunks that are not yet read, in order. */
  readonly #waiting: Uint8Array[] = [];
  /** Plaintext bytes that may still be received; unlimited once the peer is trusted. */
  #allowance = STRANGER_BYTES;
  #hasEnded = false;
  #failure: Error | undefined;
  #reader: Reader | undefined;
  /** Rejects the pending writes: a broken socket does not always call back. */
  readonly #failed = new Set<(error: Error) => void>();

  /** Takes over a socket whose handshake is done, with the streams below it. */
  constructor(conn: Endpoint, socket: Duplex, source: Source) {
    this.#conn = conn;
    this.remoteAddr = conn.remoteAddr;
    this.localAddr = conn.localAddr;
    this.#socket = socket;
    this.#source = source;
    socket.on("data", (chunk: Uint8Array) => this.#received(chunk));
    socket.on("end", () => this.#ended());
    socket.on("error", (error: Error) => this.#fail(error));
    socket.on("close", () => this.#fail(new Error("the connection was closed")));
  }

  /** Reads available bytes, or waits for some; `null` at the end of input. */
  read(into: Uint8Array): Promise<number | null> {
    const taken = this.#take(into);
    if (taken > 0) return Promise.resolve(taken);
    if (this.#hasEnded) return Promise.resolve(null);
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#reader = { into, resolve, reject };
      if (this.#allowance > 0) this.#source.release();
    });
  }

  /** Writes the whole chunk. */
  write(chunk: Uint8Array): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure);
      const failed = this.#onFailure(reject);
      this.#socket.write(chunk, (error) => {
        this.#failed.delete(failed);
        if (error) reject(error);
        else resolve(chunk.length);
      });
    });
  }

  /** Half-closes the connection. */
  closeWrite(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure);
      const failed = this.#onFailure(reject);
      this.#socket.end(() => {
        this.#failed.delete(failed);
        resolve();
      });
    });
  }

  /** Closes both directions at once. */
  close(): void {
    this.#fail(new Error("the connection was closed here"));
    this.#socket.destroy();
    this.#source.destroy();
  }

  /** Lifts the limit on received bytes. */
  trust(): void {
    this.#allowance = Infinity;
    if (this.#reader !== undefined) this.#source.release();
  }

  /** Whether nothing is buffered, so that the next read will wait. */
  get isDrained(): boolean {
    return this.#waiting.length === 0 && this.#source.isDrained;
  }

  setNoDelay(isOn?: boolean): void {
    this.#conn.setNoDelay(isOn);
  }

  setKeepAlive(isOn?: boolean): void {
    this.#conn.setKeepAlive(isOn);
  }

  #onFailure(callback: (error: Error) => void): (error: Error) => void {
    this.#failed.add(callback);
    return callback;
  }

  #received(chunk: Uint8Array): void {
    this.#allowance -= chunk.length;
    this.#source.hold();
    this.#waiting.push(chunk);
    const reader = this.#reader;
    if (reader === undefined) return;
    this.#reader = undefined;
    reader.resolve(this.#take(reader.into));
  }

  #take(into: Uint8Array): number {
    let taken = 0;
    while (taken < into.length) {
      const chunk = this.#waiting[0];
      if (chunk === undefined) break;
      const part = chunk.length <= into.length - taken
        ? chunk
        : chunk.subarray(0, into.length - taken);
      into.set(part, taken);
      taken += part.length;
      if (part === chunk) this.#waiting.shift();
      else this.#waiting[0] = chunk.subarray(part.length);
    }
    return taken;
  }

  #ended(): void {
    this.#hasEnded = true;
    this.#reader?.resolve(null);
    this.#reader = undefined;
  }

  #fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#reader?.reject(error);
    this.#reader = undefined;
    for (const callback of this.#failed) callback(error);
    this.#failed.clear();
  }
}
