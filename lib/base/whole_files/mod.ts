/**
 * The only way to read a file whole: up to a limit. A regular file beyond it is refused unread. A
 * pipe or device has no size, and is read until it passes the limit.
 *
 * @module
 */
import { TEXT_FILE_BYTES } from "../core/mod.ts";

/** Bytes of one read where the size is unknown: what a pipe holds. */
const PIECE_BYTES = 65_536;

/** A file beyond its limit. The message does not name the file. */
export class FileTooLarge extends Error {
  /** States the limit. */
  constructor(limitBytes: number) {
    const isMebibytes = limitBytes % 2 ** 20 === 0;
    super(
      `it is larger than ${isMebibytes ? `${limitBytes / 2 ** 20} MiB` : `${limitBytes} bytes`}`,
    );
  }
}

/** Reads a file. @throws {FileTooLarge} or the runtime's error. */
export async function readWhole(
  path: string,
  limitBytes: number = TEXT_FILE_BYTES,
): Promise<Uint8Array> {
  using file = await Deno.open(path);
  const contents = new Contents(file.statSync().size, limitBytes);
  while (contents.add(await file.read(contents.room)));
  return contents.bytes;
}

/** Like {@linkcode readWhole}, but it blocks. */
export function readWholeSync(path: string, limitBytes: number = TEXT_FILE_BYTES): Uint8Array {
  using file = Deno.openSync(path);
  const contents = new Contents(file.statSync().size, limitBytes);
  while (contents.add(file.readSync(contents.room)));
  return contents.bytes;
}

/** Like {@linkcode readWholeSync}, as UTF-8. Invalid bytes become U+FFFD. */
export function readWholeText(path: string, limitBytes?: number): string {
  return new TextDecoder().decode(readWholeSync(path, limitBytes));
}

/** Reads a stream to its end. @throws {FileTooLarge} */
export async function readWholeStream(
  stream: AsyncIterable<Uint8Array>,
  limitBytes: number = TEXT_FILE_BYTES,
): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  let size = 0;
  for await (const piece of stream) {
    size += piece.length;
    if (size > limitBytes) throw new FileTooLarge(limitBytes);
    pieces.push(new Uint8Array(piece));
  }
  return await new Blob(pieces as BlobPart[]).bytes();
}

/** A buffer that always has room for one more byte, since a file may be longer than it says. */
class Contents {
  readonly #limitBytes: number;
  #buffer: Uint8Array;
  #length = 0;

  constructor(size: number, limitBytes: number) {
    if (size > limitBytes) throw new FileTooLarge(limitBytes);
    this.#limitBytes = limitBytes;
    this.#buffer = new Uint8Array((size || PIECE_BYTES) + 1);
  }

  get room(): Uint8Array {
    return this.#buffer.subarray(this.#length);
  }

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Counts the bytes that were read into `room`, and returns whether more may follow. */
  add(count: number | null): boolean {
    if (count === null) return false;
    this.#length += count;
    if (this.#length > this.#limitBytes) throw new FileTooLarge(this.#limitBytes);
    if (this.#length < this.#buffer.length) return true;
    const larger = new Uint8Array(Math.min(2 * this.#length, this.#limitBytes + 1));
    larger.set(this.#buffer);
    this.#buffer = larger;
    return true;
  }
}
