import { assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { ClusterError, EncodedJson } from "../../../lib/base/core/mod.ts";
import { ReplyQueue } from "../../../lib/base/rpc/reply_queue.ts";
import { DurableNode } from "../../support/durable_node.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { connect } from "../../../lib/mod.ts";

Deno.test("replies wait in order and unchanged, within a budget that is given back", () => {
  const link = new FakeLink();
  const queue = new ReplyQueue(link);
  const budget = { characters: 100 };
  const reply = (body: unknown) => queue.send({ type: "reply", body }, budget);
  link.isWritable = false;
  const body = [2];
  reply(1);
  reply(body);
  body.push(3);
  const { code, retryable } = assertThrows(() => reply("x".repeat(80)), ClusterError);
  assertEquals([code, retryable, link.sent.length, link.isPaused], ["OVERLOADED", false, 1, true]);
  link.drain();
  assertEquals(link.sent.map(({ body }) => body), [1, [2]]);
  assertEquals([budget.characters, link.isPaused], [100, false]);

  link.isWritable = false;
  reply(4);
  reply(5);
  queue.clear();
  assertEquals([budget.characters, queue.size], [100, 0]);
});

Deno.test("a waiting reply keeps the carried values in it unparsed, and the rest unchanged", () => {
  const link = new FakeLink();
  const queue = new ReplyQueue(link);
  const body = [new EncodedJson("[1]")];
  link.isWritable = false;
  queue.send({ type: "reply" }, { characters: 100 });
  queue.send({ type: "reply", body }, { characters: 100 });
  const carried = body.pop();
  link.drain();
  assertStrictEquals((link.sent[1]?.["body"] as unknown[])[0], carried);
});

Deno.test("sixty replies of 500 kB that are ready at once all arrive", async () => {
  const member = new DurableNode();
  const node = await member.start({ makeMasterOnError: true });
  try {
    await using client = await connect({ clusterip: [node.address] });
    const reply = Promise.withResolvers<string>();
    let started = 0;
    node.handle("large", () => {
      if (++started === 60) reply.resolve("x".repeat(500_000));
      return reply.promise;
    });
    const call = () => client.call("large", null, { timeoutMs: 60_000 });
    const all = await Promise.all(Array.from({ length: 60 }, call));
    assertEquals([all.join("").length, started], [60 * 500_000, 60]);
  } finally {
    await member.end();
  }
});
