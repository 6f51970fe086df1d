import { assert, assertEquals } from "@std/assert";
import { GOSSIP_RECORDS } from "../../../../lib/base/core/mod.ts";
import { INDIRECT_ACKS, RELAYS_MAX } from "../../../../lib/cluster/membership/swim/limits.ts";
import { type MembershipInput, PROFILES } from "../../../../lib/cluster/membership/swim/mod.ts";
import { parseMessage } from "../../../../lib/cluster/membership/swim/parse.ts";
import { PlayedMachine, sendsOf, type Sent } from "./played_machine.ts";
import { idOf, recordOf } from "./records.ts";

Deno.test("a message's record limit includes the accused recipient's own record", () => {
  const played = new PlayedMachine(3 * GOSSIP_RECORDS);
  // Somebody is accused: its next probe begins with that word, and news fills up the rest.
  played.hear(2, recordOf(3, { state: "suspect", by: [idOf(2)] }));
  const counts = new Set<number>();
  let isAccusedTold = false;
  let incarnation = 1;
  played.wait(10_000, ({ to, message }) => {
    const { type, gossip } = message;
    counts.add(gossip.length);
    const taken = parseMessage(JSON.parse(JSON.stringify(message)));
    assert(taken.ok && taken.value.refusals.length === 0, JSON.stringify(taken));
    isAccusedTold ||= to === idOf(3) && gossip[0]?.id === idOf(3);
    if (type === "probe" && to !== idOf(3)) played.ack(to, message.sequence);
    // There is always more news than one message takes.
    incarnation++;
    const news = Array.from(
      { length: GOSSIP_RECORDS },
      (_, at) => recordOf(at + 4, { incarnation }),
    );
    played.hear(2, ...news);
  });
  assert(isAccusedTold, "the accused was not told");
  assertEquals(Math.max(...counts), GOSSIP_RECORDS);
});

Deno.test("connections are replaced exactly at the limit of indirect acks", () => {
  const played = new PlayedMachine(4);
  let relayed = 0;
  const relinkedAt: number[] = [];
  played.wait(30_000, ({ to, message }) => {
    if (message.type === "probe" && to !== idOf(3)) played.ack(to, message.sequence);
    if (message.type !== "probe-request") return;
    // The helper reaches whom we do not.
    relayed++;
    const effects = played.ack(to, message.sequence, message.target);
    // Three helpers answer for each probe: the first ack ends it.
    if (effects.some((effect) => effect.type === "relink")) relinkedAt.push(relayed);
  });
  const probesOf = (acks: number) => Math.ceil(acks / 3);
  assertEquals(relinkedAt.slice(0, 3).map(probesOf), [1, 2, 3].map((n) => n * INDIRECT_ACKS));
});

Deno.test("a member that has left does nothing more, whatever it is told", () => {
  const inputs: MembershipInput[] = [
    { type: "tick" },
    { type: "leave" },
    { type: "admit", member: recordOf(9) },
    { type: "remove", node: idOf(2) },
    { type: "describe", services: ["echo"] },
    { type: "readdress", name: "other", address: "10.0.0.9:1", cause: "a test" },
    { type: "link-broken", node: idOf(2), kind: "closed" },
    { type: "unreachable", node: idOf(2), kind: "refused" },
    { type: "join", members: [recordOf(9)] },
    {
      type: "message",
      from: idOf(2),
      message: { type: "probe", sequence: 1, target: idOf(1), gossip: [] },
    },
    {
      type: "message",
      from: idOf(2),
      message: { type: "gossip", gossip: [recordOf(1, { state: "suspect", incarnation: 9 })] },
    },
  ];
  const played = new PlayedMachine(3);
  const effects = [...played.input({ type: "leave" }), ...played.wait(20_000)];
  assertEquals(effects.filter(({ type }) => type === "left").length, 1);
  const before = JSON.stringify(played.machine.members());
  for (const input of inputs) {
    played.now += 1_000;
    assertEquals(played.input(input), [], JSON.stringify(input));
  }
  assertEquals(JSON.stringify(played.machine.members()), before);
});

Deno.test("a node that hears in the answer to its join that it was removed says nothing to the others", () => {
  const played = new PlayedMachine(0);
  const members = [recordOf(2), recordOf(1, { state: "left", forced: true })];
  const effects = played.input({ type: "join", members });
  assertEquals(effects.filter(({ type }) => type === "send"), []);
  assertEquals(effects.some(({ type }) => type === "forced-out"), true, JSON.stringify(effects));
  assertEquals(played.wait(20_000).filter(({ type }) => type === "send"), []);
});

