import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { CommandError } from "../../../../lib/cluster/state/store/mod.ts";
import {
  Ledger,
  type TxCommand,
  type TxRecord,
} from "../../../../lib/messaging/transactions/coordinator/mod.ts";
import {
  KEPT_TRANSACTIONS,
  OPEN_TRANSACTIONS,
  OUTCOME_MS,
  PARTICIPANTS,
  TX_REASON_CHARACTERS,
  type TxState,
} from "../../../../lib/messaging/transactions/protocol/mod.ts";
import { branchOf, ID as id, participantOf, recordOf } from "./records.ts";

const FIELDS = { secret: "s", key: "k", startedAt: 0, timeoutMs: 100 };
const COMMANDS = {
  begin: { id, op: "begin", fields: FIELDS },
  enlist: { id, op: "enlist", participant: participantOf("new") },
  commit: { id, op: "commit", votes: 2, branches: [branchOf(0)], now: 7 },
  abort: { id, op: "abort", reason: { code: "CANCELLED", message: "x".repeat(1_000) } },
  adopt: { id, op: "adopt", branch: branchOf(1), now: 7 },
  resolveCommit: { id, op: "resolve", decision: "commit", now: 7 },
  resolveAbort: { id, op: "resolve", decision: "abort" },
  hazard: { id, op: "hazard" },
  finish: { id, op: "finish" },
} satisfies Record<string, TxCommand>;

/** The state after each command that changes the record. All others must leave it alone. */
const TRANSITIONS: Record<TxState, Record<string, TxState>> = {
  "active": { enlist: "active", commit: "committing", abort: "aborting" },
  "committing": { hazard: "hazard", finish: "committed" },
  "hazard": { finish: "committed" },
  "aborting": { finish: "aborted" },
  "in-doubt": { adopt: "in-doubt", resolveCommit: "committing", resolveAbort: "aborting" },
  "committed": {},
  "aborted": {},
};
const STATES = Object.keys(TRANSITIONS) as TxState[];

function ledgerOf(...records: Partial<TxRecord>[]): Ledger {
  const ledger = new Ledger();
  for (const fields of records) ledger.set(recordOf(fields));
  return ledger;
}

const after = (fields: Partial<TxRecord>, command: TxCommand) =>
  ledgerOf(fields).plan(command) as TxRecord;
const outcomeOf = (planned: TxRecord | CommandError) =>
  planned instanceof CommandError ? planned.error.code : planned.state;

Deno.test("each command changes only the states that it is for, and is safe to repeat", () => {
  for (const state of STATES) {
    for (const [name, command] of Object.entries(COMMANDS)) {
      const ledger = ledgerOf({ state });
      const record = ledger.plan(command) as TxRecord;
      const isChanged = record !== ledger.records.get(id);
      assertEquals(
        isChanged && record.state,
        TRANSITIONS[state][name] ?? false,
        `${state} ${name}`,
      );
      ledger.set(record);
      assertStrictEquals(ledger.plan(command), record, `${state} ${name} again`);
    }
  }
});

Deno.test("only begin and adopt create a transaction", () => {
  for (const [name, command] of Object.entries(COMMANDS)) {
    const expected = { begin: "active", adopt: "in-doubt" }[name] ?? "TX_UNKNOWN";
    assertEquals<string>(outcomeOf(new Ledger().plan(command)), expected);
  }
  const orphan = { state: "in-doubt", secret: "", startedAt: 7, timeoutMs: 0 } as const;
  assertEquals(
    new Ledger().plan(COMMANDS.adopt),
    recordOf({ ...orphan, participants: [], branches: [branchOf(1)] }),
  );
});

Deno.test("a decision stores its branches, time and reason; the end drops what phase two needed", () => {
  const branches = [branchOf(0)];
  const committing = recordOf({ state: "committing", branches, decidedAt: 7 });
  assertEquals(after({}, COMMANDS.commit), committing);
  const doubted = { state: "in-doubt", branches, wasCommitting: true } as const;
  assertEquals(after(doubted, COMMANDS.resolveCommit), committing);
  assertEquals(after(doubted, COMMANDS.adopt).branches, [branchOf(0), branchOf(1)]);
  assertEquals(
    after(committing, COMMANDS.finish),
    recordOf({ state: "committed", participants: [], decidedAt: 7 }),
  );
  assertEquals(after({}, COMMANDS.abort).reason?.message.length, TX_REASON_CHARACTERS);
  assertEquals(after({}, { ...COMMANDS.commit, votes: 1 }).reason?.code, "VOTED_NO");
});

