import { assertEquals, assertThrows } from "@std/assert";
import {
  type MembershipEffect,
  type MembershipInput,
  PROFILES,
} from "../../../../lib/cluster/membership/swim/mod.ts";
import { LINKS_TO_ALL } from "../../../../lib/base/core/mod.ts";
import { LEAVE_WITNESSES } from "../../../../lib/cluster/membership/swim/limits.ts";
import { eventsOf, PlayedMachine, sendsOf } from "./played_machine.ts";
import { idOf, numberOf, recordOf } from "./records.ts";

const { leaveRetryMs, leaveTimeoutMs } = PROFILES.lan;

/** What came of a leave, if it is over: who acknowledged it, of how many. */
function leftIn(effects: readonly MembershipEffect[]): [confirmed: number, asked: number][] {
  return effects.flatMap((effect) =>
    effect.type === "left" ? [[effect.confirmed, effect.asked] as [number, number]] : []
  );
}

/** A member that begins to leave, and whom it tells. */
function leaving(peers: number) {
  const played = new PlayedMachine(peers);
  const told = (effects: readonly MembershipEffect[]) =>
    sendsOf(effects, "leave").map(({ to }) => numberOf(to)).toSorted();
  const begun = played.input({ type: "leave" });
  const { incarnation } = played.machine.self();
  const ack = (from: number, fields: object = {}) =>
    played.receive(from, { type: "leave-ack", incarnation, leaving: false, ...fields });
  return { played, told, begun, ack };
}

Deno.test("a member has left once all others have said that they know it", () => {
  const { played, told, begun, ack } = leaving(3);
  assertEquals([told(begun), leftIn(begun)], [[2, 3, 4], []]);
  assertEquals(leftIn(ack(2)), []);
  // An answer to an earlier leave is none to this one.
  assertEquals(leftIn(ack(3, { incarnation: 1 })), []);
  assertEquals(leftIn(ack(3)), []);
  assertEquals(leftIn(ack(4)), [[3, 3]]);
  assertEquals([played.input({ type: "tick" }), played.hear(2, recordOf(9))], [[], []]);
});

Deno.test("a silent member is told of a leave again and again, for as long as the leave may take", () => {
  const { played, told, ack } = leaving(2);
  ack(2);
  // It is there: it answers probes.
  const wait = (ms: number) => played.wait(ms, played.answering());
  assertEquals(told(wait(leaveRetryMs - 1)), []);
  assertEquals(told(wait(1)), [3]);
  const rest = leaveTimeoutMs - leaveRetryMs;
  assertEquals(leftIn(wait(rest - 1)), []);
  assertEquals(leftIn(wait(1)), [[1, 2]]);
});

Deno.test("a leave does not wait for a member that dies, and a leaving member is no witness", () => {
  const dying = leaving(2);
  assertEquals(leftIn(dying.ack(2)), []);
  assertEquals(leftIn(dying.played.hear(2, recordOf(3, { state: "dead" }))), [[1, 2]]);
  const all = leaving(2);
  all.ack(2, { leaving: true });
  assertEquals(leftIn(all.ack(3, { leaving: true })), [[0, 2]]);
  // A suspect is told, and not waited for once somebody else knows it.
  const doubtful = new PlayedMachine(2);
  doubtful.hear(2, recordOf(3, { state: "suspect", by: [idOf(2)] }));
  const begun = doubtful.input({ type: "leave" });
  assertEquals(sendsOf(begun, "leave").length, 2);
  assertEquals(sendsOf(doubtful.wait(leaveRetryMs), "leave").length, 2);
  const { incarnation } = doubtful.machine.self();
  const ack = { type: "leave-ack", incarnation, leaving: false };
  assertEquals(leftIn(doubtful.receive(2, ack)), [[1, 2]]);
});

Deno.test("a member that is alone has left at once, and one that has begun does not begin again", () => {
  const alone = new PlayedMachine(0);
  assertEquals(leftIn(alone.input({ type: "leave" })), [[0, 0]]);
  const { played, told } = leaving(2);
  assertEquals(told(played.input({ type: "leave" })), []);
});

