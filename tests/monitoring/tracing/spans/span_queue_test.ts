import { assertEquals } from "@std/assert";
import {
  BATCH_MS,
  type BatchFate,
  otlpJson,
  type Span,
  SpanQueue,
  SPANS_PER_BATCH,
  SPANS_WAITING,
} from "../../../../lib/monitoring/tracing/spans/mod.ts";

function span(number: number): Span {
  return {
    traceId: "1".repeat(32),
    spanId: "2".repeat(16),
    parentId: undefined,
    name: `call ${number}`,
    kind: 3,
    startedAt: 1_700_000_000_000.25,
    tookMs: 1.5,
    attributes: { "muster.attempt": 1, "muster.node": "ada" },
    error: undefined,
  };
}

/** A queue with so many spans that came at 0. */
function queueOf(count: number): SpanQueue {
  const queue = new SpanQueue();
  for (let number = 0; number < count; number++) {
    queue.handle(0, { type: "span", span: span(number) });
  }
  return queue;
}

/** The numbers of the first and the last span that are sent; none: nothing is. */
function sent(effects: ReturnType<SpanQueue["handle"]>): string[] {
  return effects.flatMap((effect) =>
    effect.type === "send" ? [effect.spans.at(0)!.name, effect.spans.at(-1)!.name] : [effect.type]
  );
}

function answered(queue: SpanQueue, now: number, fate: BatchFate): string[] {
  return sent(queue.handle(now, { type: "answered", fate }));
}

Deno.test("what ends within a second goes in one message, and the next a second later", () => {
  const queue = queueOf(2);
  assertEquals(queue.nextDeadline(), BATCH_MS);
  assertEquals(sent(queue.handle(BATCH_MS - 1, { type: "tick" })), []);
  assertEquals(sent(queue.handle(BATCH_MS, { type: "tick" })), ["call 0", "call 1"]);
  queue.handle(BATCH_MS + 1, { type: "span", span: span(2) });
  assertEquals(queue.nextDeadline(), undefined, "one message at a time");
  assertEquals(sent(queue.handle(5 * BATCH_MS, { type: "tick" })), []);
  assertEquals(answered(queue, BATCH_MS + 2, "taken"), []);
  assertEquals([queue.nextDeadline(), queue.sent, queue.waiting], [2 * BATCH_MS, 2, 1]);
});

Deno.test("a message is sent a while after its first span, however many follow", () => {
  const queue = new SpanQueue();
  assertEquals(queue.handle(0, { type: "tick" }), []);
  for (const now of [10, 20, 30]) queue.handle(now, { type: "span", span: span(now) });
  assertEquals(queue.nextDeadline(), 10 + BATCH_MS);
  const single = queueOf(1);
  single.handle(BATCH_MS, { type: "tick" });
  assertEquals(single.nextDeadline(), undefined);
  assertEquals(sent(single.handle(5 * BATCH_MS, { type: "tick" })), []);
});

Deno.test("a message has a bounded number of spans, and the newest are dropped when too many wait", () => {
  const queue = queueOf(SPANS_WAITING + 3);
  assertEquals([queue.waiting, queue.dropped], [SPANS_WAITING, 3]);
  const last = `call ${SPANS_PER_BATCH - 1}`;
  assertEquals(sent(queue.handle(BATCH_MS, { type: "tick" })), ["call 0", last]);
  queue.handle(BATCH_MS, { type: "span", span: span(-1) });
  assertEquals(queue.dropped, 4, "those under way may have to be sent again");
});

Deno.test("what a silent collector has not taken is sent again, and what it refuses is not", () => {
  const queue = queueOf(1);
  queue.handle(BATCH_MS, { type: "tick" });
  answered(queue, 3 * BATCH_MS, "unanswered");
  assertEquals(sent(queue.handle(3 * BATCH_MS, { type: "tick" })), ["call 0", "call 0"]);
  answered(queue, 3 * BATCH_MS, "refused");
  assertEquals([queue.waiting, queue.sent, queue.dropped], [0, 0, 1]);
  assertEquals(queue.nextDeadline(), undefined);
});

Deno.test("at the end all is sent without a pause, until something is not taken", () => {
  assertEquals(sent(new SpanQueue().handle(0, { type: "end" })), ["ended"]);
  const queue = queueOf(2 * SPANS_PER_BATCH + 1);
  assertEquals(sent(queue.handle(1, { type: "end" })).length, 2);
  assertEquals(answered(queue, 2, "taken")[0], `call ${SPANS_PER_BATCH}`);
  assertEquals(answered(queue, 3, "unanswered"), ["ended"]);
  const busy = queueOf(1);
  busy.handle(BATCH_MS, { type: "tick" });
  assertEquals(sent(busy.handle(BATCH_MS, { type: "end" })), []);
  assertEquals(answered(busy, BATCH_MS, "taken"), ["ended"]);
});

Deno.test("a collector reads times in nanoseconds, numbers as text, and errors by their code", () => {
  const [ok, failed] = [span(1), { ...span(2), parentId: "3".repeat(16), error: "TIMEOUT" }];
  const text = otlpJson({ "service.name": "muster" }, "1.2.3", [ok, failed]);
  const { resourceSpans: [{ resource, scopeSpans: [{ scope, spans }] }] } = JSON.parse(text);
  assertEquals(resource.attributes, [
    { key: "service.name", value: { stringValue: "muster" } },
  ]);
  assertEquals(scope, { name: "muster", version: "1.2.3" });
  assertEquals(spans[0], {
    traceId: "1".repeat(32),
    spanId: "2".repeat(16),
    name: "call 1",
    kind: 3,
    startTimeUnixNano: "1700000000000250000",
    endTimeUnixNano: "1700000000001750000",
    attributes: [
      { key: "muster.attempt", value: { intValue: "1" } },
      { key: "muster.node", value: { stringValue: "ada" } },
    ],
    status: {},
  });
  assertEquals(spans[1].parentSpanId, "3".repeat(16));
  assertEquals(spans[1].status, { code: 2, message: "TIMEOUT" });
  assertEquals(spans[1].attributes.at(-1), {
    key: "error.type",
    value: { stringValue: "TIMEOUT" },
  });
});
