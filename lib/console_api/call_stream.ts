import { type Clock, encodeJson, type Json, onAbort, type Timer } from "../base/core/mod.ts";
import { readFed, type Stream } from "../base/streams/mod.ts";
import { failureOf } from "../base/wire/mod.ts";
import { STREAM_QUIET_MS } from "./limits.ts";
import { acceptsSse, sseEvent, streamedAnswer } from "./streamed_answer.ts";

const asLine = (kind: string, value: unknown): string => `${encodeJson({ [kind]: value })}\n`;

/**
 * Answers with a stream's chunks and then its result or error, as NDJSON or server-sent events. The
 * headers wait for the first chunk or keep-alive, so that an earlier error gets its HTTP status.
 */
export async function streamAnswer(
  { headers, signal }: Request,
  stream: Stream,
  input: AsyncIterable<Json> | undefined,
  clock: Clock,
): Promise<Response> {
  const isSse = acceptsSse(headers);
  const format = isSse ? sseEvent : asLine;
  const overdue = Promise.withResolvers<boolean>();
  let timer: Timer | undefined;
  let isAnswered = false;
  const startTimer = (): void => {
    if (!isAnswered) timer = clock.setTimer(STREAM_QUIET_MS, () => overdue.resolve(true));
  };
  // nginx stops forwarding a request's body once the response has started.
  const chunks = readFed(stream, input === undefined ? [] : followedBy(input, startTimer));
  if (input === undefined) startTimer();
  const stopListening = onAbort(signal, stream.cancel);
  if (signal.aborted) stream.cancel();
  let first: Promise<IteratorResult<Json>> | undefined = chunks.next();
  const isOverdue = await Promise.race([first.then(() => false), overdue.promise]).finally(() => {
    isAnswered = true;
    timer?.cancel();
    stopListening();
  });
  const next = async (): Promise<{ text: string; isLast: boolean }> => {
    try {
      const { done, value } = await (first ?? chunks.next());
      first = undefined;
      if (done === true) return { text: format("result", await stream.result), isLast: true };
      return { text: format("chunk", value), isLast: false };
    } catch (error) {
      return { text: format("error", failureOf("The stream", error)), isLast: true };
    }
  };
  return streamedAnswer(clock, isSse, { isOverdue, next, cancel: stream.cancel });
}

async function* followedBy(input: AsyncIterable<Json>, ended: () => void): AsyncGenerator<Json> {
  yield* input;
  ended();
}
