import { ClusterError, FRAME_BYTES, type Json, utf8Bytes } from "../core/mod.ts";
import { ChunkWriter } from "./endpoints.ts";
import { chunkOf } from "./flow.ts";
import type { Pipe } from "./pipe.ts";

/** What a streaming handler returns: a generator of either kind, or any async iterable. */
export type ChunkSource = AsyncIterable<unknown> | Generator<unknown>;

/** Whether a handler's result is to be iterated. Arrays and strings are ordinary replies. */
export function isChunkSource(result: unknown): result is ChunkSource {
  if (typeof result !== "object" || result === null) return false;
  const source = result as Record<symbol, unknown>;
  return source[Symbol.asyncIterator] !== undefined || source[Symbol.toStringTag] === "Generator";
}

/** Sends what a handler yields, and resolves to what it returns. */
export function streamChunks(source: ChunkSource, pipe: Pipe): Promise<unknown> {
  const writer = new ChunkWriter(pipe, pipe.output);
  return iterate(source, (value) => writer.write(value));
}

/** Collects what a handler yields, for a caller that made a plain call. */
export async function collectChunks(
  source: ChunkSource,
  call: { readonly service: string; readonly signal: AbortSignal },
): Promise<{ chunks: Json[]; result: unknown }> {
  const chunks: Json[] = [];
  let bytes = 0;
  const result = await iterate(source, (value) => {
    call.signal.throwIfAborted();
    const { text } = chunkOf(value);
    bytes += utf8Bytes(text) + 1;
    if (bytes > FRAME_BYTES) {
      const reason = `"${call.service}" yields over ${FRAME_BYTES} bytes: call it as a stream`;
      throw new ClusterError("TOO_LARGE", reason);
    }
    chunks.push(JSON.parse(text));
  });
  return { chunks, result };
}

/** Like `for await`, but keeps the return value. */
async function iterate(
  source: ChunkSource,
  take: (value: unknown) => Promise<void> | void,
): Promise<unknown> {
  const iterator = Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source;
  while (true) {
    const { done, value } = await iterator.next();
    if (done === true) return value;
    try {
      const waiting = take(value);
      if (waiting !== undefined) await waiting;
    } catch (error) {
      await iterator.return?.(undefined);
      throw error;
    }
  }
}
