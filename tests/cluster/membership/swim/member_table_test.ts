import { assertEquals } from "@std/assert";
import { GONE_MEMBERS, NEWCOMER_MS } from "../../../../lib/cluster/membership/swim/limits.ts";
import { type MembershipEffect, PROFILES } from "../../../../lib/cluster/membership/swim/mod.ts";
import { eventsOf, PlayedMachine, sendsOf } from "./played_machine.ts";
import { idOf, numberOf, recordOf } from "./records.ts";

function rejections(effects: readonly MembershipEffect[]): number {
  return effects.filter(({ type }) => type === "rejected").length;
}

/** Who was sent a record of that member, beside the news that rides on other messages. */
function toldOf(effects: readonly MembershipEffect[], n: number): number[] {
  return sendsOf(effects, "gossip").filter(({ message }) => message.gossip[0]?.id === idOf(n))
    .map(({ to }) => numberOf(to)).toSorted();
}

Deno.test("in a secured cluster, gossip alone cannot remove a member", () => {
  const removed = new Set([idOf(4)]);
  const played = new PlayedMachine(3, { isRemoved: (id) => removed.has(id) });
  played.hear(2, recordOf(5, { state: "dead" }));
  const claim = (n: number) =>
    rejections(played.hear(2, recordOf(n, { state: "left", forced: true, incarnation: 9 })));
  // Of one that lives it is a lie; of one that is gone, or was never here, it is no news.
  assertEquals([1, 3, 5, 9].map(claim), [1, 1, 0, 0]);
  assertEquals([played.state(3), played.state(5), played.state(9)], ["alive", "dead", undefined]);
  assertEquals(claim(4), 0);
  assertEquals(played.machine.member(idOf(4))?.removed, true);
});

Deno.test("in a secured cluster, no record can take a member's name or address", () => {
  const played = new PlayedMachine(3, { isRemoved: () => false });
  for (const [n, of] of [[7, 1], [8, 3]] as const) {
    const address = `10.0.0.1:${of}`;
    const effects = [
      ...played.hear(2, recordOf(n, { address })),
      ...played.hear(2, recordOf(n + 10, { name: `n${of}`, replaces: [idOf(of)] })),
    ];
    assertEquals(effects.filter(({ type }) => type === "forced-out"), []);
  }
  // Whether those are there at all shows when they are probed.
  assertEquals([1, 3, 7, 8, 17, 18].map((n) => played.state(n)), Array(6).fill("alive"));
  // Who lets a node in has seen that the one before it is gone.
  const member = recordOf(9, { address: "10.0.0.1:2" });
  played.input({ type: "admit", member });
  assertEquals([played.state(2), played.state(9)], ["dead", "alive"]);
});

Deno.test("in a secured cluster, a new member yields its name to an older one that contacts it", () => {
  const forcedOut = (effects: readonly MembershipEffect[]) =>
    effects.flatMap((effect) => effect.type === "forced-out" ? [effect.code] : []);
  const namesake = (n: number) => recordOf(n, { name: "n5" });
  const table: [from: number, of: number, afterMs: number, codes: string[]][] = [
    [4, 4, 0, ["NAME_TAKEN"]],
    // The word of others is not enough, a newer one gives way itself, and who has settled stays.
    [2, 4, 0, []],
    [9, 9, 0, []],
    [4, 4, NEWCOMER_MS, []],
  ];
  for (const [from, of, afterMs, codes] of table) {
    const played = new PlayedMachine(2, { self: 5, isRemoved: () => false });
    played.now += afterMs;
    assertEquals(forcedOut(played.hear(from, namesake(of))), codes, `${from} of ${of}`);
  }
  // The one that keeps the name tells the other so itself.
  const played = new PlayedMachine(2, { self: 5, isRemoved: () => false });
  assertEquals(toldOf(played.hear(2, namesake(9)), 5), [9]);
  assertEquals(toldOf(played.hear(2, namesake(4)), 5), []);
  const before = recordOf(8, { name: "n5", address: "10.0.0.1:5" });
  assertEquals(toldOf(played.hear(2, before), 5), []);
});

Deno.test("gossip cannot introduce a node that the cluster has not admitted", () => {
  const played = new PlayedMachine(3, { isRemoved: () => false, wasLetIn: (id) => id !== idOf(8) });
  played.hear(2, recordOf(7), recordOf(8));
  assertEquals([played.state(7), played.state(8)], ["alive", undefined]);
  played.hear(8, recordOf(8));
  assertEquals(played.state(8), "alive");
  // Who was removed is forgotten by the cluster, and known to its members as gone.
  const after = new PlayedMachine(3, { isRemoved: () => true, wasLetIn: () => false });
  after.hear(2, recordOf(9, { state: "left", forced: true }));
  assertEquals(after.state(9), "left");
});

Deno.test("an old accusation is answered to a member that lives, and to nobody else", () => {
  const played = new PlayedMachine(4);
  played.hear(2, recordOf(2, { incarnation: 5 }));
  played.hear(2, recordOf(4, { state: "dead" }));
  const accused = recordOf(2, { state: "suspect", incarnation: 3 });
  assertEquals([3, 4, 9].map((from) => toldOf(played.hear(from, accused), 2)), [[3], [], []]);
  // Nor is what is no accusation, or what a member says of itself.
  assertEquals(toldOf(played.hear(3, recordOf(2, { incarnation: 3 })), 2), []);
});

