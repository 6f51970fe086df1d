import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { ClusterError, parseAddress } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { startNode } from "../../lib/node/mod.ts";
import type { Part } from "../../lib/base/part/mod.ts";
import { Router } from "../../lib/base/transport/mod.ts";
import { WireClient } from "../base/wire/wire_client.ts";

/** A complete part: it counts what it is sent, for the cluster that its node is of. */
class Toy implements Part {
  readonly name = "toy";
  readonly life: string[] = [];
  #count = 0;
  readonly messages: NonNullable<Part["messages"]> = {
    "toy-count": {
      from: "client",
      needs: [{ action: "operate" }],
      receive: (connection, message) => {
        this.#count += Number(message["by"]);
        connection.send({ type: "toy-counted", count: this.#count });
      },
    },
  };
  readonly services: NonNullable<Part["services"]> = {
    "muster.toy": {
      from: "anyone",
      needs: () => [{ action: "see" }],
      serve: () => ({ count: this.#count }),
    },
  };

  start(): void {
    this.life.push("start");
  }

  joined(): void {
    this.life.push("joined");
  }

  drain(): Promise<void> {
    this.life.push("drain");
    return Promise.resolve();
  }

  stop(): void {
    this.life.push("stop");
  }

  status(): { count: number } {
    return { count: this.#count };
  }
}

Deno.test("a part is added to a node without touching anything else", async () => {
  const toy = new Toy();
  const options = { port: 0, join: [], makeMasterOnError: true };
  const node = await startNode(systemPorts(), options, undefined, undefined, { more: [toy] });
  try {
    using client = await WireClient.greet(parseAddress(node.address).port);
    const counted = await client.ask({ type: "toy-count", by: 3 });
    assertEquals(counted, { type: "toy-counted", count: 3 });
    assertEquals(await node.call("muster.toy", null, { node: node.id }), { count: 3 });
    const { toy: section } = await client.ask({ type: "status", id: 1 }) ?? {};
    assertEquals(section, { count: 3 });
  } finally {
    await node.leave();
  }
  assertEquals(toy.life, ["start", "joined", "drain", "stop"]);
});

Deno.test("an optional part can be built from the standard parts", async () => {
  let below: unknown;
  const options = { port: 0, join: [], makeMasterOnError: true };
  const node = await startNode(systemPorts(), options, undefined, undefined, {
    more: [
      ({ membership }) => {
        below = membership.name;
        return { name: "above" };
      },
    ],
  });
  await node.leave();
  assertEquals(below, "membership");
});

Deno.test("two parts that declare one message are an error at the start", () => {
  const router = new Router();
  router.register(new Toy());
  const error = assertThrows(() => router.register(new Toy()));
  assertEquals(error instanceof ClusterError, false);
});

Deno.test("a part starts once those below it have, and one that cannot ends the start", async () => {
  const life: string[] = [];
  const below = Promise.withResolvers<void>();
  const slow = { name: "slow", start: () => below.promise.then(() => void life.push("slow")) };
  const quick = { name: "quick", start: () => void life.push("quick") };
  const options = { port: 0, join: [], makeMasterOnError: true };
  const starting = startNode(systemPorts(), options, undefined, undefined, { more: [slow, quick] });
  below.resolve();
  await (await starting).leave();
  assertEquals(life, ["slow", "quick"]);

  const broken = {
    name: "broken",
    start: () => Promise.reject(new ClusterError("STORE_FAILED", "no")),
  };
  const under = { name: "under", stop: (reason: string) => void life.push(reason) };
  const more = [under, broken, { name: "above", start: () => void life.push("above") }];
  const failing = startNode(systemPorts(), options, undefined, undefined, { more });
  assertEquals((await assertRejects(() => failing, ClusterError)).code, "STORE_FAILED");
  assertEquals(life.slice(2), ["could not start"]);
});
