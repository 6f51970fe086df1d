import { assertEquals } from "@std/assert";
import { type Message, type NodeId, Signal } from "../../../lib/base/core/mod.ts";
import {
  answerQuery,
  isNews,
  type LeaderInfo,
  leaderQuery,
  leadershipMessage,
  parseLeadership,
  roleIn,
} from "../../../lib/cluster/consensus/leader_info.ts";
import { LeaderTracker } from "../../../lib/cluster/consensus/leader_tracker.ts";
import type { RaftNode } from "../../../lib/cluster/consensus/raft_node.ts";
import { VoterNames } from "../../../lib/cluster/consensus/voter_names.ts";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf } from "../../support/street.ts";

const [SELF, A, B, C] = [1, 2, 3, 4].map(idOf) as [NodeId, NodeId, NodeId, NodeId];

function led(leader: NodeId | undefined, term: number): LeaderInfo {
  return { leader, term, voters: [SELF, A, B], learners: [] };
}

Deno.test("a report is adopted if its term is later, or it comes from the same term's leader", () => {
  const table: [told: LeaderInfo, from: NodeId, known: LeaderInfo, is: boolean][] = [
    [led(B, 4), B, led(A, 3), true],
    [led(B, 4), C, led(A, 3), true],
    [led(B, 2), B, led(A, 3), false],
    // Whether it leads itself a node knows better.
    [led(SELF, 4), B, led(A, 3), false],
    [led(A, 3), A, led(A, 3), true],
    [led(A, 3), C, led(A, 3), false],
    [led(undefined, 3), A, led(A, 3), true],
    [led(undefined, 3), C, led(A, 3), false],
    // Who knows of nobody takes anybody's word.
    [led(A, 3), C, led(undefined, 3), true],
  ];
  for (const [told, from, known, is] of table) {
    assertEquals(isNews(told, known, from, SELF), is, JSON.stringify([told, from, known]));
  }
});

Deno.test("a node that is wrongly taken for the master denies it, in the term of the question", () => {
  const known = { ...led(A, 5), counts: { copies: 2, disks: 2 } };
  const ask = (query: object, view: LeaderInfo = known, isKnown = false) =>
    answerQuery({ ...query }, SELF, view, isKnown);
  assertEquals(ask({}, known, true), leadershipMessage(known));
  assertEquals(ask({ master: SELF, term: 3 }), leadershipMessage(led(undefined, 3)));
  for (const query of [{}, { master: A, term: 3 }, { master: SELF }, { master: SELF, term: "3" }]) {
    assertEquals(ask(query), undefined, JSON.stringify(query));
  }
  assertEquals(ask({ master: SELF, term: 3 }, { ...known, voters: [] }), undefined);
});

Deno.test("a malformed master message is rejected as a whole", () => {
  const told = { ...led(A, 5), counts: { copies: 2, disks: 1 } };
  const message = leadershipMessage(told);
  assertEquals(parseLeadership(message), told);
  assertEquals(parseLeadership({ ...message, disks: undefined }), led(A, 5));
  assertEquals(parseLeadership(leadershipMessage(led(undefined, 5))), led(undefined, 5));
  const sixteen = Array.from({ length: 16 }, (_, at) => idOf(at));
  assertEquals(parseLeadership({ ...message, voters: sixteen })?.voters, sixteen);
  const malformed = [
    { master: "a" },
    { master: undefined },
    { term: 1.5 },
    { voters: [...sixteen, A] },
    { voters: ["a"] },
    { learners: undefined },
    { learners: A },
  ];
  for (const change of malformed) {
    assertEquals(parseLeadership({ ...message, ...change }), undefined, JSON.stringify(change));
  }
});

/** What a node knows of who leads, what it tells all others, and what its consensus says. */
function tracking() {
  const told: Message[] = [];
  const membership = { broadcast: (message: Message) => void told.push(message) };
  const raft = { onChange: new Signal<[view: LeaderInfo, reason: string]>() };
  const tracker = new LeaderTracker(
    { id: SELF, ports: { clock: new ManualClock() } } as never,
    new VoterNames(),
    membership as never,
    raft as unknown as RaftNode,
  );
  const hear = (view: LeaderInfo) => {
    raft.onChange.emit(view, "a test");
    return [tracker.view.leader, tracker.view.term, told.splice(0).length];
  };
  return { hear };
}

Deno.test("a master broadcasts that it leads and that it stepped down, but not its successor", () => {
  const { hear } = tracking();
  assertEquals(hear(led(SELF, 3)), [SELF, 3, 1]);
  assertEquals(hear(led(undefined, 3)), [undefined, 3, 1]);
  assertEquals(hear(led(SELF, 4)), [SELF, 4, 1]);
  // In a later term somebody else is about to lead, and tells them.
  assertEquals(hear(led(undefined, 5)), [undefined, 5, 0]);
  assertEquals(hear(led(A, 5)), [A, 5, 0]);
  assertEquals(hear(led(undefined, 5)), [undefined, 5, 0]);
});

Deno.test("a node outside consensus learns nothing of the leader from its log, nor from an empty one", () => {
  const { hear } = tracking();
  assertEquals(hear({ ...led(A, 2), voters: [A, B] }), [undefined, 0, 0]);
  assertEquals(hear({ ...led(A, 2), voters: [] }), [undefined, 0, 0]);
  assertEquals(hear({ ...led(A, 2), voters: [A], learners: [SELF] }), [A, 2, 0]);
  // That it takes no part any more it does hear.
  assertEquals(hear({ ...led(B, 3), voters: [A, B] }), [B, 3, 0]);
  assertEquals(hear({ ...led(A, 4), voters: [A, B] }), [B, 3, 0]);
});

Deno.test("a member's role comes from the configuration, or else from its own tags", () => {
  const view = { ...led(A, 3), learners: [C] };
  const member = (tags: Record<string, string>) => ({ tags }) as unknown as Member;
  const stranger = idOf(9);
  assertEquals([roleIn(view, B, member({})), roleIn(view, C, member({}))], ["voter", "learner"]);
  assertEquals(roleIn(view, stranger, member({})), "member");
  assertEquals(roleIn(view, stranger, member({ "muster.observer": "true" })), "observer");
  assertEquals(roleIn(view, stranger, undefined), "member");
});

Deno.test("a master query names the presumed master, if there is one", () => {
  assertEquals(leaderQuery(led(A, 3)), { type: "master-query", master: A, term: 3 });
  assertEquals(leaderQuery(led(undefined, 3)), { type: "master-query" });
});
