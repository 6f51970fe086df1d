import type { Hono } from "npm:hono@5.0.3/tiny";
import { type Clock, onAbort } from "../core/mod.ts";
import { type Feed, openFeed } from "../pubsub/client/mod.ts";
import { PUBLISH_SERVICE } from "../rpc/mod.ts";
import { failureOf } from "../wire/mod.ts";
import { answer, jsonAnswer } from "./answers.ts";
import { UNBUFFERED } from "./call_stream.ts";
import type { WithCaller } from "./key_routes.ts";
import { booleanField, durationIn, taking } from "./query_fields.ts";
import { jsonOf, restOf } from "./request_body.ts";

const PUBLISH = "/api/v1/publish/";
const SUBSCRIBE = "/api/v1/subscribe/";
/** Milliseconds between keep-alives: proxies commonly close a silent response after a minute. */
const KEEP_ALIVE_MS = 15_000;

/** `POST /api/v1/publish/TOPIC` and `GET /api/v1/subscribe/PATTERN`. */
export function addTopicRoutes(app: Hono<WithCaller>, clock: Clock): void {
  app.post(`${PUBLISH}*`, taking("wait", "timeout"), async ({ req, var: { caller } }) => {
    const { wait, timeout } = req.query();
    const event = { topic: restOf(req.url, PUBLISH), body: await jsonOf(req.raw, clock) ?? null };
    return jsonAnswer(
      await caller.client.call({
        service: PUBLISH_SERVICE,
        body: { events: [event], wait: booleanField("wait", wait) },
        timeoutMs: timeout === undefined ? undefined : durationIn("timeout", timeout),
        traceparent: caller.traceparent,
      }),
    );
  });
  app.get(`${SUBSCRIBE}*`, taking("group"), async ({ req, var: { caller } }) => {
    const isHead = req.raw.method === "HEAD";
    const isSse = isHead || req.header("accept")?.includes("text/event-stream") === true;
    // A HEAD request must not take a group's events.
    const group = isHead ? undefined : req.query("group");
    const pattern = restOf(req.url, SUBSCRIBE);
    const abort = new AbortController();
    const stopListening = onAbort(req.raw.signal, () => abort.abort());
    if (req.raw.signal.aborted) abort.abort();
    const feed = await openFeed(caller.client, { pattern, group }, abort.signal)
      .finally(stopListening);
    const type = isSse ? "text/event-stream" : "application/x-ndjson";
    return answer(bodyOf(feed, isSse, clock, abort), type, 200, UNBUFFERED);
  });
}

function bodyOf(
  feed: Feed,
  isSse: boolean,
  clock: Clock,
  abort: AbortController,
): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder();
  const format = (record: object): string => {
    const json = JSON.stringify(record);
    if (!isSse) return `${json}\n`;
    return `${"topic" in record ? "" : `event: ${Object.keys(record)[0]}\n`}data: ${json}\n\n`;
  };
  return new ReadableStream({
    start: (controller) => controller.enqueue(encoder.encode(format({ subscribed: feed.pattern }))),
    async pull(controller) {
      const write = (text: string): void => controller.enqueue(encoder.encode(text));
      const keepAlive = (): void => {
        if ((controller.desiredSize ?? 0) > 0) write(":\n\n");
        timer = clock.setTimer(KEEP_ALIVE_MS, keepAlive);
      };
      let timer = isSse ? clock.setTimer(KEEP_ALIVE_MS, keepAlive) : undefined;
      try {
        write((await feed.next()).map(format).join(""));
      } catch (error) {
        if (abort.signal.aborted) return;
        write(format({ error: failureOf("The subscription", error) }));
        controller.close();
      } finally {
        timer?.cancel();
      }
    },
    cancel: () => abort.abort(),
  });
}
