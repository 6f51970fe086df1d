import { assertEquals } from "@std/assert";
import type { MemberRecord } from "../../../../lib/cluster/membership/swim/mod.ts";
import { eventsOf, PlayedMachine, sendsOf } from "./played_machine.ts";
import { idOf, numberOf, recordOf } from "./records.ts";

/** What `n2` says of `n3`, one after the other, and what the node tells its parts of the last. */
function told(...claims: Partial<MemberRecord>[]) {
  const played = new PlayedMachine(2);
  const events = claims.map((claim, at) =>
    eventsOf(played.hear(2, recordOf(3, { incarnation: at + 2, ...claim })))
  );
  return (events.at(-1) ?? []).map(({ type, previous, cause, by }) =>
    [type, previous, cause, by.map(numberOf)] as const
  );
}

Deno.test("each change of a member emits an event with its type, cause and reporters", () => {
  const refused = { by: [idOf(2)], refused: [idOf(2)] };
  const table: [claims: Partial<MemberRecord>[], event: unknown[] | undefined][] = [
    [[{}], undefined],
    [[{ state: "suspect" }], ["suspect", "alive", "it does not answer, n2 said", [2]]],
    [[{ state: "suspect", ...refused }], [
      ...["suspect", "alive", "nothing answers at its address, n2 said"],
      [2],
    ]],
    [[{ state: "dead", cause: "its connection broke" }], ["dead", "alive", "its connection broke", [
      2,
    ]]],
    [[{ state: "left" }], ["left", "alive", "it left gracefully", [2]]],
    [[{ state: "suspect" }, {}], ["alive", "suspect", "reported by n2", [2]]],
    [[{ state: "dead" }, {}], ["alive", "dead", "reported by n2", [2]]],
    [[{ state: "left" }, {}], ["joined", "left", "reported by n2", [2]]],
    [[{ state: "left", forced: true, cause: "an operator" }], [
      ...["removed", "alive", "an operator"],
      [2],
    ]],
    [[{ name: "other" }], ["updated", "alive", "reported by n2", [2]]],
    [[{ address: "10.0.0.9:3" }], ["updated", "alive", "reported by n2", [2]]],
    [[{ undialable: true }], ["updated", "alive", "reported by n2", [2]]],
    [[{ tags: { zone: "a" } }], ["updated", "alive", "reported by n2", [2]]],
    [[{ services: ["greet"] }], ["updated", "alive", "reported by n2", [2]]],
  ];
  for (const [claims, event] of table) {
    assertEquals(
      told(...claims) as unknown[],
      event === undefined ? [] : [event],
      JSON.stringify(claims),
    );
  }
});

Deno.test("a newly learned member emits an event only if it is live", () => {
  const played = new PlayedMachine(2);
  const types = (record: MemberRecord) =>
    eventsOf(played.hear(2, record)).map(({ type, previous }) => [type, previous]);
  assertEquals(types(recordOf(7)), [["joined", undefined]]);
  assertEquals(types(recordOf(8, { state: "suspect" })), [["joined", undefined]]);
  assertEquals(types(recordOf(9, { state: "dead" })), []);
  assertEquals(played.state(9), "dead");
});

Deno.test("known accusers count, or else the member that names them", () => {
  const accusers = (by: string[]) => told({ state: "suspect", by }).map(([, , , who]) => who);
  assertEquals(accusers([idOf(2), idOf(99)]), [[2]]);
  assertEquals(accusers([idOf(99)]), [[2]]);
  // Nobody accuses itself.
  assertEquals(accusers([idOf(3)]), [[2]]);
});

Deno.test("the newer of two members at one address is there, and the other one dead", () => {
  const address = "10.0.0.1:3";
  const played = new PlayedMachine(2);
  const newer = eventsOf(played.hear(2, recordOf(7, { address })));
  assertEquals(newer.map(({ type, member, cause }) => [type, member.name, cause]), [
    ["dead", "n3", "n7 replaced it at its address"],
    ["joined", "n7", "reported by n2"],
  ]);
  const late = played.hear(2, recordOf(5, { address }));
  assertEquals([played.state(5), played.state(7)], ["dead", "alive"]);
  // Should it be there all the same, it hears who has its address.
  const heard = sendsOf(late, "gossip").filter(({ to }) => to === idOf(5));
  assertEquals(heard.map(({ message }) => message.gossip[0]?.id), [idOf(7)]);
});

