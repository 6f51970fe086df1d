import { assertEquals } from "@std/assert";
import { type Json, sleep } from "../../../lib/base/core/mod.ts";
import { ServedCall, type SystemService } from "../../../lib/base/rpc/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { PlayedLeadership, PREFIX } from "./played_leadership.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

/** Ids as members have them: messages name no others. */
const IDS = ["a", "b", "c"].map((letter) => `${letter.repeat(8)}-0000-7000-8000-000000000000`) as [
  string,
  string,
  string,
];

/** Has another member lead, by its key in etcd. */
function elect({ etcd }: PlayedLeadership, id: string, address: string): void {
  const [key, value] = [bytes(`${PREFIX}master`), bytes(JSON.stringify({ id, name: id, address }))];
  etcd.answer("deleteRange", { key }, () => {});
  etcd.answer("put", { key, value }, () => {});
}

Deno.test("a master announces itself to all members, and on later connections", async () => {
  using played = new PlayedLeadership();
  const { leadership, clock, told, leading } = played;
  leadership.joined();
  await sleep(clock, 100);
  const { term } = leadership.view;
  assertEquals([played.view, leadership.isLeading, leading], [`a in ${term}`, true, [true]]);
  leadership.link("b", "link-made");
  leadership.link("b", "link-broken");
  assertEquals(told, [`all: a in ${term}`, `b: a in ${term}`]);
  assertEquals([...leadership.metrics()], [
    ["muster_is_master", 1],
    ["muster_term", term],
    ["muster_quorum", 1],
  ]);
  await leadership.departures.leave(() => false, 1_000);
  assertEquals([told.at(-1), leading], [`all: nobody in ${term}`, [true, false]]);
  leadership.link("b", "link-made");
  assertEquals([told.length, leadership.isLeading], [3, false]);
  leadership.joined();
  await sleep(clock, 3_000);
  assertEquals(leadership.isLeading, true);
  leadership.stop();
  assertEquals(leadership.isLeading, false);
});

Deno.test("each leader change is reported once, with its reason", async () => {
  using played = new PlayedLeadership();
  const { leadership, clock } = played;
  played.set({ id: "b", state: "alive" });
  const told: string[] = [];
  leadership.onChange.subscribe(({ leader }, { leader: before }, reason) =>
    told.push(`${before} -> ${leader}: ${reason}`)
  );
  elect(played, "b", "10.0.0.2:8001");
  leadership.joined();
  await sleep(clock, 100);
  elect(played, "b", "10.0.0.2:8001");
  await sleep(clock, 100);
  // That somebody else comes, or changes, says nothing of who leads.
  played.set({ id: "c", state: "alive" });
  played.set({ id: "b", state: "suspect" });
  assertEquals(told, [
    "undefined -> b: reported by etcd",
    "b -> undefined: its lease ended",
    "undefined -> b: reported by etcd",
  ]);
  assertEquals([played.told, played.leading], [[], []], "they know it from etcd");
});

Deno.test("an authorized caller transfers leadership to a named member, or to any", async () => {
  using played = new PlayedLeadership();
  const { leadership, clock } = played;
  leadership.joined();
  await sleep(clock, 100);
  const { serve } = leadership.services["muster.transfer"] as SystemService;
  const context = new ServedCall("muster.transfer", "n", 1_000, null);
  const ask = async (body: Json) => await failureOf(Promise.resolve(serve(body, context)));
  assertEquals((await ask({ to: "x".repeat(64) })).code, "BAD_REQUEST");
  // There is nobody else.
  for (const body of [{}, null, { to: 7 }, { to: "x".repeat(65) }]) {
    assertEquals([body, (await ask(body)).code], [body, "TIMEOUT"]);
    await sleep(clock, 3_000);
  }
});

