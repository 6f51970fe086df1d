import { RELAY_FIRST_READ_BYTES, RELAY_READ_BYTES } from "../limits.ts";

/** One side of a relayed connection. At most one read and one write are in flight. */
export interface RelayEnd {
  /** The next bytes, which are valid until the next read; `null` at the end. */
  read(): Promise<Uint8Array | null>;
  write(bytes: Uint8Array): Promise<void>;
  closeWrite(): Promise<void>;
  /** Releases it, also while a read or write is in flight. It may be repeated. */
  close(): void;
  /** Rejects if it is lost, even while nothing reads it. */
  readonly lost?: Promise<never>;
}

/** Copies bytes both ways until both directions have ended, or either side fails. Never rejects. */
export async function splice(one: RelayEnd, other: RelayEnd): Promise<void> {
  const copied = Promise.all([copy(one, other), copy(other, one)]);
  await Promise.race([copied, one.lost ?? copied, other.lost ?? copied]).catch(() => {});
  one.close();
  other.close();
}

async function copy(from: RelayEnd, to: RelayEnd): Promise<void> {
  for (let bytes = await from.read(); bytes !== null; bytes = await from.read()) {
    await to.write(bytes);
  }
  await to.closeWrite();
}

/**
 * A connection on this machine. It cannot use `node:net`, where Deno fails a write that has to wait
 * once the other side has half-closed.
 */
export class LocalEnd implements RelayEnd {
  readonly #connection: Deno.TcpConn;
  #buffer = new Uint8Array(RELAY_FIRST_READ_BYTES);

  constructor(connection: Deno.TcpConn) {
    this.#connection = connection;
    try {
      connection.setNoDelay(true);
    } catch {
      // It has been reset already, which the first read reports.
    }
  }

  async read(): Promise<Uint8Array | null> {
    const buffer = this.#buffer;
    const count = await this.#connection.read(buffer);
    if (count === buffer.length && count < RELAY_READ_BYTES) {
      this.#buffer = new Uint8Array(2 * count);
    }
    return count === null ? null : buffer.subarray(0, count);
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let at = await this.#connection.write(bytes); at < bytes.length;) {
      at += await this.#connection.write(bytes.subarray(at));
    }
  }

  closeWrite(): Promise<void> {
    return this.#connection.closeWrite();
  }

  close(): void {
    this.#connection[Symbol.dispose]();
  }
}
