import { assert, assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type Json, type Message, parseAddress } from "../../../lib/base/core/mod.ts";
import { openDataFolder } from "../../../lib/base/io/disk/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { securedPorts } from "../../../lib/base/io/tls/mod.ts";
import { type Node, startSecuredNode } from "../../../lib/node/mod.ts";
import type { Token } from "../../../lib/cluster/security/mod.ts";
import { inFolder } from "../../support/in_folder.ts";
import { until } from "../../base/io/until.ts";
import { Rogue } from "./rogue.ts";
import { newToken } from "./tokens.ts";

/** A secured cluster of one, with the token of a voter, and who came in without a vote. */
async function betrayed() {
  const founded = Promise.withResolvers<{ voter: Token }>();
  const start = { secured: securedPorts(), founds: true, founded: founded.resolve };
  const options = { port: 0, profile: "local", join: [], makeMasterOnError: true } as const;
  const founder = await startSecuredNode(start, systemPorts(), options);
  const { voter } = await founded.promise;
  const rogue = await Rogue.admitted(await newToken(founder, "join"), founder);
  return { founder, rogue, voter, [Symbol.asyncDispose]: () => founder[Symbol.asyncDispose]() };
}

Deno.test("a node without a vote changes nothing of consensus, and speaks for nobody else", async () => {
  await using secured = await betrayed();
  const { founder, rogue } = secured;
  await founder.kv.put("colour", "blue");
  const { term } = founder.statusView();
  const { id } = rogue.certificate;

  const entry = { index: 99, term: 99, type: "config", data: { voters: [id], learners: [] } };
  const attacks: Message[] = [
    { type: "append", term: 99, prevIndex: 0, prevTerm: 0, entries: [entry], commit: 99 },
    { type: "vote-request", term: 99, lastIndex: 99, lastTerm: 99, transfer: true },
    { type: "timeout-now", term: 99 },
    { type: "master", master: id, term: 99, voters: [id], learners: [] },
    { type: "leaving" },
  ];
  for (const attack of attacks) {
    const answer = await rogue.say(founder, id, attack);
    assertEquals([answer?.type, answer?.["code"]], ["error", "FORBIDDEN"], attack.type);
  }
  const refusal = await rogue.say(founder, founder.id);
  assertEquals([refusal?.type, refusal?.["code"]], ["refuse", "IDENTITY_MISMATCH"]);

  assertEquals([founder.master, founder.statusView()["term"]], [founder.id, term]);
  assertEquals((await founder.kv.get("colour"))?.value, "blue");
});

Deno.test("nobody is forced out by the word of one member", async () => {
  await using secured = await betrayed();
  const { founder, rogue } = secured;
  const { id, name, address } = founder;
  const record = { id, name, address, incarnation: 9, state: "left", forced: true };
  const victim = { ...record, tags: {}, services: [] };
  const probe = { type: "probe", sequence: 1, target: id, gossip: [victim] };
  const answer = await rogue.say(founder, rogue.certificate.id, probe);
  assertEquals(answer?.type, "ack");
  assertEquals(founder.members.find((member) => member.id === id)?.state, "alive");
  assertEquals(await founder.call("echo", 1, { node: id }), 1);
});

Deno.test("invented members cannot force a member out", async () => {
  await using secured = await betrayed();
  const { founder, rogue } = secured;
  const { id, name, address } = founder;
  const ghosts = [
    { id: systemPorts().ids.next(), name: "ghost", address },
    { id: systemPorts().ids.next(), name, address: "127.0.0.1:1", replaces: [id] },
  ].map((ghost) => ({ ...ghost, incarnation: 1, state: "alive", tags: {}, services: [] }));
  const probe = { type: "probe", sequence: 1, target: id, gossip: ghosts };
  assertEquals((await rogue.say(founder, rogue.certificate.id, probe))?.type, "ack");
  assertEquals(await founder.call("echo", 1), 1);
  // What the rogue says of itself its certificate proves.
  const own = { ...ghosts[0], id: rogue.certificate.id, name: "rogue", address: "127.0.0.1:1" };
  await rogue.say(founder, rogue.certificate.id, { ...probe, gossip: [own] });
  const known = founder.members.map((member) => member.name).toSorted();
  assertEquals(known, [name, "rogue"].toSorted());
});

