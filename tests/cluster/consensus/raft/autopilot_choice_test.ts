import { assertEquals } from "@std/assert";
import {
  type AutopilotMember,
  type AutopilotRules,
  type AutopilotStep,
  awaitedVoters,
  type ConsensusStatus,
  missedVoters,
  nextStep,
  type ProgressStatus,
} from "../../../../lib/cluster/consensus/raft/mod.ts";
import { PROMOTE_LAG } from "../../../../lib/cluster/consensus/raft/limits.ts";
import { membersOf, NOW, situation, TIMING } from "./situation.ts";

/** What is known of the members, and what of their progress is not as usual. */
interface Choice {
  says: string;
  voters: string;
  learners?: string;
  members: Record<string, string>;
  vacant?: true;
  progress?: Record<string, Partial<ProgressStatus>>;
  step: AutopilotStep | undefined;
}

const FIVE = { n1: "a", n2: "a", n3: "a", n4: "a", n5: "a" };
/** One entry less than the leader takes for caught up. */
const LAGS = { match: 9 - PROMOTE_LAG };
const LACKS_LITTLE = { match: 10 - PROMOTE_LAG };

const CHOICES: Choice[] = [
  {
    says: "nobody is promoted who lacks much",
    voters: "n1",
    learners: "n2 n3",
    members: FIVE,
    progress: { n2: LAGS },
    step: undefined,
  },
  {
    says: "nor from three",
    voters: "n1 n2 n3",
    learners: "n4 n5",
    members: FIVE,
    progress: { n5: LAGS },
    step: undefined,
  },
  {
    says: "somebody is who lacks a little, as each does under steady writes",
    voters: "n1",
    learners: "n2 n3",
    members: FIVE,
    progress: { n2: LACKS_LITTLE, n3: LACKS_LITTLE },
    step: { type: "promote", node: "n2" },
  },
  {
    says: "from an even set, too",
    voters: "n1 n2",
    learners: "n3",
    members: { n1: "a", n2: "a", n3: "a" },
    progress: { n3: LACKS_LITTLE },
    step: { type: "promote", node: "n3" },
  },
  {
    says: "but nobody whom the leader does not feed yet",
    voters: "n1 n2",
    learners: "n3",
    members: { n1: "a", n2: "a", n3: "a" },
    progress: { n3: { state: "probe" } },
    step: undefined,
  },
  {
    says: "who has most of the log is promoted first",
    voters: "n1",
    learners: "n2 n3",
    members: { n1: "a", n2: "a", n3: "a" },
    progress: { n3: { match: 12 } },
    step: { type: "promote", node: "n3" },
  },
  {
    says: "a dead voter with a folder does not go for somebody who has not caught up",
    voters: "n1 n2 n3",
    learners: "n4",
    members: { n1: "a", n2: "a", n3: "d", n4: "a" },
    progress: { n4: LAGS },
    step: undefined,
  },
  {
    says: "nobody gets a vote beside a dead one whose place is not free: of four three are needed",
    voters: "n1 n2 n3",
    learners: "n4",
    members: { n1: "a", n2: "s", n3: "d", n4: "a" },
    step: undefined,
  },
  {
    says: "nothing comes between a removal and the promotion that it is for",
    voters: "n1 n2",
    learners: "n4",
    vacant: true,
    members: { n1: "a", n2: "a!", n3: "d", n4: "a" },
    step: { type: "promote", node: "n4" },
  },
  {
    says: "a learner stays that may be needed soon",
    voters: "n1 n2 n3",
    learners: "n4",
    members: { n1: "a", n2: "a", n3: "x", n4: "a" },
    step: undefined,
  },
  {
    says: "of two second copies that in step stays",
    voters: "n1",
    learners: "n2 n3",
    members: { n1: "a", n2: "y", n3: "y" },
    progress: { n2: { isInStep: false } },
    step: { type: "remove", node: "n2" },
  },
  {
    says: "of two in step that which has more",
    voters: "n1",
    learners: "n2 n3",
    members: { n1: "a", n2: "y", n3: "y" },
    progress: { n2: LAGS },
    step: { type: "remove", node: "n2" },
  },
  {
    says: "of two that are alike the first",
    voters: "n1",
    learners: "n3 n2",
    members: { n1: "a", n2: "y", n3: "y" },
    step: { type: "remove", node: "n3" },
  },
  {
    says: "one that lives stays, whatever the dead one had",
    voters: "n1",
    learners: "n2 n3",
    members: { n1: "a", n2: "d", n3: "y" },
    progress: { n3: { isInStep: false, match: 1 } },
    step: { type: "remove", node: "n2" },
  },
  {
    says: "a leader does not take others' word that it is dead",
    voters: "n1 n2 n3",
    members: { n1: "dm", n2: "am", n3: "am" },
    step: undefined,
  },
  {
    says: "a leaver is not replaced where enough stay",
    voters: "n1 n2 n3 n4",
    members: { n1: "a", n2: "a", n3: "a", n4: "l", n5: "a" },
    step: { type: "remove", node: "n4" },
  },
  {
    says: "a leader that leaves nobody behind but a dead one takes that out first",
    voters: "n1 n2",
    members: { n1: "l", n2: "d" },
    step: { type: "remove", node: "n2" },
  },
  {
    says: "and has no heir in those that nobody can dial",
    voters: "n1 n2 n3",
    members: { n1: "l", n2: "u", n3: "u" },
    step: undefined,
  },
  {
    says: "it hands over to whoever has most of the log",
    voters: "n1 n2 n3",
    members: { n1: "l", n2: "a", n3: "a" },
    progress: { n2: LAGS },
    step: { type: "transfer", node: "n3" },
  },
];

