import { assertEquals } from "@std/assert";
import {
  AutopilotRunner,
  candidate,
  withFolderTag,
} from "../../../lib/cluster/consensus/autopilot_runner.ts";
import {
  AUTOPILOT_MS,
  LEAVING_FORGOTTEN_MS,
  LEAVING_LOOK_MS,
  UNDIALABLE_MS,
} from "../../../lib/cluster/consensus/limits.ts";
import type { RaftNode } from "../../../lib/cluster/consensus/raft_node.ts";
import { Signal } from "../../../lib/base/core/mod.ts";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";
import { idOf } from "../membership/swim/records.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { situation, TIMING } from "./raft/situation.ts";

const LEFT: Member = {
  id: idOf(1),
  name: "n1",
  address: "10.0.0.1:8001",
  incarnation: 1,
  state: "left",
  tags: {},
  services: [],
  removed: false,
  since: 7,
  isUndialable: false,
  isOutOfReach: false,
  isSelf: false,
};

Deno.test("where gossip is not trusted, a voter reported as left counts as dead", () => {
  assertEquals(candidate(LEFT, true).state, "left");
  assertEquals(candidate(LEFT, true, false).state, "dead");
  // Whom the cluster itself removed has no say.
  assertEquals(candidate(LEFT, false, false).state, "left");
  assertEquals(candidate({ ...LEFT, state: "alive" }, false).state, "leaving");
});

/** The autopilot of `n1`, which leads `voters`, and the steps that it takes. */
function steering(voters: string[], all = voters) {
  const clock = new ManualClock();
  clock.time = 100_000;
  const steps: string[] = [];
  const members = all.map((id): Member => ({
    ...{ ...LEFT, id, name: id, state: "alive", since: 0, isSelf: id === "n1" },
    tags: withFolderTag({}, true),
  }));
  const letters = Object.fromEntries(all.map((id) => [id, "a"]));
  let reads = 0;
  const raft = {
    onReconfigured: new Signal(),
    onLeading: new Signal<[isLeading: boolean]>(),
    isLeader: true,
    /** Whom the leader has not heard lately. */
    silent: [] as string[],
    status: () => {
      const answeredAt = (id: string) => raft.silent.includes(id) ? undefined : clock.time;
      const progress = Object.fromEntries(all.map((id) => [id, { answeredAt: answeredAt(id) }]));
      return situation(voters, [], letters, undefined, "n1", progress);
    },
    read: () => Promise.resolve(void reads++),
    change: ({ type, node }: { type: string; node: string }) => void steps.push(`${type} ${node}`),
    transfer: (to: string) => Promise.resolve(void steps.push(`transfer ${to}`)),
  };
  const runner = new AutopilotRunner(
    clock,
    { members: () => members },
    { mayVote: () => true, isLeftBelieved: true },
    raft as unknown as RaftNode,
    TIMING,
  );
  /** The steps that were taken when so much time has passed. */
  const after = (ms: number) => {
    clock.advance(clock.time + ms);
    return steps.splice(0);
  };
  const member = (id: string) => members.find((each) => each.id === id) as Member;
  return { runner, raft, clock, steps, member, after, readCount: () => reads };
}

Deno.test("the leader checks its voters periodically until it is stopped", () => {
  const { runner, raft, clock, steps, after } = steering(["n1"], ["n1", "n2", "n3"]);
  runner.start();
  assertEquals([after(AUTOPILOT_MS - 1), after(1)], [[], ["add-learner n2"]]);
  assertEquals(after(AUTOPILOT_MS), ["add-learner n2"]);
  // What was agreed on meanwhile has the next step follow at once.
  raft.onReconfigured.emit();
  assertEquals(steps.splice(0), ["add-learner n2"]);
  raft.isLeader = false;
  assertEquals([after(AUTOPILOT_MS), runner.leaves("n2")], [[], []]);
  raft.isLeader = true;
  runner.start();
  assertEquals(clock.due.length, 1);
  runner.stop();
  assertEquals(clock.due, []);
  runner.look();
  assertEquals([steps, runner.leaves("n2")], [[], []]);
});

Deno.test("a leaving voter is released soon, and stays if it stops asking", async () => {
  const { runner, raft, steps, after, readCount } = steering(["n1", "n2", "n3"]);
  raft.silent = ["n3"];
  runner.start();
  assertEquals([runner.leaves("n2"), readCount()], [[], 1]);
  await null;
  assertEquals(steps, []);
  assertEquals(after(LEAVING_LOOK_MS), []);
  assertEquals([runner.leaves("n2"), readCount()], [["n3"], 1]);
  assertEquals(runner.missedBy("n2", 100_000), ["n3"]);
  raft.silent = [];
  assertEquals(after(LEAVING_LOOK_MS), ["remove n2"]);
  assertEquals(after(LEAVING_FORGOTTEN_MS - LEAVING_LOOK_MS - 1), ["remove n2"]);
  assertEquals(after(LEAVING_LOOK_MS), []);
  // The next leader is told anew by whoever wants to go.
  runner.leaves("n2");
  assertEquals(steps.splice(0), ["remove n2"]);
  raft.onLeading.emit(false);
  assertEquals(after(AUTOPILOT_MS), []);
});

Deno.test("a voter that nobody can dial counts as dead once that has lasted", () => {
  const { runner, steps, member, after } = steering(["n1", "n2", "n3", "n4"]);
  const look = () => {
    runner.look();
    return steps.splice(0);
  };
  Object.assign(member("n2"), { isUndialable: true });
  const before = look();
  after(UNDIALABLE_MS - 1);
  assertEquals(look(), before);
  after(1);
  assertEquals(look(), ["remove n2"]);
  Object.assign(member("n2"), { isUndialable: false });
  assertEquals(look(), before);
  // It has as long again the next time. One that leads hands over.
  Object.assign(member("n2"), { isUndialable: true });
  assertEquals(look(), before);
  Object.assign(member("n2"), { isUndialable: false });
  Object.assign(member("n1"), { isUndialable: true });
  look();
  after(UNDIALABLE_MS);
  assertEquals(look(), ["transfer n2"]);
});

Deno.test("a node that cannot be dialled gets no vote", () => {
  const { runner, steps, member } = steering(["n1"], ["n1", "n2", "n3", "n4"]);
  Object.assign(member("n2"), { isOutOfReach: true });
  Object.assign(member("n3"), { isUndialable: true });
  runner.look();
  assertEquals(steps, ["add-learner n4"]);
});
