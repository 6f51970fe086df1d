import type { Hono } from "npm:hono@5.0.3/tiny";
import { type CarriedPaths, type Clock, encodeJson, onAbort } from "../base/core/mod.ts";
import { type Feed, openFeed } from "../messaging/pubsub/client/mod.ts";
import { type OutgoingRequest, PUBLISH_SERVICE, WHOLE_BODY } from "../base/rpc/mod.ts";
import { failureOf } from "../base/wire/mod.ts";
import { jsonAnswer } from "./answers.ts";
import type { WithCaller } from "./key_routes.ts";
import { API, PUBLISH, type Route, SUBSCRIBE } from "./operation_routes.ts";
import { booleanField, durationIn, taking } from "./query_fields.ts";
import { jsonOf, restOf } from "./request_body.ts";
import { acceptsSse, type RecordSource, sseEvent, streamedAnswer } from "./streamed_answer.ts";

/** Where a feed's chunks have the events' bodies. */
const BODIES: CarriedPaths = ["body[].bodies[]"];

/** The path of a route before its topic or pattern. */
function prefixOf({ path }: Route): string {
  return API + path.slice(0, path.indexOf("*"));
}

/** `POST /api/v1/publish/TOPIC` and `GET /api/v1/subscribe/PATTERN`. */
export function addTopicRoutes(app: Hono<WithCaller>, clock: Clock): void {
  const [publish, subscribe] = [prefixOf(PUBLISH), prefixOf(SUBSCRIBE)];
  app.post(`${publish}*`, taking(...PUBLISH.query), async ({ req, var: { caller } }) => {
    const { wait, timeout } = req.query();
    const topic = restOf(req.url, publish);
    const event = { topic, body: await jsonOf(req.raw, clock, WHOLE_BODY) ?? null };
    return jsonAnswer(
      await caller.client.call({
        service: PUBLISH_SERVICE,
        body: { events: [event], wait: booleanField("wait", wait) },
        timeoutMs: timeout === undefined ? undefined : durationIn("timeout", timeout),
        traceparent: caller.traceparent,
        signal: req.raw.signal,
      }),
    );
  });
  app.get(`${subscribe}*`, taking(...SUBSCRIBE.query), async ({ req, var: { caller } }) => {
    const isHead = req.raw.method === "HEAD";
    const isSse = isHead || acceptsSse(req.raw.headers);
    // A HEAD request must not take a group's events.
    const group = isHead ? undefined : req.query("group");
    const pattern = restOf(req.url, subscribe);
    const abort = new AbortController();
    const stopListening = onAbort(req.raw.signal, () => abort.abort());
    if (req.raw.signal.aborted) abort.abort();
    const call = (request: OutgoingRequest) => caller.client.call({ ...request, carried: BODIES });
    const feed = await openFeed({ call }, { pattern, group }, abort.signal).finally(stopListening);
    return streamedAnswer(clock, isSse, recordsOf(feed, isSse, abort));
  });
}

function recordsOf(feed: Feed, isSse: boolean, abort: AbortController): RecordSource {
  const format = (record: object): string =>
    isSse
      ? sseEvent("topic" in record ? undefined : Object.keys(record)[0], record)
      : `${encodeJson(record)}\n`;
  return {
    first: format({ subscribed: feed.pattern }),
    async next() {
      try {
        return { text: (await feed.next()).map(format).join(""), isLast: false };
      } catch (error) {
        return { text: format({ error: failureOf("The subscription", error) }), isLast: true };
      }
    },
    cancel: () => abort.abort(),
  };
}