Deno.test("a member's certificate does not stand for a program's token", async () => {
  await using secured = await betrayed();
  const { founder, rogue } = secured;
  const create = { op: "token-create", kind: "admin", roles: ["admin"] };
  const put = { op: "apply", command: { type: "put", key: "a", value: 1 } };
  const wishes: Message[] = [
    { type: "call", id: 1, service: "muster.security", body: create },
    { type: "call", id: 1, service: "muster.kv", body: put },
    { type: "call", id: 1, service: "muster.backup", body: { op: "begin" } },
    { type: "remove", id: 1, node: founder.id },
    { type: "leave", id: 1 },
    { type: "members", id: 1 },
  ];
  for (const wish of wishes) {
    const answer = await rogue.say(founder, undefined, wish);
    assertEquals([answer?.type, answer?.["code"]], ["error", "UNAUTHENTICATED"], wish.type);
  }
  // As the member that it is, it calls services, and is no operator all the same.
  const answer = await rogue.say(founder, rogue.certificate.id, wishes[0] as Message);
  assertEquals([answer?.type, answer?.["code"]], ["error", "FORBIDDEN"]);
});

Deno.test("a node without a vote operates nothing", async () => {
  await using secured = await betrayed();
  const { founder, rogue } = secured;
  const compact = { op: "apply", command: { type: "compact", revision: 1 } };
  const calls: [service: string, body: Json][] = [
    ["muster.transfer", {}],
    ["muster.backup", { op: "begin" }],
    ["muster.serving", { op: "restart" }],
    ["muster.security", { op: "token-create", kind: "admin" }],
    ["muster.authority", { op: "seal" }],
    ["muster.state", compact],
    ["muster.kv", compact],
  ];
  const attacks: Message[] = [
    { type: "remove", node: founder.name, force: true },
    ...calls.map(([service, body], id) => ({ type: "call", id, service, body })),
  ];
  for (const attack of attacks) {
    const answer = await rogue.say(founder, rogue.certificate.id, attack);
    const what = `${attack.type} ${attack["service"]}: ${JSON.stringify(answer)}`;
    assertEquals([answer?.type, answer?.["code"]], ["error", "FORBIDDEN"], what);
  }
  // What members do for their programs is theirs to do.
  const get = { op: "get", key: "colour" };
  const read = { type: "call", id: 1, service: "muster.state", body: get };
  assertEquals((await rogue.say(founder, rogue.certificate.id, read))?.type, "reply");
});

Deno.test("a node without a vote never gets the log, whatever links it keeps", async () => {
  await using secured = await betrayed();
  const { founder, rogue } = secured;
  const { heard, stop } = await rogue.lurk(founder);
  const count = (type: string) => heard.filter((message) => message.type === type).length;
  // By then it has been stable for longer than a spare needs to be.
  await until(() => count("probe") >= 10 || count("append") > 0, "ten probes");
  stop();
  assertEquals(count("append"), 0);
  assertEquals(founder.members.find(({ id }) => id === rogue.certificate.id)?.role, "member");
});

Deno.test("a member that relays an admission cannot change the trusted CAs", async () => {
  await using secured = await betrayed();
  const { founder, rogue, voter } = secured;
  const times = { notBefore: Date.now() - 1_000, notAfter: Date.now() + 1_000_000 };
  const own = await securedPorts().cryptography.newAuthority("rogue", times);
  const { address, stop } = rogue.listen(async (link, message) => {
    const answer = await rogue.say(founder, undefined, message) as Message;
    link.send({ ...answer, trust: [...answer["trust"] as string[], own.certificate] });
  });
  const error = await assertRejects(() => Rogue.admitted(voter, { address }), ClusterError);
  stop();
  assertEquals(error.code, "WRONG_AUTHORITY");
});