Deno.test("phase two is skipped only without participants", () => {
  const ends = [[], [participantOf("a")]].map((participants) => [
    after({ participants }, { ...COMMANDS.commit, votes: participants.length }).state,
    after({ participants }, COMMANDS.abort).state,
  ]);
  assertEquals(ends, [["committed", "aborted"], ["committing", "aborting"]]);
});

Deno.test("a service enlists once, and one participant too many aborts the transaction", () => {
  assertEquals(after({}, { ...COMMANDS.enlist, participant: participantOf("c") }), recordOf());
  const withOneMore = (length: number) =>
    after({ participants: Array(length).fill(participantOf("a")) }, COMMANDS.enlist);
  assertEquals(withOneMore(PARTICIPANTS - 1).participants.length, PARTICIPANTS);
  assertEquals(withOneMore(PARTICIPANTS).reason?.code, "TOO_MANY");
});

Deno.test("an idempotency id is held until its transaction aborts or its outcome is dropped", () => {
  const retry = { ...COMMANDS.begin, id: "retry" };
  for (const state of STATES) {
    const ledger = ledgerOf({ key: "k" }, { key: "k", state });
    const holder = () => (ledger.plan(retry) as TxRecord).id;
    const isFinished = state === "committed" || state === "aborted";
    assertEquals(holder(), state.startsWith("abort") ? "retry" : id, state);
    assertEquals(ledger.open.has(id), !isFinished, state);
    ledger.drop(id);
    ledger.drop("unknown");
    assertEquals(ledger.records.has(id), !isFinished, state);
    assertEquals(holder(), isFinished || state === "aborting" ? "retry" : id, state);
  }
  const ledger = ledgerOf({ id: "retry", key: "k" }, { key: "k", state: "aborted" });
  assertEquals(ledger.holderOf("k")?.id, "retry", "the end of an earlier attempt frees nothing");
});

Deno.test("a full ledger refuses new transactions, but still reports a duplicate", () => {
  for (
    const [full, limit] of [["open", OPEN_TRANSACTIONS], ["records", KEPT_TRANSACTIONS]] as const
  ) {
    const ledger = ledgerOf({ id: "first", key: "taken", state: "committed" });
    const outcomesAt = (size: number) => {
      Object.defineProperty(ledger[full], "size", { value: size, configurable: true });
      const duplicate = { ...COMMANDS.begin, fields: { ...FIELDS, key: "taken" } };
      return [COMMANDS.begin, COMMANDS.adopt, duplicate].map((each) =>
        outcomeOf(ledger.plan(each))
      );
    };
    assertEquals(outcomesAt(limit - 1), ["active", "in-doubt", "committed"]);
    assertEquals(outcomesAt(limit), ["TOO_MANY", "TOO_MANY", "committed"]);
  }
});

Deno.test("a new master keeps each outcome for the rest of its time, even if its clock is ahead", () => {
  const ledger = ledgerOf(
    { id: "late", state: "committed", decidedAt: 90_000 },
    { id: "early", state: "committed", decidedAt: 1_000 },
    { id: "undated", state: "aborted", startedAt: 2_000 },
    { id: "open", startedAt: 50_000 },
  );
  const agesAt = (wallTime: number) =>
    ledger.outcomes(wallTime).map(({ record, keepMs }) => `${record.id} ${OUTCOME_MS - keepMs}`);
  assertEquals(agesAt(40_000), ["early 39000", "undated 8000", "late 0"]);
  assertEquals(agesAt(1e12), ["early 49000", "undated 18000", "late 0"]);
});

Deno.test("after a restore, unfinished transactions are in doubt", () => {
  const ledger = ledgerOf(...STATES.map((state) => ({ id: state, key: state, state })));
  assertEquals(ledger.inherited(), [
    recordOf({ id: "active", state: "in-doubt", key: "active" }),
    recordOf({ id: "committing", state: "in-doubt", key: "committing", wasCommitting: true }),
    recordOf({ id: "aborting", state: "in-doubt" }),
  ]);
});

Deno.test("recovery follows the stored decision, and remembers every database", () => {
  const current = { cluster: "cluster1", epoch: "epoch001" };
  assertEquals(
    STATES.map((state) => ledgerOf({ state }).verdict(id, current)),
    ["wait", "commit", "commit", "abort", "in-doubt", "commit", "abort"],
  );
  const ledger = ledgerOf({ branches: [branchOf(0), branchOf(1, null)] }, { state: "committed" });
  ledger.drop(id);
  assertEquals([...ledger.resources], ["db"]);
  assert(ledger.clusters.has("cluster1"));
});
