import { assertEquals } from "@std/assert";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { UnindexedIds } from "../../../../lib/messaging/queues/embedded/unindexed_ids.ts";
import { Table } from "./table.ts";

Deno.test("concurrent lookups share one scan, and so do not stall the master", async () => {
  const table = new Table();
  for (let n = 0; n < 3; n++) table.put(...Array(1_000).fill({}));
  table.put({ payload: '{"body":0,"dedupId":"last"}' });
  const ids = new UnindexedIds(table.catalog, systemPorts().clock);
  const { signal } = new AbortController();
  const lookups = Array.from({ length: 10 }, () => ids.update(table.queue, signal));
  assertEquals(ids.find(table.queue, "last").length, 0);
  await lookups.at(-1);
  assertEquals(ids.find(table.queue, "last").length, 1);
});
