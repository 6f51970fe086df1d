import { assertEquals } from "@std/assert";
import {
  type Link,
  LINK_HIGH_WATER_BYTES,
  type LinkFailure,
  type Message,
} from "../../lib/base/core/mod.ts";
import { inProcessDial } from "../../lib/console_api/in_process_link.ts";
import { DELIVERY_SLICE_MS } from "../../lib/console_api/limits.ts";

/** The two ends of a new link: the gateway's, then the node's. */
function linked(clock = { now: () => 0 }): Promise<[Link, Link]> {
  return new Promise((resolve, failed) => {
    let accepted: Link;
    const dial = inProcessDial(clock, (link) => accepted = link, false);
    const connected = (link: Link) => resolve([link, accepted]);
    dial({ host: "127.0.0.1", port: 0 }, 1_000, { connected, failed });
  });
}

/** Attaches a handler, and resolves with the reason once the link has closed. */
function receive(link: Link, message: (message: Message) => void): Promise<LinkFailure> {
  return new Promise((closed) => link.attach({ message, closed }));
}

Deno.test("a handler's exception breaks an in-process link, and nothing else", async () => {
  const [gateway, node] = await linked();
  const received: string[] = [];
  const ends = Promise.all([
    receive(gateway, ({ type }) => received.push(type)),
    receive(node, ({ type }) => {
      node.send({ type: `${type}-reply` });
      throw new TypeError("a bug");
    }),
  ]);
  gateway.send({ type: "first" });
  gateway.send({ type: "second" });
  assertEquals(await ends, [
    { kind: "closed", message: "The other side closed the connection" },
    { kind: "local", message: "The connection broke: a bug" },
  ]);
  assertEquals(received, ["first-reply"]);
});

Deno.test("other work runs between a node's slow requests on an in-process link", async () => {
  let now = 0;
  const [gateway, node] = await linked({ now: () => now });
  const order: string[] = [];
  const closed = receive(node, ({ type }) => {
    order.push(type);
    if (type !== "slow") return;
    now += DELIVERY_SLICE_MS;
    setImmediate(() => order.push("other"));
  });
  for (const type of ["quick", "quick", "slow", "slow", "quick"]) gateway.send({ type });
  gateway.close();
  await closed;
  assertEquals(order, ["quick", "quick", "slow", "other", "slow", "other", "quick"]);
});

Deno.test("the gateway waits until its node has read the backlog, or has closed", async () => {
  const large = { type: "call", body: "x".repeat(LINK_HIGH_WATER_BYTES / 2) };
  for (const ending of ["read", "node", "gateway"]) {
    const [gateway, node] = await linked();
    assertEquals([gateway.send(large), gateway.send(large)], [true, false]);
    assertEquals([node.send(large), node.send(large)], [true, true]);
    const drained = new Promise<void>((resolve) => gateway.drained(resolve));
    const turn = new Promise((resolve) => setImmediate(() => resolve("waits")));
    assertEquals(await Promise.race([drained, turn]), "waits");
    if (ending === "read") void receive(node, () => {});
    else (ending === "node" ? node : gateway).close();
    await drained;
    assertEquals(gateway.isWritable, true);
    await new Promise((resolve) => setImmediate(resolve));
  }
});