Deno.test("invalid claims are rejected with the reason, and change nothing", () => {
  /** A member that probes the third for the second, and the number of that probe. */
  const helping = () => {
    const played = new PlayedMachine(4);
    const request = { type: "probe-request", sequence: 77, target: idOf(3) };
    const [relayed] = sendsOf(played.receive(2, request), "probe");
    return { played, sequence: relayed?.message.type === "probe" ? relayed.message.sequence : NaN };
  };
  const { sequence } = helping();
  const table: [from: number, message: object, reason: string][] = [
    [1, { type: "gossip" }, "a message from ourselves"],
    [2, { type: "probe", sequence: 1, target: idOf(3) }, `a probe of ${idOf(3)}, who is not here`],
    [2, { type: "leave", member: recordOf(3, { state: "left" }) }, "a leave of n3"],
    [2, { type: "leave", member: recordOf(2) }, "a leave of n2"],
    [
      2,
      { type: "leave", member: recordOf(2, { state: "left", forced: true }) },
      "a leave by force",
    ],
    [4, { type: "ack", sequence, target: idOf(4) }, "ack of a probe of n3"],
  ];
  for (const [from, message, reason] of table) {
    const { played } = helping();
    const before = played.machine.members();
    const rejected = played.receive(from, { gossip: [], ...message })
      .flatMap((effect) => effect.type === "rejected" ? [[effect.from, effect.reason]] : []);
    assertEquals(rejected, [[idOf(from), reason]]);
    assertEquals(played.machine.members(), before);
    // The one that was asked answers after all.
    const carried = played.receive(3, { type: "ack", sequence, target: idOf(3), gossip: [] });
    assertEquals(sendsOf(carried, "ack").map(({ to }) => to), [idOf(2)]);
  }
});

Deno.test("a member that is asked to probe this very node for another answers at once", () => {
  const played = new PlayedMachine(2);
  const request = { type: "probe-request", sequence: 77, target: idOf(1), gossip: [] };
  const [ack, ...more] = sendsOf(played.receive(2, request), "ack");
  assertEquals([ack?.to, more], [idOf(2), []]);
  assertEquals(ack?.message.type === "ack" && [ack.message.sequence, ack.message.target], [
    77,
    idOf(1),
  ]);
});

Deno.test("no empty gossip is sent, even if updates run out during a round", () => {
  const played = new PlayedMachine(8);
  played.wait(10_000, played.answering());
  const told: number[] = [];
  const note = ({ message: { type, gossip } }: Sent) => {
    if (type === "gossip") told.push(gossip.length);
  };
  for (let incarnation = 2; incarnation < 40; incarnation++) {
    sendsOf(played.hear(2, recordOf(3, { incarnation, services: [`s${incarnation}`] }))).forEach(
      note,
    );
    // At another moment between two probes each time, which carry news, too.
    played.wait(2_000 + 37 * incarnation, (sent) => {
      played.answering()(sent);
      note(sent);
    });
  }
  assertEquals([told.length > 3 * 38, new Set(told)], [true, new Set([1])]);
});

Deno.test("only probes of gone members are marked as reconnects", () => {
  const played = new PlayedMachine(3);
  const effects = [
    ...played.hear(3, recordOf(2, { state: "dead" })),
    ...played.input({ type: "describe", services: ["echo"] }),
    // Who holds a member for dead is told better, and so is who is unknown.
    ...played.hear(4, recordOf(1, { state: "suspect" })),
    ...played.receive(9, { type: "probe", sequence: 1, target: idOf(1) }),
    ...played.wait(20_000, played.answering(2)),
  ];
  const sends = effects.filter((effect) => effect.type === "send");
  const isSearch = ({ to, message }: Sent) => to === idOf(2) && message.type === "probe";
  assertEquals(sends.filter((sent) => sent.isReconnect), sends.filter(isSearch));
  assertEquals(sends.some(isSearch), true);
});

Deno.test("with no helpers, a failed probe worsens the local health score", () => {
  const played = new PlayedMachine(1);
  while (played.state(2) === "alive") played.wait(10);
  assertEquals(played.machine.healthScore(), 1);
});

Deno.test("a helper has a bounded number of probes under way, and room again when they are over", () => {
  const played = new PlayedMachine(3);
  let sequence = 0;
  const ask = () => {
    const request = { type: "probe-request", sequence: ++sequence, target: idOf(3) };
    return sendsOf(played.receive(2, request)).map(({ message }) => message.type);
  };
  for (let probe = 0; probe < RELAYS_MAX; probe++) assertEquals(ask(), ["probe"]);
  assertEquals(ask(), ["nack"]);
  played.wait(PROFILES.lan.probeIntervalMs, played.answering());
  assertEquals(ask(), ["probe"]);
});

Deno.test("unknown nodes are asked who they are at most every 200 ms", () => {
  const played = new PlayedMachine(2);
  const asked = [0, 199, 1].map((waitMs) => {
    played.now += waitMs;
    return sendsOf(played.receive(9, { type: "probe", sequence: 1, target: idOf(1) }), "sync")
      .length;
  });
  assertEquals(asked, [1, 0, 1]);
});

Deno.test("a probe from before a member went does not suspect it when it has come back", () => {
  const played = new PlayedMachine(4); // which looks for the fifth
  const isProbed = () =>
    sendsOf(played.wait(10, played.answering(5)), "probe").some(({ to }) => to === idOf(5));
  while (!isProbed());
  played.hear(2, recordOf(5, { state: "dead" }));
  const searches = sendsOf(played.wait(300, played.answering()), "probe");
  assertEquals(searches.some(({ to }) => to === idOf(5)), true, "it is looked for");
  played.hear(2, recordOf(5, { incarnation: 2 }));
  played.wait(1_500, played.answering());
  assertEquals([played.state(5), played.machine.counters().probeFailures], ["alive", 0]);
});