function asked({ voters, learners = "", members, vacant, progress }: Choice): ConsensusStatus {
  const ids = (text: string) => text.split(" ").filter((id) => id !== "");
  return situation(ids(voters), ids(learners), members, vacant, "n1", progress);
}

Deno.test("the right one of several candidates is taken, or none yet", () => {
  for (const choice of CHOICES) {
    const step = nextStep(asked(choice), membersOf(choice.members), NOW, TIMING);
    assertEquals(step, choice.step, choice.says);
  }
});

Deno.test("the autopilot's delays are exact to the millisecond", () => {
  const stepAfter = (ageMs: number, state: AutopilotMember["state"], voters: string) => {
    const id = state === "alive" ? "n2" : "n3";
    const letters = { n1: "am", n2: "am", n3: "am" };
    const members = membersOf(letters).filter((member) => member.id !== id);
    const status = situation(voters.split(" "), [], letters);
    const changed = { id, state, since: NOW - ageMs, memory: true };
    return nextStep(status, [...members, changed], NOW, TIMING)?.type;
  };
  const { stableMs, deadMs, leaveMs } = TIMING;
  assertEquals([stableMs - 1, stableMs].map((age) => stepAfter(age, "alive", "n1")), [
    undefined,
    "add-learner",
  ]);
  assertEquals([deadMs - 1, deadMs].map((age) => stepAfter(age, "dead", "n1 n2 n3")), [
    undefined,
    "remove",
  ]);
  // It waits so long for whoever takes its place, and then goes without.
  const leaving = (ageMs: number, voters: string[], leaver: string) => {
    const letters = { n1: "a", n2: "a", n3: "a", n4: "a" };
    const members = membersOf(letters).map((member): AutopilotMember =>
      member.id === leaver ? { ...member, state: "leaving", since: NOW - ageMs } : member
    );
    const progress = Object.fromEntries(voters.map((id) => [id, { answeredAt: NOW }]));
    const status = situation(voters, [], letters, undefined, "n1", progress);
    return nextStep(status, members, NOW, TIMING)?.type;
  };
  const three = ["n1", "n2", "n3"];
  assertEquals([leaveMs - 1, leaveMs].map((age) => leaving(age, three, "n2")), [
    "add-learner",
    "remove",
  ]);
  assertEquals(leaving(leaveMs, ["n1"], "n1"), "add-learner", "the only voter waits on");
});

Deno.test("a voter that acknowledged exactly at the cutoff is not awaited", () => {
  const members = { n1: "a", n2: "l", n3: "a" };
  const status = situation(["n1", "n2", "n3"], [], members);
  const answeredAt = status.progress["n3"]?.answeredAt as number;
  for (const [since, silent] of [[answeredAt, []], [answeredAt + 1, ["n3"]]] as const) {
    assertEquals(awaitedVoters(status, "n2", since, NOW), [...silent]);
    assertEquals(missedVoters(status, membersOf(members), "n2", since, NOW, TIMING), [...silent]);
  }
  // Of three that remain two are enough.
  const four = { ...members, n4: "s" };
  assertEquals(awaitedVoters(situation(Object.keys(four), [], four), "n2", NOW - 500, NOW), []);
});

Deno.test("an injected bug can take the place of each rule of the floor", () => {
  const dead = { n1: "a", n2: "a", n3: "d", n4: "a" };
  const stepBy = (rules: Partial<AutopilotRules>) =>
    nextStep(situation(["n1", "n2", "n3"], ["n4"], dead), membersOf(dead), NOW, TIMING, rules);
  assertEquals(stepBy({}), { type: "remove", node: "n3", vacates: true });
  assertEquals(stepBy({ vacatesFirst: () => false }), { type: "promote", node: "n4" });
  assertEquals(stepBy({ isAwaited: () => false }), { type: "remove", node: "n3" });
  assertEquals(stepBy({ hasAnswered: () => false }), undefined);
});
