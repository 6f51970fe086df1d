import { assertEquals, assertRejects } from "@std/assert";
import { GIVE_UP_MS } from "../../lib/cluster/bootstrap/mod.ts";
import { MemoryStore } from "../../lib/cluster/consensus/mod.ts";
import type { Clock } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { type Node, startNode, startSecuredNode } from "../../lib/node/mod.ts";
import { freePort } from "../support/free_ports.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";

const ALONE = { port: 0, join: [], makeMasterOnError: true };

Deno.test("a node that joins just as it is cancelled stays a member", async () => {
  const ports = systemPorts();
  const waiting = new Set<() => void>();
  const clock: Clock = {
    now: () => ports.clock.now(),
    wallTime: () => ports.clock.wallTime(),
    setTimer: (ms, callback) => {
      if (ms !== GIVE_UP_MS) return ports.clock.setTimer(ms, callback);
      waiting.add(callback);
      return { cancel: () => void waiting.delete(callback) };
    },
  };
  const ready = Promise.withResolvers<void>();
  const more = [{ name: "slow", start: () => ready.promise }];
  for (const isInTime of [true, false]) {
    const giving = new AbortController();
    const starting = startNode({ ...ports, clock }, ALONE, undefined, giving.signal, { more });
    if (isInTime) giving.abort("enough");
    assertEquals(waiting.size, isInTime ? 1 : 0);
    ready.resolve();
    await using node = await starting;
    giving.abort("too late");
    assertEquals(waiting.size, 0);
    assertEquals(node.statusView()["phase"], "member");
  }
});

Deno.test("a node that is cancelled while a part starts starts no further part", async () => {
  const [giving, ready] = [new AbortController(), Promise.withResolvers<void>()];
  const began = Promise.withResolvers<void>();
  let started = 0;
  const slow = { name: "slow", start: () => (began.resolve(), ready.promise) };
  const more = [slow, { name: "next", start: () => void started++ }];
  const starting = startNode(systemPorts(), ALONE, undefined, giving.signal, { more });
  await began.promise;
  giving.abort("enough");
  assertEquals((await failureOf(starting)).code, "SHUTTING_DOWN");
  ready.resolve();
  await ready.promise.then(() => {});
  assertEquals(started, 0);
});

Deno.test("a node waits for a port that another program is just giving back", async () => {
  const taken = Deno.listen({ hostname: "127.0.0.1", port: freePort() });
  const { port } = taken.addr as Deno.NetAddr;
  const ports = systemPorts();
  const listen = ports.network.listen.bind(ports.network);
  let tries = 0;
  ports.network.listen = (...at) => {
    if (++tries === 3) taken.close();
    return listen(...at);
  };
  await using node = await startNode(ports, { ...ALONE, port });
  assertEquals([node.address, tries], [`127.0.0.1:${port}`, 3]);
});

Deno.test("a node that cannot start closes its disk", async () => {
  let closed = 0;
  const store = new MemoryStore();
  store.close = () => void closed++;
  const ports = { ...systemPorts(), store };
  await assertRejects(() => startNode(ports, { port: -1 }), TypeError);
  assertEquals(closed, 1);
  using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = taken.addr as Deno.NetAddr;
  // Its token, which is good for one node, is not used up for that.
  const secured = { secured: {} as never, token: {} as never };
  // It is going to be secured: also beyond this machine the port is all that is wrong.
  for (const [at, host] of ["127.0.0.1", "0.0.0.0"].entries()) {
    const starting = startSecuredNode(secured as never, ports, { ...ALONE, host, port });
    assertEquals([(await failureOf(starting)).code, closed], ["ADDRESS_TAKEN", 2 + at]);
  }
});

Deno.test("a node answers for itself, for the master and for others", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  const { from, to } = await a.roundTrip(undefined, "b");
  assertEquals([from, to], ["a", "b"]);
  assertEquals((await a.roundTrip("b", "a"))["from"], "b");
  const [ofBob, ofMaster] = [await a.historyOf("b"), await a.historyOf("master")];
  assertEquals([(ofBob["member"] as { name: string }).name, "recordedBy" in ofBob], ["b", false]);
  assertEquals(ofMaster["recordedBy"], "a");
  let told = 0;
  await b.leave("done", { leaves: () => told++ });
  assertEquals([told, (await b.stopped).reason], [1, "done"]);
});
