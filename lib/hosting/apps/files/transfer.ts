import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import {
  type Clock,
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
} from "../../../base/core/mod.ts";
import { CHUNK_BYTES } from "../../../base/streams/mod.ts";
import {
  CHUNK_FILE_BYTES,
  IMAGE_BYTES,
  KEEPALIVE_MS,
  PARALLEL_FILES,
  TRANSFER_SILENCE_MS,
  WANTED_OBJECTS,
} from "./limits.ts";
import { isHash } from "./manifest.ts";
import { pacer } from "./pacing.ts";

/** An object's hash, and the most bytes that it may have. */
export type Wanted = readonly [hash: string, limit: number];

/** Either end of a stream. */
export interface Channel {
  /** Sends a chunk, waiting while the other end is behind. */
  send(chunk: unknown): Promise<void> | void;
  /** The other end's chunks. */
  readonly incoming: AsyncIterable<Json>;
}

/** A failure of the other end of a transfer, for which another source can be tried. */
export class PeerFault extends ClusterError {}

/** Bytes of a chunk that each piece costs besides its data. */
const PIECE_BYTES = 12;

/**
 * One end of a transfer. The receiver leads, whichever end has opened the stream:
 *
 *     receiver ── { want: [[hash, limit], …], left } ──► sender
 *              ◄── [base64, base64, null, base64, null, …] ──
 *
 * Objects come in the order asked, each ended by `null`, so small files share a chunk. `left` is
 * the number of bytes that the receiver still lacks.
 */
export class Transfer {
  /** The other end, for error messages. */
  readonly peer: string;
  readonly #channel: Channel;
  readonly #incoming: AsyncIterator<Json>;
  readonly #clock: Clock;
  readonly #buffer = new Uint8Array(CHUNK_BYTES);
  /** The unread pieces of the last chunk, reversed. */
  #pieces: Json[] = [];

  /** Every wait for the other end fails after `TRANSFER_SILENCE_MS`. */
  constructor(channel: Channel, clock: Clock, peer: string) {
    this.peer = peer;
    this.#channel = channel;
    this.#incoming = channel.incoming[Symbol.asyncIterator]();
    this.#clock = clock;
  }

  /** Asks for at most `WANTED_OBJECTS` objects, which must then be read in order with `next`. */
  async ask(want: readonly Wanted[], left: number): Promise<void> {
    await this.#send({ want, left });
  }

  /** The next object's bytes, in one reused buffer. It throws before it ends if they are wrong. */
  next(wanted: Wanted, name: string): AsyncIterable<Uint8Array> {
    const reason = `${name} arrived corrupted from ${this.peer}: its checksum is wrong`;
    return verified(this.#nextPieces(), wanted, () => new PeerFault("UNREACHABLE", reason));
  }

  /** Sends what the receiver asks for, until it ends the stream. */
  async supply(
    read: (wanted: Wanted) => AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    progress?: (sentBytes: number, leftBytes: number) => void,
  ): Promise<void> {
    const pieces: (string | null)[] = [];
    let [room, sentBytes] = [CHUNK_FILE_BYTES, 0];
    const flush = async () => {
      if (pieces.length > 0) await this.#send(pieces.splice(0));
      room = CHUNK_FILE_BYTES;
    };
    const add = async (piece: string | null, bytes: number) => {
      pieces.push(piece);
      if ((room -= bytes + PIECE_BYTES) <= 0) await flush();
    };
    const pace = pacer(this.#clock);
    for (let request; (request = await this.#receive()) !== undefined;) {
      if (!isRequest(request)) throw this.#malformed();
      let { left } = request;
      for await (const contents of readAhead(request.want, read)) {
        for await (const bytes of contents) {
          for (let at = 0; at < bytes.length;) {
            const piece = bytes.subarray(at, at += room);
            await add(piece.toBase64(), piece.length);
          }
          progress?.(sentBytes += bytes.length, left = Math.max(0, left - bytes.length));
        }
        await add(null, 0);
        await pace();
      }
      await flush();
    }
  }

  async *#nextPieces(): AsyncGenerator<Uint8Array> {
    while (true) {
      if (this.#pieces.length === 0) {
        const chunk = await this.#receive();
        if (!Array.isArray(chunk) || chunk.length === 0) throw this.#malformed();
        this.#pieces = chunk.toReversed();
      }
      const piece = this.#pieces.pop();
      if (piece === null) return;
      yield this.#decode(piece);
    }
  }

  #decode(piece: unknown): Uint8Array {
    try {
      const { read, written } = this.#buffer.setFromBase64(piece as string);
      if (written > 0 && read === (piece as string).length) {
        return this.#buffer.subarray(0, written);
      }
    } catch {
      // Not base64.
    }
    throw this.#malformed();
  }

  async #receive(): Promise<Json | undefined> {
    const { done, value } = await this.#inTime(() => this.#incoming.next());
    return done === true ? undefined : value;
  }

