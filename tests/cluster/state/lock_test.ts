import { assert, assertEquals, assertRejects } from "@std/assert";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import type { Node } from "../../../lib/mod.ts";
import { startNode } from "../../../lib/node/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";

function found(name: string): Promise<Node> {
  return startNode(systemPorts(), {
    port: 0,
    join: [],
    makeMasterOnError: true,
    profile: "local",
    name,
  });
}

function join(through: Node, name: string): Promise<Node> {
  const join = [parseAddress(through.address)];
  return startNode(systemPorts(), { port: 0, join, profile: "local", name });
}

/** Resolves when so many hold or wait for the lock "door". */
async function queued(node: Node, count: number): Promise<void> {
  let fromRevision: number | undefined;
  while ((await node.kv.list("$lock/door/")).entries.length !== count) {
    const giveUp = AbortSignal.timeout(5_000);
    for await (
      const batch of node.kv.watch({ prefix: "$lock/door/" }, {
        ...(fromRevision === undefined ? { fromRevision: 2 } : { fromRevision }),
        signal: giveUp,
      })
    ) {
      fromRevision = batch.nextRevision;
      break;
    }
    giveUp.throwIfAborted();
  }
}

Deno.test("a lock has one holder, and hands itself on in the order of asking", async () => {
  await using first = await found("ada");
  await using second = await join(first, "grace");
  const held = await first.lock("door");
  assertEquals([held.name, held.isHeld, held.signal.aborted], ["door", true, false]);
  const waiting = second.lock("door");
  await queued(first, 2);
  const later = first.lock("door");
  await queued(first, 3);
  const order: string[] = [];
  const done = [
    waiting.then(async (lock) => {
      order.push("second");
      assert(lock.token > held.token);
      await lock.release();
      return lock.token;
    }),
    later.then((lock) => {
      order.push("third");
      return lock.release().then(() => lock.token);
    }),
  ];
  assertEquals(await held.release(), true);
  const [second_ = 0, third = 0] = await Promise.all(done);
  assertEquals(order, ["second", "third"]);
  assert(third > second_);
  await queued(first, 0);
  assertEquals([held.isHeld, held.signal.aborted], [false, false]);
});

Deno.test("a lock that is only tried is refused while another holds it", async () => {
  await using node = await found("ada");
  await using _held = await node.lock("door");
  assertEquals((await failureOf(node.lock("door", { wait: false }))).code, "LOCKED");
  await using other = await node.lock("window", { wait: false });
  assert(other.isHeld);
  // The refused one left nothing behind.
  assertEquals((await node.kv.list("$lock/door/")).entries.length, 1);
});

Deno.test("waiting for a lock is given up by a signal, and leaves the queue", async () => {
  await using node = await found("ada");
  await using held = await node.lock("door");
  const giveUp = new AbortController();
  const waiting = node.lock("door", { signal: giveUp.signal });
  await queued(node, 2);
  giveUp.abort(new Error("enough"));
  assertEquals((await failureOf(waiting)).code, "CANCELLED");
  assertEquals((await node.kv.list("$lock/door/")).entries.length, 1);
  assert(held.isHeld);
});

Deno.test("locks are lost, and handed on, when their node leaves", async () => {
  await using first = await found("ada");
  const second = await join(first, "grace");
  const lock = await second.lock("door", { ttlMs: 60_000 });
  const waiting = first.lock("door");
  await queued(first, 2);
  await second.leave();
  assertEquals((await lock.lost).code, "SHUTTING_DOWN");
  await using next = await waiting;
  assert(next.token > lock.token);
});

Deno.test("a TTL out of bounds is a mistake", async () => {
  await using node = await found("ada");
  await assertRejects(() => node.lock("door", { ttlMs: 10 }), RangeError);
  await assertRejects(() => node.lease(1.5), RangeError);
});
