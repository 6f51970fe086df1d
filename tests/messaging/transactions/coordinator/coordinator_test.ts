import { assertEquals } from "@std/assert";
import {
  Coordinator,
  type CoordinatorEffect,
  type CoordinatorInput,
  type FinishResult,
  type TxRecord,
} from "../../../../lib/messaging/transactions/coordinator/mod.ts";
import {
  OUTCOME_MS,
  TX_BATCH,
  TX_STEP_MS,
} from "../../../../lib/messaging/transactions/protocol/mod.ts";
import { branchOf, ID as id, recordOf } from "./records.ts";

const BRANCHES = [branchOf(0), branchOf(1)];
const REASON = { code: "VOTED_NO", message: "no" };

function describe(effect: CoordinatorEffect): string {
  switch (effect.type) {
    case "propose":
      return `propose ${effect.command.op}`;
    case "tell":
      return `tell ${effect.participant} ${effect.decision}`;
    case "finish":
      return `finish ${effect.branch.gid.split("_")[2]} ${effect.decision}`;
    case "drop":
      return `drop ${effect.ids.length}`;
    case "review":
      return "review";
    default:
      return `${effect.type} ${effect.participant}`;
  }
}

/** A coordinator on virtual time, which is ticked only when it asks for it. */
class Master {
  readonly coordinator = new Coordinator();
  now = 0;

  send(input: CoordinatorInput): string[] {
    return this.coordinator.handle(this.now, input).map(describe);
  }

  store(fields: Partial<TxRecord> = {}, ageMs = 0): string[] {
    return this.send({ type: "stored", record: recordOf(fields), ageMs });
  }

  tried(participant: number, status: FinishResult["status"]): string[] {
    const { gid } = branchOf(participant);
    return this.send({ type: "tried", id, gid, result: { status, detail: `was ${status}` } });
  }

  /** The effects up to a time, each with the time at which it happened. */
  runUntil(end: number): string[] {
    const effects: string[] = [];
    for (let due; (due = this.coordinator.nextDeadline() ?? Infinity) <= end;) {
      this.now = Math.max(this.now, due);
      effects.push(...this.send({ type: "tick" }).map((effect) => `${this.now} ${effect}`));
      assertEquals(this.coordinator.nextDeadline() === due, false, "a tick moves the deadline");
    }
    this.now = end;
    return effects;
  }
}

Deno.test("a commit is proposed only when every vote has been verified", () => {
  const master = new Master();
  const { coordinator } = master;
  const effects = { keys: [] };
  assertEquals([master.store(), coordinator.awaitedVotes(id)], [[], undefined]);
  assertEquals(master.send({ type: "verified", id, participant: 0 }), []);
  assertEquals(master.send({ type: "commit", id, effects }), ["prepare 0", "prepare 1"]);
  assertEquals(master.send({ type: "commit", id, effects: undefined }), []);
  for (const participant of [0, 1]) {
    const vote = { type: "voted", id, participant, branches: [branchOf(participant)] } as const;
    assertEquals(master.send(vote), [`verify ${participant}`]);
  }
  assertEquals(master.send({ type: "verified", id, participant: 1 }), []);
  assertEquals([coordinator.awaitedVotes(id), coordinator.isComplete(id)], [new Set([0]), false]);
  assertEquals(coordinator.handle(0, { type: "verified", id, participant: 0 }), [
    { type: "propose", command: { op: "commit", id, votes: 2, branches: BRANCHES }, effects },
  ]);
});

Deno.test("a transaction without participants commits at once", () => {
  const master = new Master();
  master.store({ participants: [] });
  assertEquals(master.send({ type: "commit", id, effects: undefined }), ["propose commit"]);
});

Deno.test("a refusal aborts, and votes after the decision change nothing", () => {
  const master = new Master();
  master.store({ participants: [] });
  master.store();
  assertEquals(master.send({ type: "commit", id, effects: undefined }).length, 2);
  master.send({ type: "verified", id, participant: 0 });
  assertEquals(master.send({ type: "refused", id, reason: REASON }), ["propose abort"]);
  assertEquals(master.store({ state: "aborting" }), ["tell 0 abort", "tell 1 abort"]);
  const late: CoordinatorInput[] = [
    { type: "voted", id, participant: 1, branches: [] },
    { type: "verified", id, participant: 1 },
    { type: "refused", id, reason: REASON },
    { type: "refused", id: "unknown", reason: REASON },
    { type: "reviewed", id },
  ];
  assertEquals(late.flatMap((input) => master.send(input)), []);
  assertEquals(master.runUntil(60_000), []);
});

Deno.test("a decision that an earlier master stored is not voted on or timed out", () => {
  const master = new Master();
  master.store({ state: "committing" });
  assertEquals(master.send({ type: "commit", id, effects: undefined }), []);
  master.send({ type: "found", id });
  assertEquals([master.runUntil(60_000), master.coordinator.nextDeadline()], [[], undefined]);
});

Deno.test("the timeout counts from the begin, and its abort is proposed until it is stored", () => {
  const master = new Master();
  master.store({}, 20_000);
  master.runUntil(5_000);
  master.store();
  assertEquals(master.runUntil(13_000), ["10000 propose abort", "12000 propose abort"]);
  master.store({ state: "aborted" });
  assertEquals(master.runUntil(60_000), []);
});

