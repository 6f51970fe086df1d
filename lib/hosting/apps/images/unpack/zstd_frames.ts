import type { Buffer } from "node:buffer";
import { ByteReader } from "./byte_reader.ts";

const FRAME = 0xfd2fb528;
/** The magic number of a skippable frame, without its lowest four bits. */
const SKIPPABLE = 0x184d2a5;
/** The type of a block that repeats one byte. */
const RUN_LENGTH = 1;

/**
 * Cuts zstd data into pieces that each lie within one frame (RFC 8878, section 3.1). Deno's decoder
 * silently drops what follows a frame in the same piece, and accepts a frame that is cut short.
 * Podman's `zstd:chunked` layers have a frame for each file.
 */
export async function* zstdPieces(data: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = new ByteReader(data);
  for (let magic = await reader.read(4); magic.length > 0; magic = await reader.read(4)) {
    const number = magic.length === 4 ? magic.readUInt32LE() : 0;
    if (number === FRAME) {
      yield magic;
      yield* restOfFrame(reader);
    } else if (number >>> 4 === SKIPPABLE) {
      const size = (await exactly(reader, 4)).readUInt32LE();
      await reader.skipTo(reader.position + size);
    } else {
      throw new Error("its zstd data is damaged");
    }
  }
}

async function* restOfFrame(reader: ByteReader): AsyncGenerator<Uint8Array> {
  const descriptor = await exactly(reader, 1);
  const flags = descriptor.readUInt8();
  const windowBytes = flags & 0x20 ? 0 : 1;
  const dictionaryBytes = [0, 1, 2, 4][flags & 3] as number;
  const sizeBytes = [1 - windowBytes, 2, 4, 8][flags >> 6] as number;
  const hasChecksum = (flags & 4) !== 0;
  yield descriptor;
  yield await exactly(reader, windowBytes + dictionaryBytes + sizeBytes);
  for (let isLast = false; !isLast;) {
    const header = await exactly(reader, 3);
    const bits = header.readUIntLE(0, 3);
    const size = (bits >> 1 & 3) === RUN_LENGTH ? 1 : bits >> 3;
    isLast = (bits & 1) === 1;
    yield header;
    if (size > 0) yield await exactly(reader, size);
  }
  if (hasChecksum) yield await exactly(reader, 4);
}

async function exactly(reader: ByteReader, count: number): Promise<Buffer> {
  const bytes = await reader.read(count);
  if (bytes.length < count) throw new Error("its zstd data is cut short");
  return bytes;
}