  async #send(chunk: unknown): Promise<void> {
    await this.#inTime(async () => await this.#channel.send(chunk));
  }

  /** A stream's own idle limit does not count while the other end is a whole window behind. */
  #inTime<T>(wait: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.setTimer(TRANSFER_SILENCE_MS, () => {
        reject(
          new PeerFault("TIMEOUT", `${this.peer} was silent for ${TRANSFER_SILENCE_MS / 1_000} s`),
        );
      });
      wait().finally(() => timer.cancel()).then(resolve, (thrown) => {
        const { code, message, retryable } = ClusterError.from(thrown);
        reject(new PeerFault(code as "UNREACHABLE", message, { retryable }));
      });
    });
  }

  #malformed(): PeerFault {
    return new PeerFault("BAD_MESSAGE", `${this.peer} sent an incomplete or malformed transfer`);
  }
}

/** Runs a receiver's local work, and meanwhile sends empty requests so that the sender waits. */
export async function withKeepalive(
  clock: Clock,
  open: () => Pick<Transfer, "ask">,
  work: () => Promise<void>,
): Promise<void> {
  const ping = () => {
    timer = clock.setTimer(KEEPALIVE_MS, ping);
    // If the stream has broken, the next real request fails too.
    Promise.try(() => open().ask([], 0)).catch(() => {});
  };
  let timer = clock.setTimer(KEEPALIVE_MS, ping);
  await work().finally(() => timer.cancel());
}

/** Each object's contents in turn, while the next few are already being read from the disk. */
async function* readAhead(
  objects: readonly Wanted[],
  read: (wanted: Wanted) => AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<AsyncIterable<Uint8Array>> {
  async function* piecesOf(wanted: Wanted) {
    yield* read(wanted);
  }
  const begun: { rest: AsyncGenerator<Uint8Array>; first: Promise<IteratorResult<Uint8Array>> }[] =
    [];
  async function* whole({ first, rest }: typeof begun[number]) {
    const { done, value } = await first;
    if (done !== true) yield value;
    yield* rest;
  }
  try {
    for (let at = 0; at < objects.length; at++) {
      for (const wanted of objects.slice(at + begun.length, at + PARALLEL_FILES)) {
        const rest = piecesOf(wanted);
        const first = rest.next();
        // An error is thrown when the object has its turn.
        first.catch(() => {});
        begun.push({ first, rest });
      }
      yield whole(begun[0] as typeof begun[number]);
      begun.shift();
    }
  } finally {
    await Promise.allSettled(begun.map(({ rest }) => rest.return(undefined)));
  }
}

function isRequest(request: unknown): request is { want: Wanted[]; left: number } {
  const { want, left } = isJsonObject(request) ? request : {} as Record<string, unknown>;
  return isInteger(left, 0) && Array.isArray(want) && want.length <= WANTED_OBJECTS &&
    want.every((each) =>
      Array.isArray(each) && isHash(each[0]) && isInteger(each[1], 0, IMAGE_BYTES)
    );
}

/** All the bytes of a source that reuses its buffer. */
export async function concatenated(contents: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  return Buffer.concat(await Array.fromAsync(contents, (piece) => piece.slice()));
}

/** Passes bytes on, and throws `mismatch` at their end unless they are the wanted object. */
export async function* verified(
  contents: AsyncIterable<Uint8Array>,
  [hash, limit]: Wanted,
  mismatch: () => Error,
): AsyncGenerator<Uint8Array> {
  const digest = createHash("sha256");
  for await (const bytes of contents) {
    if ((limit -= bytes.length) < 0) throw mismatch();
    digest.update(bytes);
    yield bytes;
  }
  if (digest.digest("hex") !== hash) throw mismatch();
}
