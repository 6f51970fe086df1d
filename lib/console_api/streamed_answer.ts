import { type Clock, encodeJson, type Millis, type Timer } from "../base/core/mod.ts";
import { answer } from "./answers.ts";
import { STREAM_QUIET_MS } from "./limits.ts";

/** Headers for a streamed body: compression and proxy buffers would hold chunks back. */
const UNBUFFERED = { "Cache-Control": "no-store, no-transform", "X-Accel-Buffering": "no" };

/** A comment, which readers of server-sent events ignore. */
export const SSE_KEEP_ALIVE = ":\n\n";
/** It becomes leading whitespace of the next line. An empty line would fail in a JSON parser. */
const NDJSON_KEEP_ALIVE = " ";

/** Whether a request asks for server-sent events rather than NDJSON. */
export function acceptsSse(headers: Headers): boolean {
  return headers.get("accept")?.includes("text/event-stream") === true;
}

/** Encodes a server-sent event. One `data` line is enough, since JSON has no line breaks. */
export function sseEvent(event: string | undefined, data: unknown, id?: string): string {
  const idLine = id === undefined ? "" : `id: ${id}\n`;
  const eventLine = event === undefined ? "" : `event: ${event}\n`;
  return `${idLine}${eventLine}data: ${encodeJson(data)}\n\n`;
}

/** What a streamed response is read from. */
export interface RecordSource {
  /** Sent at once. Default: a keep-alive, if `isOverdue`. */
  readonly first?: string;
  /** Whether the client has already waited for as long as between two keep-alives. */
  readonly isOverdue?: boolean;
  /** The next whole records. It never rejects. */
  next(): Promise<{ text: string; isLast: boolean }>;
  /** The client has gone. */
  cancel(): void;
}

/** Answers with NDJSON or server-sent events, and with keep-alives while the source is quiet. */
export function streamedAnswer(clock: Clock, isSse: boolean, source: RecordSource): Response {
  const encoder = new TextEncoder();
  const keepAlive = isSse ? SSE_KEEP_ALIVE : NDJSON_KEEP_ALIVE;
  let timer: Timer | undefined;
  /** Since when a record has been awaited; `undefined` while waiting for the client to read. */
  let quietSince: Millis | undefined;
  let isCancelled = false;
  // One timer serves many records, and none is left behind for a body that nobody reads.
  const check = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    timer = undefined;
    if (quietSince === undefined) return;
    if (clock.now() >= quietSince + STREAM_QUIET_MS) {
      quietSince = clock.now();
      if ((controller.desiredSize ?? 0) > 0) controller.enqueue(encoder.encode(keepAlive));
    }
    timer = clock.setTimer(quietSince + STREAM_QUIET_MS - clock.now(), () => check(controller));
  };
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      const first = source.first ?? (source.isOverdue ? keepAlive : undefined);
      if (first !== undefined) controller.enqueue(encoder.encode(first));
    },
    async pull(controller) {
      quietSince = clock.now();
      if (timer === undefined) check(controller);
      const { text, isLast } = await source.next();
      quietSince = undefined;
      if (isCancelled) return;
      controller.enqueue(encoder.encode(text));
      if (!isLast) return;
      timer?.cancel();
      controller.close();
    },
    cancel() {
      isCancelled = true;
      timer?.cancel();
      source.cancel();
    },
  });
  return answer(body, isSse ? "text/event-stream" : "application/x-ndjson", 200, UNBUFFERED);
}