Deno.test("a helper's answer counts for the probe that it was asked for, and from it alone", () => {
  const played = new PlayedMachine(5);
  const broken = played.input({ type: "link-broken", node: idOf(2), kind: "reset" });
  const [request] = sendsOf(broken, "probe-request");
  if (request?.message.type !== "probe-request") throw new Error("no helper was asked");
  const { to, message: { sequence, target } } = request;
  const asked = new Set(sendsOf(broken, "probe-request").map((each) => each.to));
  const stranger = [3, 4, 5, 6].map(idOf).find((id) => !asked.has(id)) as string;
  const nack = (from: string, about: string) =>
    played.receive(numberOf(from), { type: "nack", sequence, target: about, refused: true })
      .filter(({ type }) => type === "rejected").length;
  assertEquals([nack(stranger, target), nack(to, stranger), played.state(2)], [1, 1, "alive"]);
  assertEquals([nack(to, target), played.state(2)], [0, "suspect"]);
});

Deno.test("a machine begins with nothing counted, and counts what it suspects", () => {
  const played = new PlayedMachine(0);
  const { sent, received, ...counts } = played.machine.counters();
  const of = (given: object) => [...new Set(Object.values(given))];
  assertEquals([of(sent), of(received), of(counts)], [[0], [0], [0]]);
  const two = new PlayedMachine(1);
  while (two.machine.counters().probeFailures === 0) two.wait(10);
  const { suspicions, deaths, probeFailures } = two.machine.counters();
  assertEquals([suspicions, deaths, probeFailures], [1, 0, 1]);
  // Nobody can say whose fault a silence of the only other is.
  assertEquals(two.machine.healthScore(), 1);
});

Deno.test("a node that was stopped says so once, with its next incarnation and for how long", () => {
  const played = new PlayedMachine(2);
  played.wait(1_000, played.answering());
  const { incarnation } = played.machine.self();
  const next = played.machine.nextDeadline() ?? 0;
  played.now = next + 7_000;
  played.input({ type: "tick" });
  const { incarnation: now, stalledMs } = played.machine.selfRecord();
  assertEquals([now, stalledMs], [incarnation + 1, 7_000]);
  played.input({ type: "describe", services: ["greet"] });
  assertEquals(played.machine.selfRecord().stalledMs, undefined);
});

Deno.test("a member that loses its name is told to whom, and whether it was given away meanwhile", () => {
  const reason = (winner: Partial<MemberRecord>) => {
    const played = new PlayedMachine(2, { self: 5 });
    const effects = played.hear(2, recordOf(3, { name: "n5", incarnation: 2, ...winner }));
    return effects.flatMap((effect) => effect.type === "forced-out" ? [effect.reason] : []);
  };
  const advice = "choose another with --name, or stop that node first";
  assertEquals(reason({}), [`the member at 10.0.0.1:3 has the name n5 too; ${advice}`]);
  assertEquals(reason({ replaces: [idOf(5)] }), [
    "the name n5 was given to the node at 10.0.0.1:3 while this one was considered dead; " + advice,
  ]);
});

Deno.test("a member hears of its removal from the node that removes it, unless it is gone already", () => {
  for (const [state, isTold] of [["alive", true], ["dead", false], ["left", false]] as const) {
    const played = new PlayedMachine(3);
    played.hear(2, recordOf(3, { incarnation: 9, state }));
    const sends = sendsOf(played.input({ type: "remove", node: idOf(3) }));
    assertEquals(sends.some(({ to }) => to === idOf(3)), isTold, state);
    assertEquals(sends.some(({ to }) => to === idOf(2)), true, state);
  }
});

Deno.test("a node's own history begins with its start", () => {
  const { machine } = new PlayedMachine(1);
  assertEquals(machine.history(idOf(1)).map(({ cause, by }) => [cause, by]), [["started", []]]);
});
