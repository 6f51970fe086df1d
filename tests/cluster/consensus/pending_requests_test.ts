import { assertEquals } from "@std/assert";
import { ConsensusCounts } from "../../../lib/cluster/consensus/consensus_counts.ts";
import {
  type AnswerEffect,
  PendingRequests,
} from "../../../lib/cluster/consensus/pending_requests.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** What each kind of request hears when it is refused, or when the node ends. */
const KINDS: [
  what: string,
  ask: (answers: PendingRequests, request: number) => Promise<unknown>,
][] = [
  ["a proposal", (answers, request) => answers.ofProposal(request)],
  ["a transfer", (answers, request) => answers.ofTransfer(request)],
];

function refused(request: number): AnswerEffect {
  return {
    type: "refused",
    request,
    code: "NOT_MASTER",
    reason: "n2 leads",
    leader: "n2",
    missing: [],
  };
}

for (const [what, ask] of KINDS) {
  Deno.test(`${what} that is refused is answered, and no other`, async () => {
    const answers = new PendingRequests(new ConsensusCounts(new ManualClock()));
    const [first, second] = [answers.next(), answers.next()];
    const [failing, waiting] = [failureOf(ask(answers, first)), failureOf(ask(answers, second))];
    answers.answer(refused(first));
    const { code, message, details } = await failing;
    assertEquals([code, message, details?.["leader"]], ["NOT_MASTER", "n2 leads", "n2"]);
    answers.stop();
    assertEquals((await waiting).code, "SHUTTING_DOWN");
  });
}

Deno.test("a proposal pending at shutdown has an unknown outcome", async () => {
  const answers = new PendingRequests(new ConsensusCounts(new ManualClock()));
  const [asked, accepted] = [answers.next(), answers.next()];
  // An entry goes to the others before this node has its place on its own disk.
  const proposals = [asked, accepted].map((request) => failureOf(answers.ofProposal(request)));
  answers.answer({ type: "accepted", request: accepted, index: 1, term: 1 });
  const read = failureOf(answers.ofRead(answers.next()));
  answers.stop();
  const told = (await Promise.all([...proposals, read])).map(({ details }) => details);
  assertEquals(told, [{ outcome: "unknown" }, { outcome: "unknown" }, undefined]);
});

Deno.test("a read that no majority confirmed is answered with who was missing", async () => {
  const answers = new PendingRequests(new ConsensusCounts(new ManualClock()));
  const request = answers.next();
  const reading = failureOf(answers.ofRead(request));
  answers.answer({
    type: "read-failed",
    request,
    code: "NO_QUORUM",
    leader: undefined,
    missing: ["n3"],
  });
  const { code, details } = await reading;
  assertEquals([code, details], ["NO_QUORUM", { leader: null, missing: ["n3"] }]);
});

Deno.test("a transfer that took place names the new master, one that did not is a time-out", async () => {
  const answers = new PendingRequests(new ConsensusCounts(new ManualClock()));
  const transferred = (request: number, ok: boolean, isSent: boolean) =>
    answers.answer({ type: "transferred", request, to: "n2", ok, isSent });
  const done = answers.ofTransfer(1);
  transferred(1, true, true);
  assertEquals(await done, "n2");
  // Whoever was told to start may still be elected.
  for (const isSent of [true, false]) {
    const late = failureOf(answers.ofTransfer(2));
    transferred(2, false, isSent);
    const { code, details } = await late;
    assertEquals([code, details], ["TIMEOUT", isSent ? { outcome: "unknown" } : undefined]);
  }
});

Deno.test("a proposal resolves to its apply result only if its own entry was committed", async () => {
  const counts = new ConsensusCounts(new ManualClock());
  const answers = new PendingRequests(counts);
  const propose = (index: number) => {
    const request = answers.next();
    const outcome = answers.ofProposal(request);
    answers.answer({ type: "accepted", request, index, term: 1 });
    return outcome;
  };
  const [done, lost, unknown] = [propose(1), failureOf(propose(2)), failureOf(propose(3))];
  answers.applied(1, 1, "applied");
  // Another master put its own entry there.
  answers.applied(2, 2, "of another");
  answers.answer({ type: "failed", request: 3, index: 3, term: 1 });
  answers.applied(9, 1, "of nobody here");
  assertEquals([await done, (await lost).code], ["applied", "NOT_MASTER"]);
  const { code, details } = await unknown;
  assertEquals([code, details], ["UNREACHABLE", { outcome: "unknown" }]);
  const { refused, unknown: unknownCount } = counts.proposals;
  assertEquals([refused, unknownCount], [1, 1]);
});