Deno.test("an announced later master stands until etcd reports a change", async () => {
  const [a, b, c] = IDS;
  using played = new PlayedLeadership(a);
  const { leadership, clock, etcd } = played;
  for (const id of [b, c]) played.set({ id, state: "alive" });
  elect(played, b, "10.0.0.2:8001");
  const { kvs: [kv] } = await etcd.client().call("range", { key: bytes(`${PREFIX}master`) });
  const term = kv?.createRevision ?? 0;
  let changes = 0;
  leadership.onChange.subscribe(() => changes++);
  // Whoever let this node in said so already.
  leadership.expect({ leader: b, term, voters: [], learners: [] });
  leadership.joined();
  await sleep(clock, 100);
  assertEquals([played.view, changes], [`${b} in ${term}`, 0]);
  leadership.leaderTold(c, { master: c, term: term + 5, voters: [], learners: [] });
  played.set({ id: "new", state: "alive" });
  played.set({ id: b, state: "suspect" });
  assertEquals([played.view, changes], [`${c} in ${term + 5}`, 1]);
});

Deno.test("an observer never leads", async () => {
  using played = new PlayedLeadership();
  played.set({ id: "a", state: "alive", tags: { "muster.observer": "true" } });
  played.leadership.joined();
  await sleep(played.clock, 10_000);
  assertEquals([played.leading, played.leadership.roleOf("a")], [[], "observer"]);
});

Deno.test("only newer terms, and the master's own resignation, are accepted from members", () => {
  const [a, b, c] = IDS;
  const table: [from: string, master: string | null, term: number, view: string][] = [
    [c, null, 5, `${b} in 5`],
    [b, null, 4, `${b} in 5`],
    [b, null, 5, "nobody in 5"],
    [c, c, 5, `${b} in 5`],
    [c, c, 6, `${c} in 6`],
    [c, a, 6, `${b} in 5`],
    [c, "no id", 6, `${b} in 5`],
  ];
  for (const [from, master, term, view] of table) {
    using played = new PlayedLeadership(a);
    played.leadership.expect({ leader: b, term: 5, voters: [], learners: [] });
    played.leadership.leaderTold(from, { master, term, voters: [], learners: [] });
    assertEquals([from, master, term, played.view], [from, master, term, view]);
  }
});

Deno.test("the leader is as etcd says, and there is none once that member is dead", async () => {
  using played = new PlayedLeadership();
  const { leadership, clock } = played;
  for (const id of ["b", "c"]) played.set({ id, state: "alive" });
  leadership.joined();
  await sleep(clock, 100);
  assertEquals(leadership.leader, "a");
  elect(played, "b", "10.0.0.2:8001");
  await sleep(clock, 100);
  assertEquals([leadership.leader, leadership.roleOf("b")], ["b", "master"]);
  // A master that is dead is none, though its key is still there.
  played.set({ id: "b", state: "suspect" });
  assertEquals(leadership.leader, "b");
  played.set({ id: "b", state: "dead" });
  assertEquals([leadership.leader, leadership.roleOf("b")], [undefined, "member"]);
  assertEquals(leadership.notes().length, 1);
});

Deno.test("a master that membership does not know is looked for after a second", async () => {
  const [here, there] = ["10.0.0.1:8001", "10.0.0.2:8001"];
  const table: [address: string, phase: string, comes: boolean, met: number][] = [
    [there, "member", false, 1],
    [there, "leaving", false, 0],
    [there, "member", true, 0],
    // It is this node, in an earlier life.
    [here, "member", false, 0],
  ];
  for (const [address, phase, comes, met] of table) {
    using played = new PlayedLeadership();
    const { leadership, clock } = played;
    elect(played, "b", address);
    played.context.phase = phase;
    leadership.joined();
    await sleep(clock, 900);
    assertEquals([leadership.view.leader, played.met], [undefined, []]);
    if (comes) {
      played.set({ id: "b", state: "alive" });
      assertEquals(leadership.view.leader, "b");
    }
    await sleep(clock, 200);
    assertEquals([address, phase, comes, played.met.length], [address, phase, comes, met]);
    const record = { id: "b", name: "b", address, incarnation: 1, state: "alive" };
    if (met > 0) assertEquals(played.met, [{ ...record, tags: {}, services: [] }]);
  }
});

