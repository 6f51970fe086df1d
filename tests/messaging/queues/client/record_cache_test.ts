import { assertEquals } from "@std/assert";
import { RecordCache } from "../../../../lib/messaging/queues/client/record_cache.ts";
import type { RecordContent, StepRecord } from "../../../../lib/messaging/queues/protocol/mod.ts";

Deno.test("a consumer reads again only the records that can have changed", async () => {
  const cache = new RecordCache();
  const stored: StepRecord[] = [];
  const store = (index: number, content: RecordContent, at = 0) =>
    stored[index] = { ...content, index, at };
  /** Checks what the cache returns, and counts the records that it fetched in pages of 10. */
  const fetched = async () => {
    let count = 0;
    const records = await cache.read("job", (from) => {
      const page = structuredClone(stored.slice(from, from + 10).filter(Boolean));
      count += page.length;
      return Promise.resolve({ records: page, next: from + 10 < stored.length ? from + 10 : null });
    });
    assertEquals(records, stored.filter(Boolean));
    for (const record of records) if ("value" in record) (record.value as number[]).push(1);
    return count;
  };
  for (let index = 0; index < 50; index++) {
    store(index, { type: "step", name: `${index}`, ...index % 2 === 0 && { value: [] } });
  }
  assertEquals([await fetched(), await fetched()], [50, 1]);

  store(50, { type: "wait", name: "go", signal: "go" });
  store(52, { type: "step", name: "bad", error: { message: "No" } });
  assertEquals(await fetched(), 3);
  store(51, { type: "elapsed" });
  assertEquals(await fetched(), 3, "an outcome has arrived");
  stored[52]!.cleared = true;
  assertEquals(await fetched(), 2, "a retry has cleared the error");

  for (let index = 5; index < 53; index++) store(index, { type: "step", name: `${index}` }, 1);
  assertEquals(await fetched(), 1 + 53, "a rerun has replaced records");
  stored.length = 3;
  assertEquals(await fetched(), 3, "a rerun has deleted records");
});
