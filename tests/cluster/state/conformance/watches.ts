import { assert, assertEquals } from "@std/assert";
import type { Json } from "../../../../lib/base/core/mod.ts";
import { kvClientOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { type Checks, put } from "../engines_under_test.ts";

/** What every engine promises of watches. */
export const WATCH_CHECKS: Checks = {
  async "a watch tells every change once and in order, from a revision on"(engines, prefix) {
    const kv = kvClientOf(engines.first);
    const { revision } = await kv.put(`${prefix}a`, 0);
    await kv.put(`${prefix}a`, 1);
    await kv.delete(`${prefix}a`);
    const watch = kvClientOf(engines.second).watch(`${prefix}a`, { fromRevision: revision });
    const seen: Json[] = [];
    for await (const { events } of watch) {
      for (const event of events) seen.push(event.type === "put" ? event.value : "deleted");
      if (seen.length === 3) await kv.put(`${prefix}a`, 2);
      if (seen.length >= 4) break;
    }
    assertEquals(seen, [0, 1, "deleted", 2]);
  },

  async "a watch without a revision begins with the next change"({ first, second }, prefix) {
    const kv = kvClientOf(first);
    await kv.put(`${prefix}a`, "before");
    const now = await second.watch({ op: "watch", prefix, waitMs: 0 });
    assert(now.ok);
    assertEquals(now.events, []);
    await kv.put(`${prefix}a`, "after");
    const news = await second.watch({ op: "watch", prefix, fromRevision: now.nextRevision });
    assert(news.ok);
    assertEquals(news.events.map((event) => event.type === "put" && event.value), ["after"]);
  },

  async "a large revision comes in parts, and whoever follows keys has it whole"(engines, prefix) {
    const value = "x".repeat(200_000);
    const then = ["a", "b", "c"].map((name) => put(prefix + name, value));
    const done = await engines.first.apply({ type: "transaction", then });
    const { revision } = done;
    const part = await engines.second.watch({ op: "watch", prefix, fromRevision: revision });
    assert(part.ok);
    assertEquals([part.events.length, part.nextRevision, part.skip], [2, revision, 2]);
    const watch = kvClientOf(engines.second).watch({ prefix }, { fromRevision: revision });
    const { value: batch } = await watch.next();
    assertEquals(batch?.events.map(({ key }) => key), ["a", "b", "c"].map((name) => prefix + name));
    await watch.return();
  },

  async "a question for changes waits for the first, or as long as it says"(engines, prefix) {
    const { first, second } = engines;
    const { revision } = await kvClientOf(first).put(`${prefix}a`, 0);
    const question = { op: "watch", prefix, fromRevision: revision + 1 } as const;
    const silent = await first.watch({ ...question, waitMs: 10 });
    assert(silent.ok);
    assertEquals(silent.events, []);
    const waiting = second.watch({ ...question, waitMs: 20_000 });
    await kvClientOf(first).put(`${prefix}a`, 1);
    const news = await waiting;
    assert(news.ok);
    assertEquals(news.events.length, 1);
  },

  async "who gives a question up has no answer any more"({ first }, prefix) {
    const ending = new AbortController();
    const waiting = failureOf(
      first.watch({ op: "watch", prefix, waitMs: 20_000 }, { signal: ending.signal }),
    );
    ending.abort();
    assertEquals((await waiting).code, "CANCELLED");
  },
};
