import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, connect, join, type Node } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { LocalCluster } from "../support/local_cluster.ts";

/** What something fails with, be it at once or later. */
async function faultOf(ask: () => unknown): Promise<string> {
  const error = await assertRejects(async () => await ask(), Error);
  return `${error.name}: ${error.message}`;
}

/** A program in JavaScript has no types that would keep it from that. */
// deno-lint-ignore no-explicit-any
const wrong = (value: unknown): any => value;

const CONTROLLER = { signal: wrong(new AbortController()) };
const NO_SIGNAL = "TypeError: Invalid signal: expected an AbortSignal";
const NO_JSON =
  'ClusterError: The body for "echo" is not JSON: Do not know how to serialize a BigInt';

Deno.test("members and clients report an invalid call alike, and no error goes unhandled", async (t) => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  await using client = await connect({ clusterip: [a.address] });
  for (const [who, node] of Object.entries({ a, client })) {
    const mistakes: [string, () => unknown, string][] = [
      [
        "no service",
        () => node.call(wrong(undefined)),
        "TypeError: Invalid service: expected a name",
      ],
      ["a controller", () => node.call("echo", 1, CONTROLLER), NO_SIGNAL],
      ["a controller of a read", () => node.kv.get("k", CONTROLLER), NO_SIGNAL],
      ["a controller of a write", () => node.kv.put("k", 1, CONTROLLER), NO_SIGNAL],
      ["a controller of a watch", () => node.kv.watch("k", CONTROLLER).next(), NO_SIGNAL],
      ["a controller of a lock", () => node.lock("k", CONTROLLER), NO_SIGNAL],
      [
        "no time",
        () => node.call("echo", 1, { timeoutMs: NaN }),
        "RangeError: Invalid timeoutMs NaN",
      ],
      ["no JSON", () => node.call("echo", wrong(1n)), NO_JSON],
      ["no JSON, elsewhere", () => node.call("echo", wrong([1n]), { node: b.name }), NO_JSON],
    ];
    for (const [what, ask, fault] of mistakes) {
      await t.step(`${who}: ${what}`, async () => {
        assertEquals((await faultOf(ask)).slice(0, fault.length), fault);
      });
    }
    // A variable that is not set must not have another member serve it.
    await assertRejects(() => node.call("info", null, { node: "" }), ClusterError, undefined, who);
  }
});

Deno.test("a callback that is not a function is refused at once", async () => {
  await using cluster = new LocalCluster();
  const [node] = await cluster.start("a") as [Node];
  const alone = { port: 0, clusterip: [], makeMasterOnError: true };
  const mistakes: [name: string, () => unknown][] = [
    ["onEvent", () => join({ ...alone, onEvent: wrong(5) })],
    ["onTokens", () => join({ ...alone, onTokens: wrong(5) })],
    ["listener", () => node.on(wrong(5))],
    ["handler", () => node.handle("five", wrong(5))],
    ["leaves", () => node.leave("done", { leaves: wrong(5) })],
  ];
  for (const [name, ask] of mistakes) {
    const fault = `TypeError: Invalid ${name}: expected a function, not number`;
    assertEquals(await faultOf(ask), fault);
  }
  // Nothing of it has begun.
  assertEquals(await node.call("echo", 1), 1);
});

Deno.test("an invalid list of addresses is refused with advice", async () => {
  const unset = [wrong(undefined)];
  const one = wrong("127.0.0.1:8001");
  for (const start of [join, connect]) {
    const shape = start === join ? "an array of strings" : "a string or an array";
    const port = start === join ? { port: 0 } : {};
    assertEquals(
      [
        await faultOf(() => start({ ...port, clusterip: unset })),
        await faultOf(() => start({ ...port, clusterip: start === join ? one : wrong(8001) })),
      ],
      [
        "TypeError: Invalid address undefined: expected HOST:PORT",
        `TypeError: Invalid clusterip: expected ${shape}, like ["127.0.0.1:8001"]`,
      ],
    );
  }
});

Deno.test("a client that watches while no member is there is closed without an error", async () => {
  await using cluster = new LocalCluster();
  const [a] = await cluster.start("a") as [Node];
  const client = await connect({ clusterip: [a.address] });
  const events: string[] = [];
  const watching = (async () => {
    for await (const { event } of client.watch()) events.push(event);
  })();
  await eventually("it watches", () => events.includes("members"));
  await a.leave();
  await eventually("it looks for another", () => client.member === undefined);
  await client.close();
  await watching;
});

Deno.test("requests in flight during a graceful leave cause no unhandled error", async () => {
  await using cluster = new LocalCluster();
  const [a] = await cluster.start("a") as [Node];
  const node = await cluster.join(a, { name: "b" });
  const client = await connect({ clusterip: [a.address] });
  const held = await a.lock("held");
  for (
    const [leaver, end] of [[node, () => node.leave()], [client, () => client.close()]] as const
  ) {
    const watching = Array.fromAsync(leaver.kv.watch("never"));
    const locking = faultOf(() => leaver.lock("held"));
    await leaver.kv.get("a");
    await end();
    const why = leaver === node ? "This node is leaving the cluster" : "The client is closed";
    assertEquals([await watching, await locking], [[], `ClusterError: ${why}`]);
  }
  assertEquals(
    await faultOf(() => client.kv.watch("k").next()),
    "ClusterError: The client is closed",
  );
  // These are promises also then: whoever only waits for them with `catch` must not be surprised.
  const late = [
    ...[node.lock("l"), node.lease(), node.kv.get("k"), node.transfer()],
    ...[node.call("echo"), node.removeMember("a")],
  ];
  assertEquals(
    (await Promise.allSettled(late)).map(({ status }) => status),
    late.map(() => "rejected"),
  );
  await held.release();
});