Deno.test("a member that we hold for dead is told so, once a probe timeout", () => {
  const played = new PlayedMachine(3);
  played.hear(2, recordOf(3, { state: "dead" }));
  // Until that is news to nobody any more.
  played.wait(10_000, played.answering(3));
  const told = () => toldOf(played.hear(3), 3);
  assertEquals([told(), told()], [[3], []]);
  played.now += PROFILES.lan.probeTimeoutMs - 1;
  assertEquals(told(), []);
  played.now += 1;
  assertEquals(told(), [3]);
});

Deno.test("a new incarnation alone adds to a member's history, but emits no event", () => {
  const played = new PlayedMachine(2);
  const steps = () => played.machine.history(idOf(2)).length;
  const before = steps();
  assertEquals(eventsOf(played.hear(2, recordOf(2, { incarnation: 2 }))), []);
  assertEquals(steps(), before + 1);
  played.hear(3, recordOf(2, { incarnation: 2 }));
  assertEquals(steps(), before + 1);
  const news = eventsOf(played.hear(2, recordOf(2, { incarnation: 3, services: ["greet"] })));
  assertEquals(news.map(({ type, previous }) => [type, previous]), [["updated", "alive"]]);
});

Deno.test("consecutive changes of metadata take one entry of a member's history", () => {
  const played = new PlayedMachine(2);
  const before = played.machine.history(idOf(2));
  for (let incarnation = 2; incarnation <= 65; incarnation++) {
    played.hear(2, recordOf(2, { incarnation, services: [`s${incarnation}`] }));
  }
  const after = played.machine.history(idOf(2));
  assertEquals([after.slice(0, -1), after.at(-1)?.incarnation], [[...before], 65]);
});

Deno.test("a member that is forgotten to make room for another is reported", () => {
  const played = new PlayedMachine(1);
  const forgotten: string[] = [];
  for (let n = 10; n < 12 + GONE_MEMBERS; n++) {
    const gone = recordOf(n, { state: "dead", incarnation: 2 });
    for (
      const { type, member } of eventsOf([...played.hear(2, recordOf(n)), ...played.hear(2, gone)])
    ) {
      if (type === "forgotten") forgotten.push(member.name);
    }
  }
  assertEquals(forgotten, ["n10", "n11"]);
});

Deno.test("a member that only others reach is out of reach until it is heard, and that is told", () => {
  const played = new PlayedMachine(3);
  const refused = played.input({ type: "unreachable", node: idOf(2), kind: "refused" });
  const request = sendsOf(refused, "probe-request")[0];
  if (request?.message.type !== "probe-request") throw new Error("no helper was asked");
  const reached = (effects: readonly MembershipEffect[]) =>
    effects.filter(({ type }) => type === "reach").length;
  assertEquals(reached(played.ack(request.to, request.message.sequence, idOf(2))), 1);
  assertEquals(played.machine.member(idOf(2))?.isOutOfReach, true);
  assertEquals([reached(played.hear(2)), reached(played.hear(2))], [1, 0]);
  assertEquals(played.machine.member(idOf(2))?.isOutOfReach, false);
});

Deno.test("a suspicion counts as refused only those whom the address has refused", () => {
  const played = new PlayedMachine(5);
  const suspect = (n: number, ...refused: number[]) =>
    recordOf(n, { state: "suspect", by: [idOf(2), idOf(3)], refused: refused.map(idOf) });
  played.hear(2, suspect(5, 2), suspect(6, 2, 3));
  assertEquals([played.state(5), played.state(6)], ["suspect", "dead"]);
});

Deno.test("refused dials of a member's old address do not count against its new one", () => {
  const isOutOfReach = (changes: object) => {
    const played = new PlayedMachine(3);
    played.input({ type: "unreachable", node: idOf(2), kind: "refused" });
    played.hear(3, recordOf(2, { incarnation: 2, ...changes }));
    return played.machine.member(idOf(2))?.isOutOfReach;
  };
  assertEquals([isOutOfReach({}), isOutOfReach({ address: "10.0.0.9:2" })], [true, false]);
});

Deno.test("a name means who lives, or else the last of that name that went", () => {
  const played = new PlayedMachine(3);
  const found = (name: string) => played.machine.memberByName(name)?.id;
  played.hear(2, recordOf(8, { name: "web" }), recordOf(9, { name: "db" }));
  assertEquals([found("web"), found("nobody")], [idOf(8), undefined]);
  played.hear(
    2,
    recordOf(8, { name: "web", state: "dead" }),
    recordOf(9, { name: "db", state: "left" }),
  );
  played.hear(2, recordOf(7, { name: "web" }));
  played.hear(2, recordOf(7, { name: "web", state: "dead" }));
  assertEquals([found("web"), found("db")], [idOf(7), idOf(9)]);
});

Deno.test("a member that leaves also tells those that have just left, since they may wait for it", () => {
  const toldAfter = (agoMs: number) => {
    const played = new PlayedMachine(2);
    played.hear(3, recordOf(3, { state: "left", incarnation: 2 }));
    played.now += agoMs;
    return sendsOf(played.input({ type: "leave" })).some(({ to, message }) =>
      to === idOf(3) && message.gossip[0]?.state === "left"
    );
  };
  const { leaveTimeoutMs } = PROFILES.lan;
  assertEquals([toldAfter(leaveTimeoutMs), toldAfter(leaveTimeoutMs + 1)], [true, false]);
});
