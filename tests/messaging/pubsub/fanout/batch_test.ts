import { assert, assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import {
  Batch,
  countOf,
  EVENT_BYTES,
  EVENT_DEPTH,
  EventEncoder,
  expand,
  type Loss,
  traced,
} from "../../../../lib/messaging/pubsub/fanout/mod.ts";

Deno.test("consecutive events with one topic and trace share a run, and decode as they were", () => {
  const encoder = new EventEncoder();
  const batch = Batch.of([
    encoder.encode("a", 1),
    encoder.encode("a", undefined),
    ...traced([encoder.encode("a", "ü"), encoder.encode("a", [])], "t"),
    encoder.encode("b", 5),
  ]);
  const runs = [
    { topic: "a", bodies: [1, null] },
    { topic: "a", traceparent: "t", bodies: ["ü", []] },
    { topic: "b", bodies: [5] },
  ];
  const text = JSON.stringify(runs);
  for (const each of [batch, new Batch(runs, countOf(runs), text.length)]) {
    assertEquals(each.decode(), [
      { topic: "a", body: 1 },
      { topic: "a", body: null },
      { topic: "a", body: "ü", traceparent: "t" },
      { topic: "a", body: [], traceparent: "t" },
      { topic: "b", body: 5 },
    ]);
    assertEquals([each.text, each.count, each.bytes], [text, 5, text.length + 1]);
  }
  assertEquals(expand<Loss>([{ lost: 2 }, runs[2]!]), [{ lost: 2 }, { topic: "b", body: 5 }]);
});

Deno.test("an event's size covers what it adds to a batch", () => {
  const encoder = new EventEncoder();
  for (const topic of ["a", "größe.日本"]) {
    const event = encoder.encode(topic, "日本");
    for (const each of [event, ...traced([event], "00-trace-span-01")]) {
      assert(each.bytes >= Batch.of([each]).bytes, topic);
    }
  }
});

Deno.test("an invalid event is refused, also after a valid one", () => {
  const encoder = new EventEncoder();
  const codeOf = (topic: unknown, body: unknown) =>
    assertThrows(() => encoder.encode(topic, body), ClusterError).code;
  const tooDeep = JSON.parse("[".repeat(EVENT_DEPTH + 1) + "]".repeat(EVENT_DEPTH + 1));
  assertEquals(codeOf(undefined, 1), "BAD_REQUEST");
  encoder.encode("a", "x".repeat(EVENT_BYTES - 2));
  assertEquals(codeOf("a", "x".repeat(EVENT_BYTES - 1)), "TOO_LARGE");
  for (const topic of ["a.*", "a.*"]) assertEquals(codeOf(topic, 1), "BAD_REQUEST");
  for (const body of [new Uint8Array(1), 1n, tooDeep]) {
    assertEquals(codeOf("a", body), "BAD_REQUEST");
  }
});