Deno.test("a leaving member sends nothing for metadata changes, disconnects or admissions", () => {
  const { played } = leaving(2);
  const before = played.machine.self();
  const inputs: MembershipInput[] = [
    { type: "describe", services: ["greet"] },
    { type: "readdress", name: "other", address: "10.0.0.9:1", cause: "it moved" },
    { type: "link-broken", node: idOf(2), kind: "reset" },
  ];
  for (const input of inputs) {
    assertEquals(sendsOf(played.input(input)), [], input.type);
    assertEquals(played.machine.self(), before, input.type);
  }
  const admitted = played.input({ type: "admit", member: recordOf(9) });
  assertEquals(sendsOf(admitted), []);
});

Deno.test("a member's own update goes to all, with its next incarnation", () => {
  const played = new PlayedMachine(2);
  const { incarnation } = played.machine.self();
  const told = (input: MembershipInput) =>
    sendsOf(played.input(input)).filter(({ message }) => message.gossip[0]?.id === idOf(1)).length;
  assertEquals(told({ type: "describe", tags: { zone: "a" } }), 2);
  assertEquals(told({ type: "describe", services: ["greet"], isUndialable: true }), 2);
  const self = played.machine.self();
  assertEquals([self.tags, self.services, self.isUndialable, self.incarnation], [
    { zone: "a" },
    ["greet"],
    true,
    incarnation + 2,
  ]);
  played.input({ type: "describe", isUndialable: false });
  assertEquals(played.machine.self().isUndialable, false);
  const moved = { type: "readdress", name: "x", address: "10.0.0.9:1", cause: "it moved" } as const;
  assertEquals(eventsOf(played.input(moved)).map(({ type, cause }) => [type, cause]), [
    ["updated", "it moved"],
  ]);
  assertEquals([played.machine.self().name, played.machine.memberByName("x")?.isSelf], ["x", true]);
});

Deno.test("a member refuses its own update if others would reject it", () => {
  const played = new PlayedMachine(1);
  const before = played.machine.self();
  const tags = { big: "x".repeat(10_000) };
  assertThrows(() => played.input({ type: "describe", tags }), RangeError, "Invalid tags");
  const wrong = { type: "readdress", name: "", address: "10.0.0.9:1", cause: "it moved" } as const;
  assertThrows(() => played.input(wrong), TypeError, "Invalid name");
  assertEquals(played.machine.self(), before);
  const { name, address } = before;
  const same = played.input({ type: "readdress", name, address, cause: "nothing is new" });
  assertEquals([same, played.machine.self().incarnation], [[], before.incarnation]);
});

Deno.test("a member that is let in is told to all, and a stranger's record is refused with the reason", () => {
  const played = new PlayedMachine(2);
  const effects = played.input({ type: "admit", member: recordOf(9) });
  const told = sendsOf(effects).filter(({ message }) => message.gossip[0]?.id === idOf(9));
  assertEquals(told.map(({ to }) => numberOf(to)).toSorted().slice(0, 2), [2, 3]);
  const joined = played.input({ type: "join", members: [recordOf(10), "odd"], through: idOf(2) });
  assertEquals(joined.filter(({ type }) => type === "rejected").length, 1);
  assertEquals([played.state(9), played.state(10)], ["alive", "alive"]);
  assertEquals(
    sendsOf(joined).some(({ to, message }) => to === idOf(2) && message.type.startsWith("sync")),
    true,
  );
});

Deno.test("a leave goes to all members up to the size limit, and to a few above it", () => {
  const few = leaving(LINKS_TO_ALL - 1);
  assertEquals(few.told(few.begun).length, LINKS_TO_ALL - 1);
  const { told, begun } = leaving(LINKS_TO_ALL);
  assertEquals(told(begun).length, LEAVE_WITNESSES);
});
