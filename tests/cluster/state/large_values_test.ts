import { assertEquals } from "@std/assert";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import type { KvClient } from "../../../lib/cluster/state/mod.ts";
import { connect } from "../../../lib/mod.ts";
import { DurableNode } from "../../support/durable_node.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { untilPasses } from "../../support/polling.ts";

const large = (id: number) => ({
  id,
  items: Array.from({ length: 200 }, (_, at) => ({ at, name: '抹茶 12"' })),
});

/** Every method returns the value parsed, and nothing that its caller changes reaches the state. */
async function checkApi(kv: KvClient, key: string): Promise<void> {
  const given = large(1);
  const putting = kv.put(key, given);
  given.items.pop();
  const { revision } = await putting;
  (await kv.get<typeof given>(key))?.value.items.pop();
  assertEquals((await kv.get(key))?.value, large(1));
  assertEquals((await kv.list(key)).entries[0]?.value, large(1));

  const failed = await kv.compareAndSet(key, { value: large(2) }, large(3));
  assertEquals([failed.succeeded, failed.entry?.value], [false, large(1)]);
  const next = large(2);
  const setting = kv.compareAndSet(key, { value: { items: large(1).items, id: 1 } }, next);
  next.items.pop();
  assertEquals((await setting).entry?.value, large(2));
  const { results: [, read] } = await kv.transaction({
    if: [{ key, target: "value", operator: "=", operand: large(2) }],
    then: [{ type: "put", key, value: large(3) }, { type: "get", key }],
  });
  assertEquals(read?.type === "get" && read.entry?.value, large(3));

  const { value: batch } = await kv.watch(key, { fromRevision: revision }).next();
  const values = batch?.events.map((event) => event.type === "put" && event.value);
  assertEquals(values, [1, 2, 3].map(large));

  const deep = JSON.parse(`${"[".repeat(30)}${JSON.stringify(large(1))}${"]".repeat(30)}`);
  assertEquals((await failureOf(kv.put(key, deep))).code, "BAD_REQUEST");
  assertEquals((await failureOf(kv.put(key, { ...large(1), id: NaN }))).code, "BAD_REQUEST");
  assertEquals((await failureOf(kv.put(key, "é".repeat(262_144)))).code, "TOO_LARGE");
}

Deno.test("programs get large values parsed and unshared, on any member and as its client", async () => {
  await using cluster = new LocalCluster();
  for (const node of await cluster.start("first", "second")) {
    await checkApi(node.kv, `own/${node.name}`);
    await using client = await connect({ clusterip: [node.address] });
    await checkApi(client.kv, `client/${node.name}`);
  }
});

for (const [source, snapshotEntries] of [["log", undefined], ["snapshot", 4]] as const) {
  Deno.test(`large values read back and compare the same from the ${source}, also on a new member`, async () => {
    await using stack = new AsyncDisposableStack();
    const first = stack.adopt(new DurableNode(snapshotEntries), (each) => each.end());
    const { kv } = await first.start({ makeMasterOnError: true });
    for (let id = 0; id < 12; id++) await kv.put(`k/${id}`, large(id));
    await first.die();
    const restarted = await first.start({ makeMasterOnError: true });
    const second = stack.adopt(new DurableNode(), (each) => each.end());
    const joined = await second.start({ join: [parseAddress(restarted.address)] });

    const { succeeded } = await joined.kv.compareAndSet("k/0", { value: large(0) }, large(12));
    assertEquals(succeeded, true);
    const stateOf = (node: typeof joined) =>
      (node.statusView()["consensus"] as { state: { keys: number } }).state;
    await untilPasses(() => assertEquals(stateOf(joined), stateOf(restarted)));
    assertEquals(stateOf(joined).keys, 12);
    for (const { kv } of [restarted, joined]) {
      assertEquals((await kv.get("k/0", { stale: true }))?.value, large(12));
      assertEquals((await kv.get("k/1", { stale: true }))?.value, large(1));
    }
  });
}
