import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import {
  ClusterError,
  FRAME_BYTES,
  type Json,
  LINKS_TO_ALL,
  SeededRandom,
} from "../../../lib/base/core/mod.ts";
import { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import { unsecured } from "../../../lib/node/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import type { PeerPool } from "../../../lib/base/transport/mod.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import type { Sent } from "./swim/played_machine.ts";
import { idOf, recordOf } from "./swim/records.ts";
import { JOINED_RECORDS, SYNC_BYTES } from "../../../lib/cluster/membership/swim/limits.ts";
import type { MemberRecord, MemberState } from "../../../lib/cluster/membership/swim/mod.ts";
import { joinRecords } from "../../../lib/cluster/membership/membership_service.ts";

/** Membership of `n2`, which joins, and what it did with its links. */
function joining() {
  const links: string[] = [];
  const events: NodeEvent[] = [];
  const failures: ClusterError[] = [];
  const sent: Sent[] = [];
  const clock = new ManualClock();
  const came = { bytes: 0 };
  const note = (what: string) => (node: string) => void links.push(`${what} ${node.at(-1)}`);
  const peers = {
    send: (to: string, _: string, message: Sent["message"]) => {
      sent.push({ to, message });
      if (message.type as string === "hi") links.push(`hi ${to.at(-1)}`);
    },
    ...{ connect: note("connect"), disconnect: note("disconnect") },
    receivedFrom: () => came.bytes,
    ...{ closeData: note("close data"), forget: note("forget") },
  };
  const context = {
    id: idOf(2),
    ports: { clock, random: new SeededRandom(1) },
    events: { emit: (event: NodeEvent) => void events.push(event) },
    fail: (error: ClusterError) => void failures.push(error),
  };
  const service = new MembershipService(
    context as unknown as NodeContext,
    "lan",
    peers as unknown as PeerPool,
    {
      access: unsecured().access,
      calls: { call: () => Promise.resolve(null) },
      isVoter: () => false,
    },
  );
  const hear = (...gossip: unknown[]) =>
    service.step({ type: "message", from: idOf(1), message: { type: "gossip", gossip } });
  const take = () => links.splice(0);
  const { addressBook } = service;
  return { service, hear, take, events, failures, sent, clock, came, addressBook };
}

/** So many members are heard of, one after another: a message takes only a few. */
function crowd(hear: (record: MemberRecord) => void, count: number): void {
  for (let at = 0; at < count; at++) hear(recordOf(100 + at));
}

/** Only `n3` answers probes, including those that it relays to another member. */
function answerOnlyFromThird(service: MembershipService, sent: Sent[]): void {
  for (const { to, message } of sent.splice(0)) {
    const { type, sequence, target } = message as unknown as Record<string, string>;
    const isAnswered = to === idOf(3) && (type === "probe" || type === "probe-request");
    const ack = { type: "ack", sequence, target, gossip: [] };
    if (isAnswered) service.step({ type: "message", from: to, message: ack });
  }
}

/** As `joining`, once it has joined. */
function joined() {
  const played = joining();
  played.service.enter(idOf(99), { id: idOf(2), name: "n2", address: "10.0.0.1:2" });
  played.service.joined();
  return played;
}

Deno.test("the newer of two members dials, and the links of one that is gone are closed", () => {
  const { service, hear, take } = joined();
  hear(recordOf(1), recordOf(3));
  assertEquals(take(), ["connect 1"]);
  hear(recordOf(3, { state: "dead" }));
  assertEquals(take(), ["disconnect 3"]);
  service.step({ type: "remove", node: idOf(1) });
  assertEquals(take(), ["close data 1"]);
  service.stop();
});

Deno.test("an invalid message causes a warning that names its sender", () => {
  const { service, hear, events } = joined();
  hear(recordOf(1));
  assertEquals(events, []);
  hear({ ...recordOf(3), incarnation: -1 });
  const [warning, ...others] = events as { event: string; code: string; message: string }[];
  assertEquals([warning?.event, warning?.code, others], ["warning", "BAD_MESSAGE", []]);
  assertStringIncludes(warning?.message ?? "", "Rejected what n1 sent: ");
  service.stop();
});

Deno.test("a message to all goes to every other member that lives", () => {
  const { service, hear, take } = joined();
  hear(recordOf(1), recordOf(3), recordOf(4), recordOf(5));
  hear(recordOf(3, { state: "dead" }), recordOf(4, { state: "suspect" }));
  take();
  service.broadcast({ type: "hi" });
  assertEquals(take().toSorted(), ["hi 1", "hi 4", "hi 5"]);
  service.send(idOf(9), { type: "hi" });
  assertEquals(take(), []);
  service.stop();
});

Deno.test("a member says how long its probes take, and of itself that they take no time", () => {
  const { service, hear } = joined();
  hear(recordOf(1));
  const ask = (body: Json) => service.services["muster.rtt"]?.serve(body, undefined as never);
  assertEquals(ask({ to: "n2" }), { from: "n2", to: "n2", state: "alive", roundTripMs: 0 });
  assertEquals(ask({ to: "n1" }), { from: "n2", to: "n1", state: "alive", roundTripMs: null });
  for (const body of [null, {}, { to: "" }, { to: 5 }, { to: "n".repeat(301) }]) {
    assertEquals(assertThrows(() => ask(body), ClusterError).code, "BAD_REQUEST");
  }
  service.stop();
});

Deno.test("members are counted by state, and each is up or down; who left is neither", () => {
  const { service, hear } = joined();
  hear(recordOf(1), recordOf(3, { name: "web" }), recordOf(4), recordOf(5));
  hear(recordOf(3, { name: "web", state: "dead" }), recordOf(4, { state: "left" }));
  hear(recordOf(5, { state: "suspect" }), recordOf(6, { name: "web" }), recordOf(7));
  hear(recordOf(7, { state: "dead" }));
  const metrics = [...service.metrics()];
  const of = (wanted: string, label: string) =>
    Object.fromEntries(
      metrics.filter(([name]) => name === wanted)
        .map(([, value, labels]) => [labels?.[label], value]),
    );
  assertEquals(of("muster_members", "state"), { alive: 3, suspect: 1, dead: 2, left: 1 });
  assertEquals(of("muster_member_up", "name"), { n2: 1, n1: 1, web: 1, n5: 1, n7: 0 });
  assertEquals(of("muster_suspicions_total", "outcome"), { refuted: 0, dead: 2 });
  service.stop();
});

Deno.test("a node that joins knows nobody yet, and one that has left nobody any more", () => {
  const { service } = joining();
  assertEquals([service.members(), service.member(idOf(2)), service.cluster], [
    [],
    undefined,
    undefined,
  ]);
  assertEquals([service.health, service.counters], [0, {}]);
  assertEquals([...service.metrics()].map(([, value]) => value), [0, 0, 0, 0]);
  const codeOf = () => assertThrows(() => service.machine, ClusterError).code;
  assertEquals(codeOf(), "NOT_A_MEMBER");
  service.enter(idOf(99), { id: idOf(2), name: "n2", address: "10.0.0.1:2" });
  assertEquals([service.cluster, service.members().length], [idOf(99), 1]);
  service.stop();
  assertEquals(codeOf(), "SHUTTING_DOWN");
});

Deno.test("the peer pool can look up a member's address, and whether it is gone or left gracefully", () => {
  const { service, hear, addressBook } = joined();
  hear(recordOf(1), recordOf(3), recordOf(4), recordOf(5));
  hear(recordOf(3, { state: "dead" }), recordOf(4, { state: "left" }));
  hear(recordOf(5, { state: "suspect" }));
  const told = [1, 3, 4, 5, 9].map((n) => [
    addressBook.addressOf(idOf(n)),
    addressBook.isGone(idOf(n)),
    addressBook.hasLeftInOrder(idOf(n)),
  ]);
  assertEquals(told, [
    ["10.0.0.1:1", false, false],
    ["10.0.0.1:3", true, false],
    ["10.0.0.1:4", true, true],
    ["10.0.0.1:5", false, false],
    // Of whom nothing is known there may be something to hear.
    [undefined, false, false],
  ]);
  service.stop();
});

Deno.test("connections to all live members are opened only up to the size limit", () => {
  for (const [others, isLinked] of [[LINKS_TO_ALL - 1, true], [LINKS_TO_ALL, false]] as const) {
    const { service, hear, take } = joined();
    crowd(hear, others - 1);
    assertEquals(take(), []);
    hear(recordOf(1));
    assertEquals(take(), isLinked ? ["connect 1"] : [], `${others} others`);
    hear(recordOf(1, { state: "dead" }));
    assertEquals(take(), ["disconnect 1"]);
    service.stop();
  }
});

Deno.test("a member that refuses our dials, though others reach it, is a warning and gets no calls", () => {
  const { service, hear, events, sent } = joined();
  hear(recordOf(1, { services: ["greet"] }), recordOf(3, { services: ["greet"] }));
  const serving = () => service.directory.offering("greet").map((id) => Number(id.at(-1)));
  assertEquals(serving(), [1, 3]);
  const refuse = () => service.step({ type: "unreachable", node: idOf(1), kind: "refused" });
  refuse();
  const asked = sent.findLast(({ message }) => message.type === "probe-request");
  const { sequence } = asked?.message as { sequence: number };
  const ack = { type: "ack", sequence, target: idOf(1), gossip: [] };
  service.step({ type: "message", from: idOf(3), message: ack });
  assertEquals([serving(), events], [[3], []]);
  refuse();
  const [warning, ...others] = events as { event: string; code: string; message: string }[];
  assertEquals([warning?.event, warning?.code, others], ["warning", "UNREACHABLE", []]);
  assertStringIncludes(warning?.message ?? "", "cannot reach n1 at 10.0.0.1:1");
  service.stop();
});

for (
  const [bytes, what] of [
    [0, "carry nothing are closed"],
    [12_500, "are slow to carry much are left alone"],
    [-100, "have just been replaced are left alone"],
  ] as const
) {
  Deno.test(`links over which a member does not answer, though others reach it, and that ${what}`, () => {
    const { service, hear, take, events, sent, clock, came } = joined();
    hear(recordOf(1), recordOf(3));
    take();
    came.bytes = 100_000;
    for (let at = 100; at < 20_000; at += 100) {
      came.bytes += bytes;
      clock.advance(at);
      answerOnlyFromThird(service, sent);
    }
    const isLeftAlone = bytes !== 0;
    assertEquals(
      [take().includes("disconnect 1"), events.length],
      isLeftAlone ? [false, 0] : [true, 1],
    );
    assertEquals(service.member(idOf(1))?.isOutOfReach, !isLeftAlone);
    service.stop();
  });
}

Deno.test("subscribers are notified of a twin, a completed leave, and being forced out", () => {
  const heard: string[] = [];
  const listening = () => {
    const played = joined();
    played.service.onTwin.subscribe((address) => heard.push(`twin at ${address}`));
    played.service.onLeft.subscribe(() => heard.push("left"));
    return played;
  };
  const one = listening();
  one.hear(recordOf(2, { address: "10.0.0.9:2" }));
  one.service.step({ type: "leave" });
  assertEquals([heard, one.failures], [["twin at 10.0.0.9:2", "left"], []]);
  const other = listening();
  other.service.step({ type: "remove", node: idOf(2) });
  assertEquals(other.failures.map(({ code }) => code), ["REMOVED"]);
  assertEquals(heard.length, 2);
});

Deno.test("changes of this node's own record show in the directory at once", () => {
  const { service, hear } = joined();
  hear(recordOf(1, { services: ["greet"] }));
  assertEquals(service.directory.offering("greet"), [idOf(1)]);
  service.offer(["greet"]);
  assertEquals(service.directory.offering("greet").toSorted(), [idOf(1), idOf(2)]);
  assertEquals(service.directory.find("n2").id, idOf(2));
  service.step({ type: "readdress", name: "n2", address: "10.0.0.9:2", cause: "it moved" });
  assertEquals(service.directory.find("n2").address, "10.0.0.9:2");
  service.stop();
});

Deno.test("the parts above add their fields to the answer of a join, and read them from it", () => {
  const { service, hear, clock } = joined();
  hear(recordOf(1));
  const read: unknown[] = [];
  for (const name of ["a", "b"]) {
    service.addJoinAnswer({
      joinAnswer: () => ({ [name]: 1 }),
      readJoinAnswer: (answer) => void read.push(answer[name]),
    });
  }
  const answer = service.joinAnswer();
  assertEquals(answer.members.map(({ name }) => name), ["n2", "n1"]);
  assertEquals({ ...answer, members: [] } as unknown, { members: [], a: 1, b: 1 });
  service.readJoinAnswer({ a: 5, b: 6 });
  assertEquals(read, [5, 6]);
  clock.wallTime = () => clock.time + 1_000_000;
  clock.time = 500;
  assertEquals(service.wallTimeOf(200), 1_000_200);
  service.stop();
});

Deno.test("live members keep their metrics however many have died under other names", () => {
  const { service, hear } = joined();
  hear(recordOf(1));
  for (let number = 3; number <= 400; number++) {
    hear(recordOf(number));
    hear(recordOf(number, { state: "dead" }));
  }
  const told = [...service.metrics()].filter(([name]) => name === "muster_member_up")
    .map(([, value, labels]) => [labels?.["name"], value]);
  assertEquals([told.length, told.slice(0, 3), told.at(-1)], [
    256,
    [["n2", 1], ["n1", 1], ["n147", 0]],
    ["n400", 0],
  ]);
  service.stop();
});

Deno.test("per-member metrics, with round trips, are reported up to a limit", () => {
  for (const [others, named] of [[255, 256], [256, 0]] as const) {
    const { service, hear, sent, clock } = joined();
    crowd(hear, others);
    const count = (wanted: string) =>
      [...service.metrics()].filter(([name]) => name === wanted).length;
    assertEquals([count("muster_member_up"), count("muster_members")], [named, 4]);
    clock.advance(5_000);
    service.step({ type: "link-broken", node: idOf(100), kind: "reset" });
    const probe = sent.findLast(({ to, message }) => message.type === "probe" && to === idOf(100));
    const { sequence } = probe?.message as { sequence: number };
    clock.time += 250;
    const ack = { type: "ack", sequence, target: idOf(100), gossip: [] };
    service.step({ type: "message", from: idOf(100), message: ack });
    const trips = [...service.metrics()].filter(([name]) => name === "muster_round_trip_seconds");
    assertEquals(trips.map(([, seconds]) => seconds), named > 0 ? [0.25] : []);
    service.stop();
  }
});

function record(id: string, state: MemberState, tag = ""): MemberRecord {
  const tags: Record<string, string> = tag === "" ? {} : { tag };
  return { id, name: id, address: "127.0.0.1:1", incarnation: 1, state, tags, services: [] };
}

Deno.test("a join reply lists the replying node, then live members, then gone ones", () => {
  const records = [record("x", "left"), record("a", "alive"), record("y", "dead")];
  records.push(record("self", "alive"), record("b", "suspect"));
  const told = joinRecords(records, "self").map(({ id }) => id);
  assertEquals(told, ["self", "a", "b", "x", "y"]);
});

Deno.test("a thousand members that are gone do not hide one that lives", () => {
  const gone = Array.from({ length: 1_000 }, (_, index) => record(`x${index}`, "left"));
  const told = joinRecords([...gone, record("a", "alive"), record("self", "alive")], "self");
  assertEquals(told.length, JOINED_RECORDS);
  assertEquals(told.slice(0, 2).map(({ id }) => id), ["self", "a"]);
});

Deno.test("members with all the metadata that they may have fit one frame", () => {
  const large = Array.from(
    { length: 600 },
    (_, index) => record(`m${index}`, "alive", "\u20ac".repeat(1_300)),
  );
  const told = joinRecords([...large, record("self", "alive")], "self");
  assertEquals(told[0]?.id, "self");
  assert(told.length > 50);
  assert(new TextEncoder().encode(JSON.stringify(told)).length < FRAME_BYTES);
});

Deno.test("the answer of a join is filled to the last byte, and not past it", () => {
  const self = record("self", "alive");
  const sizeOf = (one: MemberRecord) => new TextEncoder().encode(JSON.stringify(one)).length;
  const left = SYNC_BYTES - sizeOf(self) - sizeOf(record("a", "alive", "x")) + 1;
  const told = (length: number) =>
    joinRecords([record("a", "alive", "x".repeat(length)), self], "self").length;
  assertEquals([told(left), told(left + 1)], [2, 1]);
});

Deno.test("withdrawing 1,000 services one by one changes the record at most 65 times", () => {
  const { service, clock } = joined();
  const names = Array.from({ length: 1_000 }, (_, at) => `s${at}`);
  const own = () => service.record(idOf(2)) as MemberRecord;
  service.offer(names);
  const before = own().incarnation;
  service.offer(names.slice(1));
  clock.advance(clock.now() + 100);
  assertEquals(own().services, names.slice(1, 65));
  for (let at = 2; at <= names.length; at++) service.offer(names.slice(at));
  assertEquals(own().services, []);
  assert(own().incarnation - before <= 1 + 65, `${own().incarnation - before} changes`);
  service.stop();
});

Deno.test("stopping cancels a pending check of a silent member's connections", () => {
  for (let stopAt = 500; stopAt < 10_000; stopAt += 500) {
    const { service, hear, sent, clock } = joined();
    hear(recordOf(1), recordOf(3));
    for (let at = 100; at <= stopAt; at += 100) {
      clock.advance(at);
      answerOnlyFromThird(service, sent);
    }
    service.stop();
    assertEquals(clock.due, [], `stopped at ${stopAt} ms`);
  }
});
