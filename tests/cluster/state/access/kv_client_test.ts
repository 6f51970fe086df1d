import { assertEquals } from "@std/assert";
import { ClusterError, type Json, WATCH_POLL_MS } from "../../../../lib/base/core/mod.ts";
import {
  kvClientOf,
  type StateEngine,
  type WatchBatch,
} from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";

/** An engine that answers each request with the next of what it is given, and shares that. */
function engineOf(...answers: unknown[]) {
  const asked: unknown[] = [];
  const ask = (request: unknown) => {
    asked.push(request);
    const answer = answers.shift() ?? new ClusterError("SHUTTING_DOWN", "no answer is left");
    return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
  };
  const engine = { apply: ask, get: ask, list: ask, watch: ask } as unknown as StateEngine;
  return { kv: kvClientOf(engine), asked };
}

const done = (result: unknown) => ({ ok: true, revision: 7, result });

Deno.test("values are copied into and out of the state", async () => {
  const shared = { list: [1] };
  const spoil = (value: unknown) => void (value as typeof shared).list.push(2);
  const entry = { key: "a", value: shared };
  const event = { type: "put", key: "a", value: shared, revision: 7 };
  const { kv, asked } = engineOf(
    done({ entry }),
    done({ entries: [entry], more: false }),
    { ok: true, events: [event], nextRevision: 8 },
    done({ type: "cas", entry }),
    done({ type: "put", version: 1 }),
  );
  spoil((await kv.get("a"))?.value);
  for (const { value } of (await kv.list("")).entries) spoil(value);
  const { value: news } = await kv.watch("a", { fromRevision: 7 }).next();
  for (const each of news?.events ?? []) if (each.type === "put") spoil(each.value);
  spoil((await kv.compareAndSet("a", { absent: true }, 1)).entry?.value);
  assertEquals(shared, { list: [1] });
  await kv.put("a", shared);
  spoil(shared);
  assertEquals(asked.at(-1), { type: "put", key: "a", value: { list: [1] } });
});

Deno.test("a put names its lease when it has one, and what is not JSON is left for the state to refuse", async () => {
  const put = done({ type: "put", version: 3 });
  const { kv, asked } = engineOf(put, put, put, put);
  assertEquals(await kv.put("a", "text", { lease: 5 }), { revision: 7, version: 3 });
  await kv.put("a", false);
  await kv.put("a", null);
  await kv.put("a", undefined as unknown as Json);
  const command = { type: "put", key: "a" };
  assertEquals(asked, [
    { ...command, value: "text", lease: 5 },
    { ...command, value: false },
    { ...command, value: null },
    { ...command, value: undefined },
  ]);
});

Deno.test("a key that is not there is undefined, and one or all with a prefix are deleted", async () => {
  const deleted = done({ type: "delete", deleted: 2 });
  const { kv, asked } = engineOf(done({ entry: null }), deleted, deleted);
  assertEquals(await kv.get("a", { revision: 3 }), undefined);
  assertEquals([await kv.delete("a"), await kv.delete({ prefix: "b/" })], [2, 2]);
  assertEquals(asked, [
    { op: "get", key: "a", revision: 3 },
    { type: "delete", key: "a" },
    { type: "delete", prefix: "b/" },
  ]);
});

const news = (nextRevision: number, keys: string[], skip?: number) => ({
  ok: true,
  revision: 9,
  events: keys.map((key) => ({ type: "delete", key, revision: 9 })),
  nextRevision,
  ...(skip === undefined ? {} : { skip }),
});

/** What a watch tells before it ends, with the keys alone of each change. */
async function told(watch: AsyncIterable<WatchBatch>): Promise<unknown[]> {
  const all: unknown[] = [];
  try {
    for await (const { events, nextRevision } of watch) {
      all.push([events.map(({ key }) => key), nextRevision]);
    }
  } catch (error) {
    all.push((error as ClusterError).code);
  }
  return all;
}

Deno.test("a watch first fetches the revision, then polls from it, and yields only changes", async () => {
  const { kv, asked } = engineOf(news(8, []), news(9, []), news(10, ["a"]), news(11, ["b"]));
  assertEquals(await told(kv.watch({ prefix: "" })), [[["a"], 10], [["b"], 11], "SHUTTING_DOWN"]);
  const question = { op: "watch", prefix: "" };
  const later = { ...question, skip: 0, waitMs: WATCH_POLL_MS };
  assertEquals(asked, [
    { ...question, waitMs: 0 },
    ...[8, 9, 10, 11].map((fromRevision) => ({ ...later, fromRevision })),
  ]);
});

Deno.test("a revision split across replies is yielded as one batch", async () => {
  const { kv, asked } = engineOf(news(9, ["a"], 1), news(9, ["b"], 2), news(10, ["c"]));
  const all = await told(kv.watch("k", { fromRevision: 9 }));
  assertEquals(all, [[["a", "b", "c"], 10], "SHUTTING_DOWN"]);
  assertEquals(asked.map((each) => (each as { skip: number }).skip), [0, 1, 2, 0]);
});

Deno.test("a watch ends without an error when it is given up, and with one when history is gone", async () => {
  const giveUp = new AbortController();
  const { kv, asked } = engineOf(news(9, ["a"]), new ClusterError("CANCELLED", "given up"));
  const watch = kv.watch("k", { fromRevision: 8, signal: giveUp.signal });
  assertEquals((await watch.next()).value?.nextRevision, 9);
  const next = watch.next();
  giveUp.abort();
  assertEquals([(await next).done, asked.length], [true, 2]);
  assertEquals(await told(kv.watch("k", { signal: AbortSignal.abort() })), []);
  assertEquals(asked.length, 2, "nobody is asked for who has given up already");
  const error = { code: "COMPACTED", message: "gone", retryable: false, details: { revision: 5 } };
  const late = engineOf({ ok: false, revision: 9, error });
  const { code, details } = await failureOf(late.kv.watch("k", { fromRevision: 1 }).next());
  assertEquals([code, details], ["COMPACTED", { revision: 5 }]);
});
