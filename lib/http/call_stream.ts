import { type Json, onAbort } from "../core/mod.ts";
import { readFed, type Stream } from "../streams/mod.ts";
import { failureOf } from "../wire/mod.ts";
import { answer } from "./answers.ts";

/** Headers for a streamed body: compression and proxy buffers would hold chunks back. */
export const UNBUFFERED = { "Cache-Control": "no-store, no-transform", "X-Accel-Buffering": "no" };

type Format = (kind: "chunk" | "result" | "error", value: unknown) => string;

const asLine: Format = (kind, value) => `${JSON.stringify({ [kind]: value })}\n`;
const asEvent: Format = (kind, value) => `event: ${kind}\ndata: ${JSON.stringify(value)}\n\n`;

/**
 * Answers with a stream's chunks and then its result or error, as NDJSON or server-sent events. The
 * headers wait for the first chunk, so that an earlier error gets its HTTP status.
 */
export async function streamAnswer(
  { headers, signal }: Request,
  stream: Stream,
  input: AsyncIterable<Json> | Iterable<Json>,
): Promise<Response> {
  const isEvents = headers.get("accept")?.includes("text/event-stream") === true;
  const format = isEvents ? asEvent : asLine;
  const chunks = readFed(stream, input);
  const stopListening = onAbort(signal, stream.cancel);
  if (signal.aborted) stream.cancel();
  let first: IteratorResult<Json> | undefined = await chunks.next().finally(stopListening);
  const nextRecord = async (): Promise<Parameters<Format>> => {
    try {
      const { done, value } = first ?? await chunks.next();
      first = undefined;
      return done === true ? ["result", await stream.result] : ["chunk", value];
    } catch (error) {
      return ["error", failureOf("The stream", error)];
    }
  };
  const encoder = new TextEncoder();
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const [kind, value] = await nextRecord();
      controller.enqueue(encoder.encode(format(kind, value)));
      if (kind !== "chunk") controller.close();
    },
    cancel: stream.cancel,
  });
  return answer(body, isEvents ? "text/event-stream" : "application/x-ndjson", 200, UNBUFFERED);
}
