import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import type { ServedCall } from "../../../lib/base/rpc/mod.ts";
import type { StateEngine } from "../../../lib/cluster/state/access/mod.ts";
import { WATCHES_PER_TOKEN } from "../../../lib/cluster/state/limits.ts";
import { servedBy } from "../../../lib/cluster/state/mod.ts";

Deno.test("watches are limited per token, across all its connections", async () => {
  const news = Promise.withResolvers<unknown>();
  const answer = { ok: true as const, revision: 1, events: [], nextRevision: 2 };
  const engine = { clock: { now: () => 0 }, watch: () => news.promise } as unknown as StateEngine;
  const serve = servedBy(engine);
  const watch = async (principal: string | undefined) =>
    await serve({ op: "watch", prefix: "" }, { deadline: 1, principal } as ServedCall);
  const all = Array.from({ length: WATCHES_PER_TOKEN }, () => watch("client:c1"));
  assertEquals((await assertRejects(() => watch("client:c1"), ClusterError)).code, "OVERLOADED");
  all.push(watch("client:c2"), watch(undefined));
  news.resolve(answer);
  await Promise.all(all);
  assertEquals(await watch("client:c1"), answer);
});
