import { assertRejects } from "@std/assert";
import { eventually } from "../../support/eventually.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

function tagsOf(count: number): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, index) => [`t${index}`, "x"]));
}

Deno.test("nodes with 64 tags start, join and exchange events", async () => {
  await using cluster = new LocalCluster();
  const first = await cluster.found({ tags: tagsOf(64) });
  const second = await cluster.join(first, { tags: tagsOf(64) });
  const received: unknown[] = [];
  await second.subscribe("news", (body) => received.push(body));
  await first.publishAndWait("news", 1);
  await eventually("the event", () => received.length === 1, [first, second]);
  await assertRejects(() => cluster.found({ tags: tagsOf(65) }), TypeError, "at most 64");
});
