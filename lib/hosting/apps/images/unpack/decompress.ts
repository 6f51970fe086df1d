import { pipeline } from "node:stream/promises";
import zlib from "node:zlib";
import { ByteReader } from "./byte_reader.ts";
import { LAYER_PIECE_BYTES } from "./limits.ts";
import { zstdPieces } from "./zstd_frames.ts";

const GZIP_MAGIC = "1f8b08";
const ZSTD_MAGIC = "28b52ffd";

/**
 * Decompresses an image layer that is gzip or zstd, and passes any other data through. The format
 * is detected from the first bytes, because the media type in a manifest is often wrong.
 */
export async function* decompressed(blob: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = new ByteReader(blob);
  // The source may reuse its buffer while a consumer still holds a chunk, so each is copied.
  async function* copiedChunks(start: Uint8Array): AsyncGenerator<Uint8Array> {
    yield start;
    for await (const piece of reader.until(Infinity)) yield new Uint8Array(piece);
  }
  try {
    const start = await reader.read(4);
    const magic = start.toString("hex");
    if (magic !== ZSTD_MAGIC && !magic.startsWith(GZIP_MAGIC)) return yield* copiedChunks(start);
    const options = { chunkSize: LAYER_PIECE_BYTES };
    const decoder = magic === ZSTD_MAGIC
      ? zlib.createZstdDecompress(options)
      : zlib.createGunzip(options);
    const input = magic === ZSTD_MAGIC ? zstdPieces(copiedChunks(start)) : copiedChunks(start);
    // An error in the pipeline also destroys the decoder, so the `yield*` below throws it.
    pipeline(input, decoder).catch(() => {});
    yield* decoder;
  } finally {
    await reader.close();
  }
}
