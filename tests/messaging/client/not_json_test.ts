import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Buffer } from "node:buffer";
import { runInNewContext } from "node:vm";
import { connect, type Json } from "../../../lib/mod.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

class Point {
  x = 1;
  y = undefined;
  move = () => {};
}

class Money {
  #cents = 1;
  get cents() {
    return this.#cents;
  }
}

class Secret {
  #value = 1;
  reveal() {
    return this.#value;
  }
}

class Filter {
  validate() {}
}

Deno.test("a body that JSON would empty or change is refused by its sender, with its path", async (t) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  await using client = await connect({ clusterip: [node.address] });
  const bad = { files: [1, { "the data": new ArrayBuffer(1) }] } as unknown as Json;
  const queue = node.queue("q");
  await queue.create();
  node.handle("chunk", async function* () {
    yield bad;
  });
  node.handle("forward", (_, context) => context.forward("echo", bad));
  await using _offer = await client.offer({
    offered: (_, context) => context.forward("echo", bad),
  });

  for (const [where, api] of [["node", node], ["client", client]] as const) {
    await t.step(`everywhere on a ${where}`, async () => {
      const attempts = [
        () => api.call("echo", bad),
        ...["chunk", "forward", "offered"].map((service) => () => api.call(service)),
        () => api.queue("q").put(bad),
        () => api.queue("q").putMany([{ body: bad }]),
        () => api.schedule("s").set({ queue: "q", everyMs: 60_000, body: bad }),
        () => api.kv.put("k", bad),
        () => api.publishAndWait("t", bad),
        () => api.transact((tx) => tx.put("k", bad)),
        () => api.transact((tx) => tx.queue("q").put(bad)),
      ];
      for (const attempt of attempts) {
        const { code, message } = await failureOf(attempt());
        assertEquals(code, "BAD_REQUEST", String(attempt));
        assertStringIncludes(message, "an ArrayBuffer at ");
        assertStringIncludes(message, 'files[1]["the data"]');
      }
    });
  }

  await t.step("each kind of value", async () => {
    const refused = {
      Uint8Array: new Uint8Array(1),
      DataView: new DataView(new ArrayBuffer(1)),
      Map: Object.assign(new Map(), { field: 1 }),
      Set: { toJSON: () => new Set() },
      "Map Iterator": new Map().keys(),
      Promise: Promise.resolve(),
      RegExp: /a/,
      Error: new Error("lost"),
      Blob: new Blob([]),
      Headers: new Headers(),
      ReadableStream: new ReadableStream(),
      Money: new Money(),
      Euros: new class Euros extends Money {}(),
      Secret: new Secret(),
      "invalid Date": new Date(NaN),
      "-Infinity": -Infinity,
      symbol: Symbol(),
      function: () => {},
    };
    for (const [name, value] of Object.entries(refused)) {
      const { message } = await failureOf(node.call("echo", { list: [value] }));
      assert(message.includes(`${name} at list[0]`), message);
    }
    const kept = [
      [new Date(0), new URL("http://a/"), new Point(), { toJSON: () => 1, hidden: new Map() }],
      [undefined, {}, Object.create(null), runInNewContext("({})"), new class {}(), Object("a")],
      [Buffer.from("a"), Object.assign(new Error(), { code: 1 }), new Filter()],
    ];
    assertEquals(await node.call("echo", kept), JSON.parse(JSON.stringify(kept)));
  });
});