Deno.test("a vote that an earlier master began is aborted early, unless it is requested again", () => {
  const cases = [[0, false, TX_STEP_MS], [25_000, false, 5_000], [0, true, 30_000]] as const;
  for (const [ageMs, isRequested, abortAt] of cases) {
    const master = new Master();
    master.store({}, ageMs);
    if (isRequested) master.send({ type: "commit", id, effects: undefined });
    assertEquals(master.send({ type: "found", id }), []);
    assertEquals(master.runUntil(abortAt), [`${abortAt} propose abort`]);
  }
});

Deno.test("phase two tells each participant, then finishes its branches, then ends", () => {
  const master = new Master();
  const { coordinator } = master;
  const decided = { state: "committing", branches: BRANCHES } as const;
  assertEquals(master.store(decided), ["tell 0 commit", "tell 1 commit"]);
  assertEquals(master.store(decided), []);
  assertEquals(master.send({ type: "told", id, participant: 1 }), ["finish 1 commit"]);
  assertEquals(master.tried(1, "done"), []);
  assertEquals(master.tried(1, "missing"), []);
  assertEquals(BRANCHES.map(({ gid }) => coordinator.obstacle(id, gid)), [
    "being finished",
    undefined,
  ]);
  assertEquals(master.send({ type: "told", id, participant: 0 }), ["finish 0 commit"]);
  assertEquals(coordinator.isComplete(id), false);
  assertEquals([master.tried(0, "done"), coordinator.isComplete(id)], [["propose finish"], true]);
  assertEquals(master.runUntil(2_000), ["2000 propose finish"]);
});

Deno.test("participants without branches must all answer before the end", () => {
  const master = new Master();
  master.store({ state: "aborting" });
  assertEquals(master.send({ type: "told", id, participant: 0 }), []);
  assertEquals(master.send({ type: "told", id, participant: 1 }), ["propose finish"]);
});

Deno.test("a branch without a participant is finished at once, and retried with backoff", () => {
  const master = new Master();
  const record = { state: "aborting", participants: [], branches: [branchOf(0)] } as const;
  assertEquals(master.store(record), ["finish 0 abort"]);
  for (const pauseMs of [50, 100, 200, 400, 800, 1_600, 2_000, 2_000]) {
    const at = master.now + pauseMs;
    assertEquals(master.tried(0, "retry"), []);
    assertEquals(master.runUntil(at + 5_000), [`${at} finish 0 abort`]);
  }
  assertEquals(master.coordinator.obstacle(id, branchOf(0).gid), "was retry");
});

Deno.test("branches are retried independently, with scans at least 50 ms apart", () => {
  const master = new Master();
  master.store({ state: "committing", participants: [], branches: [...BRANCHES, branchOf(2)] });
  for (const [participant, at] of [0, 10, 40].entries()) {
    master.runUntil(at);
    master.tried(participant, "retry");
  }
  assertEquals(master.runUntil(50), ["50 finish 0 commit"]);
  master.now = 99;
  assertEquals(master.send({ type: "tick" }), []);
  assertEquals(master.runUntil(1_000), ["100 finish 1 commit", "100 finish 2 commit"]);
});

Deno.test("only a branch that is missing from a commit is a hazard, and it is still retried", () => {
  const cases = [
    ["committing", "missing", ["propose hazard"]],
    ["committing", "retry", []],
    ["hazard", "missing", []],
    ["aborting", "missing", []],
  ] as const;
  for (const [state, status, expected] of cases) {
    const master = new Master();
    master.store({ state, participants: [], branches: [branchOf(0)] });
    assertEquals(master.tried(0, status), [...expected], `${state} ${status}`);
    assertEquals(master.runUntil(1_000).length, 1);
  }
});

Deno.test("a transaction in doubt waits for an operator; one that was committing is reviewed", () => {
  const waiting = new Master();
  assertEquals([waiting.store({ state: "in-doubt" }), waiting.runUntil(60_000)], [[], []]);
  const master = new Master();
  master.store({ state: "in-doubt", wasCommitting: true });
  assertEquals(master.runUntil(60_000), ["50 review"]);
  master.send({ type: "reviewed", id });
  assertEquals(master.runUntil(120_000), ["62000 review"]);
  assertEquals(master.store({ state: "committing" }), ["tell 0 commit", "tell 1 commit"]);
});

Deno.test("an outcome is dropped once it is acknowledged, but never before the end", () => {
  for (const isEarly of [true, false]) {
    const master = new Master();
    master.store({ state: "committing" });
    if (isEarly) master.send({ type: "acknowledged", id });
    assertEquals(master.runUntil(50_000), []);
    master.store({ state: "committed" });
    if (!isEarly) master.send({ type: "acknowledged", id });
    assertEquals(master.runUntil(60_000), ["52000 drop 1"]);
    master.send({ type: "acknowledged", id });
    assertEquals(master.runUntil(2 * OUTCOME_MS), []);
  }
});

Deno.test("unacknowledged outcomes expire in batches, and a repeated record extends none", () => {
  const master = new Master();
  for (let n = 0; n <= TX_BATCH; n++) master.send({ type: "inherited", id: `${n}`, keepMs: 100 });
  master.store({ state: "committed" });
  assertEquals(master.runUntil(5_000), [`100 drop ${TX_BATCH}`, "100 drop 1"]);
  master.store({ state: "committed" });
  master.send({ type: "told", id, participant: 0 });
  assertEquals(master.runUntil(2 * OUTCOME_MS), [`${OUTCOME_MS + 2_000} drop 1`]);
  assertEquals(master.coordinator.nextDeadline(), undefined);
});
