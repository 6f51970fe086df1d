import type { Buffer } from "node:buffer";
import { ByteReader } from "./byte_reader.ts";

const FRAME_MAGIC = 0xfd2fb528;
/** The magic number of a skippable frame, without its lowest four bits. */
const SKIPPABLE_MAGIC = 0x184d2a5;
/** The type of a block that repeats one byte. */
const RUN_LENGTH = 1;

/**
 * Splits zstd data into chunks that each lie within one frame (RFC 8878, section 3.1).
 *
 * This works around Deno's decoder, which silently drops whatever follows a frame in the same
 * chunk, and accepts a truncated frame. Image layers can have many frames: Podman's `zstd:chunked`
 * format has one for each file.
 */
export async function* zstdPieces(data: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = new ByteReader(data);
  for (let magic = await reader.read(4); magic.length > 0; magic = await reader.read(4)) {
    const number = magic.length === 4 ? magic.readUInt32LE() : 0;
    if (number === FRAME_MAGIC) {
      yield magic;
      yield* restOfFrame(reader);
    } else if (number >>> 4 === SKIPPABLE_MAGIC) {
      const size = (await readExactly(reader, 4)).readUInt32LE();
      await reader.skipTo(reader.position + size);
    } else {
      throw new Error("its zstd data is damaged");
    }
  }
}

/** Yields what follows a frame's magic number: its header, its blocks and any checksum. */
async function* restOfFrame(reader: ByteReader): AsyncGenerator<Uint8Array> {
  const descriptor = await readExactly(reader, 1);
  const flags = descriptor.readUInt8();
  const isSingleSegment = (flags & 0x20) !== 0;
  const windowBytes = isSingleSegment ? 0 : 1;
  const dictionaryBytes = [0, 1, 2, 4][flags & 3] as number;
  const sizeBytes = [1 - windowBytes, 2, 4, 8][flags >> 6] as number;
  const hasChecksum = (flags & 4) !== 0;
  yield descriptor;
  yield await readExactly(reader, windowBytes + dictionaryBytes + sizeBytes);
  for (let isLast = false; !isLast;) {
    const header = await readExactly(reader, 3);
    // Bit 0 marks the last block, bits 1 and 2 are the block's type, and the rest is its size.
    const bits = header.readUIntLE(0, 3);
    const size = (bits >> 1 & 3) === RUN_LENGTH ? 1 : bits >> 3;
    isLast = (bits & 1) === 1;
    yield header;
    if (size > 0) yield await readExactly(reader, size);
  }
  if (hasChecksum) yield await readExactly(reader, 4);
}

async function readExactly(reader: ByteReader, count: number): Promise<Buffer> {
  const bytes = await reader.read(count);
  if (bytes.length < count) throw new Error("its zstd data is cut short");
  return bytes;
}
