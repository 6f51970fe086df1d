import { pipeline } from "node:stream/promises";
import zlib from "node:zlib";
import { ByteReader } from "./byte_reader.ts";
import { LAYER_PIECE_BYTES } from "./limits.ts";
import { zstdPieces } from "./zstd_frames.ts";

const GZIP = "1f8b08";
const ZSTD = "28b52ffd";

/** Decompresses gzip or zstd, and passes anything else on. Media types are often wrong about it. */
export async function* decompressed(blob: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = new ByteReader(blob);
  async function* copies(start: Uint8Array): AsyncGenerator<Uint8Array> {
    yield start;
    for await (const piece of reader.until(Infinity)) yield new Uint8Array(piece);
  }
  try {
    const start = await reader.read(4);
    const magic = start.toString("hex");
    if (magic !== ZSTD && !magic.startsWith(GZIP)) return yield* copies(start);
    const options = { chunkSize: LAYER_PIECE_BYTES };
    const decoder = magic === ZSTD
      ? zlib.createZstdDecompress(options)
      : zlib.createGunzip(options);
    const input = magic === ZSTD ? zstdPieces(copies(start)) : copies(start);
    // Its errors also end the decoder, which throws them below.
    pipeline(input, decoder).catch(() => {});
    yield* decoder;
  } finally {
    await reader.close();
  }
}
