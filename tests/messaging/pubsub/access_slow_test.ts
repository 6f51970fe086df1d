import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { connect } from "../../../lib/mod.ts";
import { foundSecured } from "../../clients/secured_node.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

Deno.test("principals keep to their own events and cached replies", async (test) => {
  await using cluster = new LocalCluster();
  const node = await foundSecured(cluster);
  const secure = (request: object) => node.call<{ token: string }>("muster.security", request);
  const setRole = (...rules: string[]) => secure({ op: "role-put", name: "shop", rules });
  await setRole("call:who*", "publish:orders.new", "subscribe:orders.>");
  const relay = await cluster.join(node, {
    token: (await secure({ op: "token-create", kind: "join" })).token,
  });
  const logIn = async () => {
    const { token } = await secure({ op: "token-create", kind: "client", roles: ["shop"] });
    return await connect({ clusterip: [relay.address], token });
  };
  await using ada = await logIn();
  await using bob = await logIn();
  const there = { node: node.id };

  await test.step("a cached reply is shared only if the service says so", async () => {
    node.handle("who", (_, { principal }) => principal, { cache: { ttlMs: 60_000 } });
    node.handle("whoever", (_, { principal }) => principal, {
      cache: { ttlMs: 60_000, shared: true },
    });
    const ask = (service: string) =>
      Promise.all([ada, bob, relay].map((each) => each.call(service, 1, there)));
    const first = await ask("who");
    assertEquals([new Set(first).size, await ask("who")], [3, first]);
    assertEquals(new Set(await ask("whoever")).size, 1);
    await eventually(
      "it is offered",
      () => relay.members.some(({ services }) => services.includes("who")),
    );
    assertEquals((await Array.fromAsync(bob.query("who", 1)))[0]?.reply, first[1]);
    assertEquals((await failureOf(Array.fromAsync(bob.query("other")))).code, "FORBIDDEN");
  });

  await test.step("the same inbox id is another topic for another principal", async () => {
    const topics = [];
    for (const client of [ada, bob]) {
      await using stream = client.stream("muster.subscribe", { inbox: "x".repeat(16) });
      topics.push((await stream[Symbol.asyncIterator]().next()).value.subscribed);
    }
    assertNotEquals(topics[0], topics[1]);
    assertEquals(
      (await failureOf(bob.stream("muster.subscribe", { pattern: topics[0] }).result)).code,
      "BAD_REQUEST",
    );
    assertEquals((await failureOf(bob.publishAndWait(topics[0]))).code, "FORBIDDEN");
  });

  await test.step("a short inbox id gives a short topic, which only its principal can name", async () => {
    const id = `_${"s".repeat(15)}`;
    await using stream = ada.stream("muster.subscribe", { inbox: id });
    const topic: string = (await stream[Symbol.asyncIterator]().next()).value.subscribed;
    assertMatch(topic, /^\$client\.\w{14}\._s{15}$/);
    node.handle("whose", (_, { client }) => client ?? null);
    const seen = (client: typeof ada, inbox: string) =>
      client.call("whose", null, { ...there, ...{ inbox } });
    assertEquals([await seen(ada, id), await seen(ada, topic)], [topic, topic]);
    assertNotEquals(await seen(bob, id), topic);
    assertEquals(await seen(bob, topic), null);
  });

  await test.step("any caller may answer on a reply inbox", async () => {
    await using stream = ada.stream("muster.subscribe", { inbox: `_reply-${"r".repeat(16)}` });
    const chunks = stream[Symbol.asyncIterator]();
    await bob.publishAndWait((await chunks.next()).value.subscribed, "done");
    assertEquals((await chunks.next()).value[0].bodies, ["done"]);
  });

  await test.step("ids of letters, digits and dashes keep their topics and rights", async () => {
    for (const inbox of ["0123456789abcdef", `reply-${crypto.randomUUID()}`]) {
      await using stream = ada.stream("muster.subscribe", { inbox });
      const topic: string = (await stream[Symbol.asyncIterator]().next()).value.subscribed;
      assertEquals(topic, `$client.${await ada.call("who", 1, there)}.${inbox}`);
      assertEquals((await failureOf(bob.publishAndWait(topic))).code, "FORBIDDEN");
    }
  });

  await test.step("the right to offer opens an inbox, and no other subscription", async () => {
    const logInWith = async (name: string, rule: string) => {
      await secure({ op: "role-put", name, rules: [rule] });
      const { token } = await secure({ op: "token-create", kind: "client", roles: [name] });
      return await connect({ clusterip: [relay.address], token });
    };
    await using server = await logInWith("server", "offer:stock");
    await using _inbox = await server.onNotify(() => {});
    assertEquals((await failureOf(server.subscribe("orders.new"))).code, "FORBIDDEN");
    await using poster = await logInWith("poster", "publish:orders.new");
    assertEquals((await failureOf(poster.onNotify(() => {}))).code, "FORBIDDEN");
    const reply = `$client.-._reply-${"r".repeat(16)}`;
    assertEquals((await failureOf(poster.publishAndWait(reply))).code, "FORBIDDEN");
  });

  await test.step("a handed-off call that names a member keeps its inbox", async () => {
    await using _inbox = await ada.onNotify(() => {});
    const handoff = { ...there, ...{ meta: { handoff: true } } };
    const topic = await ada.call<string>("whose", null, there);
    assertMatch(topic, /^\$client\./);
    assertEquals(await ada.call("whose", null, handoff), topic);
  });

  await test.step("a library without a token is told how to give one", async () => {
    const { message } = await failureOf(connect({ clusterip: [relay.address] }));
    assertMatch(message, /MUSTER_TOKEN.*MUSTER_CONTEXT/);
  });

  await test.step("one token cannot take all subscriptions of a node", async () => {
    const { token } = await secure({ op: "token-create", kind: "client", roles: ["shop"] });
    await using first = await connect({ clusterip: [relay.address], token });
    await using second = await connect({ clusterip: [relay.address], token });
    const openInbox = (client: typeof first) =>
      client.stream("muster.subscribe", { inbox: "y".repeat(16) })[Symbol.asyncIterator]().next();
    await Promise.all(Array.from({ length: 1_023 }, () => openInbox(first)));
    const last = await second.subscribe("orders.old");
    assertMatch((await failureOf(openInbox(second))).message, /one token .* 1024 subscriptions/);
    await using _other = await bob.subscribe("orders.old");
    await last[Symbol.asyncDispose]();
    await second.call("who", 1, there);
    assertMatch((await openInbox(second)).value.subscribed, /^\$client/);
  });

  await test.step("a subscription lies inside the grant, and ends with it", async () => {
    for (const pattern of [">", "*.new", "orders", "ordersx.>"]) {
      assertEquals((await failureOf(ada.subscribe(pattern))).code, "FORBIDDEN");
    }
    const events = (await ada.subscribe("orders.*"))[Symbol.asyncIterator]();
    bob.publish("orders.paid", 1);
    bob.publish("orders.new", 2);
    assertEquals((await failureOf(bob.flush())).details, {
      action: "publish",
      name: "orders.paid",
      lost: 1,
    });
    assertEquals((await events.next()).value, { topic: "orders.new", body: 2 });
    await setRole("subscribe:orders.new");
    assertEquals((await failureOf(events.next())).code, "FORBIDDEN");
  });
});
