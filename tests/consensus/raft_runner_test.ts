import { assertEquals } from "@std/assert";
import { MemoryStore } from "../../lib/consensus/memory_store.ts";
import { RaftRunner } from "../../lib/consensus/raft_runner.ts";
import { Consensus } from "../../lib/consensus/raft/mod.ts";
import { CONSENSUS_TIMING } from "../../lib/consensus/timing.ts";
import { type Message, type PendingSync, SeededRandom } from "../../lib/core/mod.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { Founder, settled } from "./founder.ts";

const HOLD_MS = 40;

/** A store whose syncs return when the test says so. */
class SlowStore extends MemoryStore {
  readonly trace: string[] = [];
  error: Error | undefined;
  #thread = Promise.withResolvers<void>();

  append(entries: readonly { index: number }[]): PendingSync {
    this.trace.push(`append ${entries.map(({ index }) => index)}`);
    this.#thread = Promise.withResolvers();
    const finish = () => {
      if (this.error !== undefined) throw this.error;
      this.trace.push("durable");
    };
    return { onReturn: (callback) => void this.#thread.promise.then(callback), finish };
  }

  async returns(): Promise<void> {
    this.#thread.resolve();
    await settled();
  }
}

/** The leader `a` of two voters, which has just committed its no-op at index 1. */
function leaderOfTwo() {
  const [clock, store] = [new ManualClock(), new SlowStore()];
  const { trace } = store;
  const consensus = new Consensus({
    id: "a",
    random: new SeededRandom(1),
    timing: CONSENSUS_TIMING.lan,
    bootstrap: { voters: ["a", "b"] },
  });
  const runner = new RaftRunner(clock, consensus, {
    perform(effect) {
      if (effect.type === "apply") trace.push(`apply ${effect.entries.map(({ index }) => index)}`);
      else if (effect.type === "persist" || effect.type === "role") trace.push(effect.type);
    },
    append: (entries) => store.append(entries),
    failed: (error) => void trace.push(String(error)),
  }, HOLD_MS);
  const hear = (message: Message) => runner.input({ type: "message", from: "b", message });
  const reply = { type: "appended", term: 1, ok: true, hintIndex: 0, hintTerm: 0 };
  const acknowledge = (index: number) => hear({ ...reply, index, round: 0, sentAt: 0 });
  const propose = (request: number) =>
    runner.input({ type: "propose", proposals: [{ request, data: null }] });
  const take = () => trace.splice(0);
  clock.time = consensus.nextDeadline()!;
  runner.input({ type: "tick" });
  for (const pre of [true, false]) hear({ type: "vote", term: 1, pre, granted: true });
  acknowledge(1);
  assertEquals(take().at(-1), "apply 1");
  return { clock, store, consensus, runner, acknowledge, propose, take };
}

/** As `leaderOfTwo`, while entry 2 is synced. Its acknowledgement and two proposals wait. */
function heldLeader() {
  const leader = leaderOfTwo();
  leader.propose(2);
  leader.propose(3);
  leader.acknowledge(2);
  leader.propose(4);
  assertEquals(leader.take(), ["append 2"]);
  return leader;
}

Deno.test("after a sync, waiting replies commit first, and waiting proposals share the next", async () => {
  const { store, take } = heldLeader();
  await store.returns();
  assertEquals(take(), ["durable", "apply 2", "append 3,4"]);
});

Deno.test("a sync that outlasts the hold blocks", () => {
  const { clock, take } = heldLeader();
  clock.advance(clock.time + HOLD_MS - 1);
  assertEquals(take(), []);
  clock.advance(clock.time + 2);
  assertEquals(take(), ["durable", "apply 2", "append 3,4"]);
});

Deno.test("a configuration change follows the waiting inputs, and is never held", () => {
  const { runner, take } = heldLeader();
  runner.input({ type: "change", request: 5, change: { type: "add-learner", node: "c" } });
  assertEquals(take(), ["durable", "apply 2", "persist", "persist"]);
});

Deno.test("nothing follows a failed sync or a stop", async () => {
  for (const fails of [true, false]) {
    const { store, runner, propose, take } = heldLeader();
    if (fails) store.error = new Error("EIO");
    else runner.stop();
    await store.returns();
    propose(5);
    assertEquals(take(), fails ? ["Error: EIO"] : []);
  }
});

Deno.test("a leader without a quorum steps down as early during syncs as when idle", () => {
  const [idle, busy] = [false, true].map((isBusy) => {
    const { clock, consensus, propose } = leaderOfTwo();
    let elapsedMs = 0;
    for (; consensus.isLeader; elapsedMs++) {
      if (isBusy) propose(elapsedMs);
      clock.advance(clock.time + 1);
    }
    return elapsedMs;
  });
  assertEquals(busy, idle);
});

Deno.test("a single voter neither answers, reads nor reports an entry before it is durable", async () => {
  const store = new SlowStore();
  const founder = new Founder(store);
  const answered: string[] = [];
  const seen = () => {
    const { commitIndex, appliedIndex } = founder.raft.status();
    return [commitIndex, appliedIndex, ...answered.toSorted()];
  };
  void founder.put(1).then(() => answered.push("write"));
  await settled();
  void founder.raft.read().then(() => answered.push("read"));
  await settled();
  assertEquals(seen(), [1, 1]);
  await store.returns();
  assertEquals(seen(), [2, 2, "read", "write"]);
});