Deno.test("a joining machine ignores a non-voter's claim about the leader", async () => {
  await using secured = await betrayed();
  const { founder, rogue, voter: token } = secured;
  const { cluster, id } = rogue.certificate;
  const { address, stop } = rogue.listen(async (link, message) => {
    if (message.type === "admit") {
      link.send(await rogue.say(founder, undefined, message) ?? message);
    }
    if (message.type !== "join") return;
    const about = { incarnation: 1, state: "alive", tags: {}, services: [] };
    const members = [
      { id: founder.id, name: founder.name, address: founder.address, ...about },
      { id, name: "rogue", address, ...about },
    ];
    const lie = { master: id, term: 99, voters: [id], learners: [] };
    link.send({ type: "joined", id: 1, cluster, ...lie, members });
  });
  const joining = { secured: securedPorts(), founds: false, token };
  await using joined = await startSecuredNode(joining, systemPorts(), {
    port: 0,
    profile: "local",
    join: [parseAddress(address)],
  });
  await until(() => joined.master !== undefined, "a master");
  stop();
  assertEquals(joined.master, founder.id);
});

Deno.test("a removed node stays out where a member starts without a master", async () => {
  await inFolder(async (folder) => {
    const founded = Promise.withResolvers<{ voter: Token }>();
    const start = { secured: securedPorts(), founds: true, founded: founded.resolve };
    const local = { port: 0, profile: "local" } as const;
    const founding = { ...local, join: [], makeMasterOnError: true };
    const founder = await startSecuredNode(start, systemPorts(), founding);
    await founded.promise;
    const token = await newToken(founder, "join");
    const again = { secured: securedPorts(), founds: false, token };
    const named = { ...local, join: [parseAddress(founder.address)] };
    const rogue = await Rogue.admitted(token, founder);
    const { stop } = await rogue.lurk(founder);
    const ports = async () => ({ ...systemPorts(), store: await openDataFolder(folder) });
    const before = await startSecuredNode(again, await ports(), named);
    await founder.removeMember(rogue.certificate.id);
    const greet = (member: Node) =>
      rogue.say(member, rogue.certificate.id, { type: "join", id: 1 });
    const isOut = async (member: Node) => (await greet(member))?.["code"] === "REMOVED";
    let isTold = false;
    for (let tries = 0; tries < 500 && !isTold; tries++) isTold = await isOut(before);
    assert(isTold, "the policy reaches it");
    await before.leave("restart", { isForced: true });
    await founder.leave("off", { isForced: true });
    await using after = await startSecuredNode(again, await ports(), local);
    assertEquals([after.master, await isOut(after)], [undefined, true]);
    stop();
  });
});

Deno.test("a relay gives a node without a vote no further rights", async () => {
  await using secured = await betrayed();
  const { founder, rogue } = secured;
  const table = [
    ["muster.relay", "muster.state", "get", undefined],
    ["muster.relay", "muster.authority", "seal", "FORBIDDEN"],
    ["muster.relay", "muster.security", "token-list", "FORBIDDEN"],
    ["muster.relay", "muster.backup", "begin", "FORBIDDEN"],
    ["muster.relay", "muster.relayed", "get", "BAD_REQUEST"],
    ["muster.relayed", "muster.state", "get", "FORBIDDEN"],
  ];
  for (const [hop, service, op, code] of table) {
    const body = { node: founder.id, service, body: { op, key: "a" } };
    const call = { type: "call", id: 1, service: hop, body };
    const answer = await rogue.say(founder, rogue.certificate.id, call);
    assertEquals([answer?.type, answer?.["code"]], [code ? "error" : "reply", code], service);
  }
});