Deno.test("only the master transfers leadership, and only to an eligible member", async () => {
  using played = new PlayedLeadership();
  const { leadership, clock, called } = played;
  const tags = { "muster.observer": "true" };
  played.set({ id: "b", state: "alive", name: "bob" });
  played.set({ id: "c", state: "dead", name: "cid" });
  played.set({ id: "d", state: "alive", name: "dan", tags });
  played.set({ id: "e", state: "left", name: "eve", tags });
  elect(played, "b", "10.0.0.2:8001");
  leadership.joined();
  await sleep(clock, 100);
  // A master that is removed hands over first; nobody else has to.
  await leadership.departures.remove("c", false);
  assertEquals(called, []);
  await leadership.departures.remove("b", false);
  assertEquals(called, [["b", "muster.transfer", {}]]);

  await played.etcd.client().call("deleteRange", { key: bytes(`${PREFIX}master`) });
  await sleep(clock, 100);
  const flaws = [["c", "cid is dead"], ["d", "dan is an observer"], ["e", "eve is left"], [
    "old",
    "otto is no member",
  ]] as const;
  const { serve } = leadership.services["muster.transfer"] as SystemService;
  const context = new ServedCall("muster.transfer", "n", 1_000, null);
  const transfer = async (to: string) => await serve({ to }, context);
  for (const [to, flaw] of flaws) {
    const { code, message } = await failureOf(transfer(to));
    assertEquals([code, message], ["BAD_REQUEST", `${flaw}, and cannot lead`]);
  }
  assertEquals([await transfer("a"), leadership.isLeading], ["a", true]);
});

Deno.test("a leaving member waits for a silent etcd only until its deadline", async () => {
  using played = new PlayedLeadership();
  const { leadership, clock, etcd } = played;
  leadership.joined();
  await sleep(clock, 100);
  etcd.pause();
  const since = clock.now();
  await leadership.departures.leave(() => false, 700);
  assertEquals(clock.now() - since, 700);
});

Deno.test("etcd's health is checked at most every two seconds", async () => {
  using played = new PlayedLeadership();
  const { leadership, clock, etcd } = played;
  let asked = 0;
  etcd.refuse = (name) => void (name === "status" && asked++);
  await Promise.all([leadership.look(), leadership.look()]);
  await sleep(clock, 1_999);
  await leadership.look();
  assertEquals(asked, 1);
  await sleep(clock, 1);
  await leadership.look();
  assertEquals([asked, leadership.isMajorityDead()], [2, false]);
  etcd.kill();
  await sleep(clock, 2_000);
  await leadership.look();
  assertEquals(leadership.isMajorityDead(), true);
});

Deno.test("a prefix is claimed once, and never if it has an unknown table", async () => {
  using played = new PlayedLeadership();
  const { leadership, etcd, clock } = played;
  const where = `The prefix "${PREFIX}" in etcd`;
  const put = (key: string) => etcd.client().call("put", { key: bytes(PREFIX + key) });
  await put("t/tally");
  for (let time = 0; time < 2; time++) {
    assertEquals(await leadership.claim("one"), { cluster: "one", where });
  }
  assertEquals(await leadership.claim("two"), { cluster: "one", where, master: undefined });
  leadership.joined();
  await sleep(clock, 100);
  const master = { id: "a", name: "ada", address: "10.0.0.1:8001" };
  assertEquals(await leadership.claim("two"), { cluster: "one", where, master });
  await put("t/strange");
  const { code, message } = await failureOf(leadership.claim("one"));
  assertEquals([code, message.includes('the table "strange"')], ["OTHER_CLUSTER", true]);
});

Deno.test("stopping cancels the lookup of an unknown master", async () => {
  using played = new PlayedLeadership();
  elect(played, "b", "10.0.0.2:8001");
  played.leadership.joined();
  await sleep(played.clock, 900);
  played.leadership.stop();
  await sleep(played.clock, 200);
  assertEquals(played.met, []);
});
