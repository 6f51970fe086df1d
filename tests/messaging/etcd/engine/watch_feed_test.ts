import { assertEquals } from "@std/assert";
import type { EtcdEvent, EtcdWatchResponse } from "../../../../lib/base/etcd_protocol/mod.ts";
import { KeyNames } from "../../../../lib/messaging/etcd/engine/key_names.ts";
import { WatchFeed } from "../../../../lib/messaging/etcd/engine/watch_feed.ts";

const names = new KeyNames("");
const header = { clusterId: "1", memberId: "1", revision: 0 };

/** A message of a watch: puts as `key@revision`, with further fields as they are given. */
function message(puts: string[], more: Partial<EtcdWatchResponse> = {}): EtcdWatchResponse {
  const events = puts.map((text): EtcdEvent => {
    const [name = "", revision] = text.split("@");
    const [key, modRevision] = [names.key(name), Number(revision)];
    const value = new TextEncoder().encode("1");
    const kv = { key, modRevision, createRevision: modRevision, version: 1, value, lease: 0 };
    return { type: "PUT", kv };
  });
  return {
    ...{ header, watchId: 1, created: false, canceled: false, cancelReason: "" },
    ...{ compactRevision: 0, fragment: false, events },
    ...more,
  };
}

function take(feed: WatchFeed): [events: string[], nextRevision: number, skip: number] {
  const { events, nextRevision, skip } = feed.take();
  return [events.map(({ key, revision }) => `${key}@${revision}`), nextRevision, skip];
}

Deno.test("a fragmented revision is delivered once it is complete", () => {
  const feed = new WatchFeed(names, { prefix: "" }, 5);
  feed.hear(message(["a@5", "b@6"], { fragment: true }));
  assertEquals([feed.isReady, feed.nextRevision], [false, 5]);
  feed.hear(message(["c@6"]));
  assertEquals(take(feed), [["a@5", "b@6", "c@6"], 7, 0]);
});

Deno.test("a large value is delivered parsed, like all values from etcd", () => {
  const feed = new WatchFeed(names, { prefix: "" }, 5);
  const value = { id: "a", name: "x".repeat(2_000) };
  const response = message(["a@5"]);
  Object.assign(response.events[0]!.kv, { value: new TextEncoder().encode(JSON.stringify(value)) });
  feed.hear(response);
  assertEquals(feed.take().events.map((event) => event.type === "put" && event.value), [value]);
});

Deno.test("a watch resumes on a new stream after its last complete revision", () => {
  const feed = new WatchFeed(names, { prefix: "" }, 5);
  feed.hear(message(["a@5"]));
  feed.hear(message(["b@6"], { fragment: true }));
  feed.restart();
  assertEquals(feed.nextRevision, 6);
  feed.hear(message(["a@5", "b@6", "c@6", "d@8"]));
  assertEquals(take(feed), [["a@5", "b@6", "c@6", "d@8"], 9, 0]);
  assertEquals(take(feed), [[], 9, 0]);
});

Deno.test("each event is delivered once, whenever the reader takes it", () => {
  const feed = new WatchFeed(names, { prefix: "" }, 5);
  feed.hear(message(["a@5"]));
  feed.hear(message(["b@6", "c@8"]));
  assertEquals(take(feed), [["a@5", "b@6", "c@8"], 9, 0]);
  feed.hear(message(["d@9"]));
  assertEquals([take(feed), feed.isReady], [[["d@9"], 10, 0], false]);
});

Deno.test("a partly delivered revision resumes with its remaining events", () => {
  const feed = new WatchFeed(names, { prefix: "" }, 5, 2);
  feed.hear(message(["a@5", "b@5", "c@5", "d@6"]));
  assertEquals(take(feed), [["c@5", "d@6"], 7, 0]);
  // The rest of a revision may be still to come.
  assertEquals(take(new WatchFeed(names, { prefix: "" }, 5, 2)), [[], 5, 2]);
});

Deno.test("only progress notifications advance an idle watch", () => {
  const feed = new WatchFeed(names, { prefix: "" }, 5);
  feed.hear(message([], { created: true, header: { ...header, revision: 90 } }));
  assertEquals(feed.nextRevision, 5);
  feed.hear(message([], { header: { ...header, revision: 4 } }));
  assertEquals(feed.nextRevision, 5);
  feed.hear(message([], { header: { ...header, revision: 5 } }));
  assertEquals(feed.nextRevision, 6);
  feed.hear(message([], { header: { ...header, revision: 90 } }));
  assertEquals(take(feed), [[], 91, 0]);
  feed.hear(message([], { canceled: true, compactRevision: 120 }));
  assertEquals([feed.isReady, feed.compacted], [true, 120]);
});

Deno.test("a revision may have more events than a call may have arguments", () => {
  const feed = new WatchFeed(names, { prefix: "" }, 5);
  const one = message(["a@5"]);
  feed.hear({ ...one, events: Array(140_000).fill(one.events[0]) });
  assertEquals([feed.nextRevision, feed.take().events[0]?.key], [6, "a"]);
});
