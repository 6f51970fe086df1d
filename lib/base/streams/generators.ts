import { ClusterError, FRAME_BYTES, type Json, onAbort, utf8Bytes } from "../core/mod.ts";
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
export function streamChunks(
  source: ChunkSource,
  pipe: Pipe,
  signal: AbortSignal,
): Promise<unknown> {
  const writer = new ChunkWriter(pipe, pipe.output);
  return iterate(source, signal, (value) => writer.write(value));
}

/** Collects what a handler yields, for a caller that made a plain call. */
export async function collectChunks(
  source: ChunkSource,
  call: { readonly service: string; readonly signal: AbortSignal },
): Promise<{ chunks: Json[]; result: unknown }> {
  const chunks: Json[] = [];
  let bytes = 0;
  const result = await iterate(source, call.signal, (value) => {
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

/** Like `for await`, but keeps the return value, and also ends a source that is waiting. */
async function iterate(
  source: ChunkSource,
  signal: AbortSignal,
  take: (value: unknown) => Promise<void> | void,
): Promise<unknown> {
  const iterator = Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source;
  let closing: Promise<unknown> | undefined;
  // The call has failed already, so an error of the cleanup has nowhere to go.
  const close = () =>
    closing ??= Promise.resolve().then(() => iterator.return?.(null)).catch(() => {});
  const stopListening = onAbort(signal, close);
  try {
    while (true) {
      const { done, value } = await iterator.next();
      // A source that stopped on the signal has not yielded everything.
      signal.throwIfAborted();
      if (done === true) return value;
      const waiting = take(value);
      if (waiting !== undefined) await waiting;
    }
  } catch (error) {
    await close();
    throw error;
  } finally {
    stopListening();
  }
}
