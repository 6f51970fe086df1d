import {
  checkSignal,
  ClusterError,
  type Json,
  type Millis,
  onAbort,
  OUTCOME_UNKNOWN,
} from "../core/mod.ts";
import { ChunkReader, ChunkWriter } from "./endpoints.ts";
import { STREAM_TIMEOUT_MS } from "./limits.ts";
import { Pipe } from "./pipe.ts";

/**
 * A call in progress. Iterating yields the handler's chunks, and ends normally only if the handler
 * did. Leaving the loop early, or disposing of the stream, cancels the handler.
 */
export interface Stream<Output = Json, Result = Json>
  extends AsyncIterable<Output>, AsyncDisposable {
  /** The handler's result. Read the chunks too: a handler that yields many blocks until then. */
  readonly result: Promise<Result>;
  /**
   * Sends a chunk to the handler's `context.incoming`, and waits while the handler is behind.
   *
   * @throws {ClusterError} `TOO_LARGE` over 64 KiB, `BAD_REQUEST` if it is not JSON, the stream's
   * error, or `CANCELLED` if the handler has returned.
   */
  send(chunk: unknown): Promise<void>;
  /** Ends the handler's input. Its chunks keep coming. */
  end(): void;
  /** Stops the handler, and drops unread chunks. */
  cancel(): void;
}

/** What ends a stream early. */
export interface StreamLimits {
  /**
   * Milliseconds without a chunk in either direction until it fails with `TIMEOUT`; waiting for a
   * slow reader does not count. 0 means no limit. Default: 30,000.
   */
  idleMs?: Millis | undefined;
  /** Milliseconds for the whole stream. Default: no limit. */
  timeoutMs?: Millis | undefined;
  /** Cancels the stream. */
  signal?: AbortSignal | undefined;
}

/** Opens a stream. `call` makes the underlying call with the options that it is given. */
export function openStream<Output, Result, Options extends StreamLimits>(
  options: Options,
  call: (options: Options & { pipe: Pipe }) => Promise<unknown>,
): Stream<Output, Result> {
  const { idleMs, signal, timeoutMs = STREAM_TIMEOUT_MS } = options;
  checkSignal(signal);
  const pipe = new Pipe(idleMs);
  const reader = new ChunkReader(pipe, pipe.output);
  const writer = new ChunkWriter(pipe, pipe.input);
  const outcome = Promise.withResolvers<Result>();
  const abort = new AbortController();
  // A program that only iterates gets the error there.
  outcome.promise.catch(() => {});
  pipe.onFailure = (error) => {
    outcome.reject(error);
    abort.abort(error);
  };
  const cancel = () => {
    const about = { ...OUTCOME_UNKNOWN, cause: signal?.reason };
    const error = new ClusterError("CANCELLED", "The stream was cancelled", about);
    reader.discard(error);
    pipe.fail(error);
  };
  pipe.onClose(onAbort(signal, cancel));
  if (signal?.aborted === true) cancel();
  call({ ...options, timeoutMs, signal: abort.signal, pipe }).then((result) => {
    if (pipe.closedBy !== undefined) return;
    pipe.output.end();
    pipe.close();
    outcome.resolve(result as Result);
  }, (error) => pipe.fail(error));
  return {
    result: outcome.promise,
    send: async (chunk) => await writer.write(chunk),
    end: () => writer.end(),
    cancel,
    [Symbol.asyncDispose]: () => Promise.resolve(cancel()),
    [Symbol.asyncIterator]: () => ({
      next: () => reader.next() as Promise<IteratorResult<Output>>,
      return: () => Promise.resolve({ done: true, value: cancel() }),
    }),
  };
}

/** Reads a stream while sending it `input`. An error in the input cancels it, and is thrown. */
export async function* readFed(
  stream: Stream,
  input: AsyncIterable<Json> | Iterable<Json>,
): AsyncGenerator<Json, void> {
  let isOver = false;
  let inputError: unknown;
  const over = () => isOver = true;
  stream.result.then(over, over);
  const feed = async () => {
    for await (const chunk of input) await stream.send(chunk);
    stream.end();
  };
  feed().catch((error) => {
    // A handler may finish without reading all of its input.
    if (isOver) return;
    inputError = error;
    stream.cancel();
  });
  try {
    yield* stream;
  } catch (error) {
    throw inputError ?? error;
  }
}
