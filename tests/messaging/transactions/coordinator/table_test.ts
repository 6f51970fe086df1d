import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { OWN_TABLES } from "../../../../lib/node/wiring.ts";
import type { QueueTable } from "../../../../lib/messaging/queues/table/mod.ts";
import { STATE_BYTES } from "../../../../lib/cluster/state/store/limits.ts";
import { State, TableRegistry } from "../../../../lib/cluster/state/store/mod.ts";
import type { TransactionTable } from "../../../../lib/messaging/transactions/coordinator/mod.ts";
import {
  gidLiteral,
  parseGid,
  possibleGids,
  TRANSACTIONS,
} from "../../../../lib/messaging/transactions/protocol/mod.ts";
import { ID } from "./records.ts";

const BALLAST = {
  name: "ballast",
  sections: ["ballast"],
  commands: {},
  make: () => ({ bytes: STATE_BYTES, apply: () => ({}), snapshot: () => [], restore() {} }),
};

const ledgerOf = (state: State) => (state.table("transactions") as TransactionTable).ledger;

function change(state: State, command: object, effects?: object) {
  const entry = { type: "transactions-change", command: { id: ID, ...command }, effects };
  state.apply(state.appliedIndex + 1, entry, "transactions");
  return ledgerOf(state).records.get(ID);
}

function withOneParticipant(registry: TableRegistry): State {
  const state = new State(registry);
  change(state, { op: "begin", fields: { secret: "s", key: "k", startedAt: 0, timeoutMs: 100 } });
  change(state, { op: "enlist", participant: { node: "n", services: ["a"], nonce: "1" } });
  return state;
}

Deno.test("a full store turns a commit into an abort, and still finishes it", () => {
  const state = withOneParticipant(new TableRegistry([...OWN_TABLES, BALLAST]));
  const effects = { keys: [{ type: "put", key: "k", value: 1 }] };
  assertEquals(
    change(state, { op: "commit", votes: 1, branches: [] }, effects)?.reason?.code,
    "NO_SPACE",
  );
  assertEquals(change(state, { op: "commit", votes: 1, branches: [] })?.state, "aborting");
  assertEquals(change(state, { op: "finish" })?.state, "aborted");
});

Deno.test("a restored cluster doubts its predecessor's branches, and ignores a stranger's", () => {
  const registry = new TableRegistry(OWN_TABLES);
  const state = State.restore([...withOneParticipant(registry).snapshot()], registry);
  state.apply(state.appliedIndex + 1, { type: "advance", revisions: 1 });
  const ids = [
    ID,
    "cluster1-epoch001-2",
    "cluster2-epoch001-2",
    "cluster2-epoch002-2",
    "cluster3-epoch002-2",
  ];
  assertEquals(
    ids.map((id) => ledgerOf(state).verdict(id, { cluster: "cluster2", epoch: "epoch002" })),
    ["in-doubt", "in-doubt", "in-doubt", "abort", "foreign"],
  );
  assertEquals(ledgerOf(state).holderOf("k")?.id, ID);
});

Deno.test("the keys and jobs of a commit apply once, together, and only with the commit", () => {
  const stamp = { now: 1, seed: 1 };
  const cases = [
    { votes: 1, queue: "q", operand: 0, expected: ["committing", undefined, 1, 1] },
    { votes: 0, queue: "q", operand: 0, expected: ["aborting", "VOTED_NO", 0, 0] },
    { votes: 1, queue: "none", operand: 0, expected: ["aborting", "QUEUE_NOT_FOUND", 0, 0] },
    { votes: 1, queue: "q", operand: 9, expected: ["aborting", "COMPARE_FAILED", 0, 0] },
  ];
  for (const { votes, queue, operand, expected } of cases) {
    const state = withOneParticipant(new TableRegistry(OWN_TABLES));
    state.apply(state.appliedIndex + 1, { type: "epoch-begin", epoch: "epoch001" }, "epoch");
    state.apply(state.appliedIndex + 1, { type: "queues-create", queue: "q", ...stamp }, "queues");
    const before = state.revision;
    const commit = () =>
      change(state, { op: "commit", votes, branches: [] }, {
        if: [{ key: "k", target: "version", operator: "=", operand }],
        keys: [{ type: "put", key: "k", value: 1 }],
        jobs: [{ queue: "q", payload: "{}" }, { queue, payload: "{}" }],
        stamp,
      });
    const { jobs } = (state.table("queues") as QueueTable).catalog.queues.get("q")!;
    for (const record of [commit(), commit()]) {
      const actual = [record?.state, record?.reason?.code, state.revision - before, jobs.size / 2];
      assertEquals(actual, expected);
    }
  }
});

Deno.test("a snapshot keeps the clusters and databases of outcomes that were dropped", () => {
  const registry = new TableRegistry(OWN_TABLES);
  const state = withOneParticipant(registry);
  change(state, { op: "commit", votes: 1, branches: [{ gid: "g", resource: "db" }] });
  change(state, { op: "finish" });
  state.apply(state.appliedIndex + 1, { type: "transactions-drop", ids: [ID] }, "transactions");
  assertEquals(change(state, { op: "finish" }), undefined);
  const { records, clusters, resources } = ledgerOf(State.restore([...state.snapshot()], registry));
  assertEquals([records.size, [...clusters], [...resources]], [0, ["cluster1"], ["db"]]);
});

Deno.test("only a well-formed gid reaches SQL", () => {
  const noise = fc.oneof(
    fc.string({ unit: "binary-ascii" }),
    fc.constantFrom("'", "\\", "\n", "0"),
  );
  fc.assert(
    fc.property(fc.constantFrom(...possibleGids(ID)), fc.nat(45), noise, (gid, at, text) => {
      assertEquals(parseGid(gid)?.id, ID);
      const changed = gid.slice(0, at) + text + gid.slice(at + 1);
      if (parseGid(changed) === undefined) assertThrows(() => gidLiteral(changed), TypeError);
      else assert(/^'[0-9a-z_-]{1,64}'$/.test(gidLiteral(changed)));
    }),
    { seed: 1 },
  );
});

Deno.test("malformed requests are refused", () => {
  const keys = Array.from({ length: 129 }, () => ({ type: "delete", key: "k" }));
  const refuses = (request: unknown) =>
    void assertThrows(() => TRANSACTIONS.parse(request), ClusterError);
  refuses({ op: "begin", timeoutMs: 99 });
  refuses({ op: "commit", id: ID, effects: { keys } });
  refuses({
    op: "commit",
    id: ID,
    effects: { keys: [{ type: "put", key: "k", value: 1, lease: 1 }] },
  });
  fc.assert(
    fc.property(
      fc.constantFrom("if", "keys", "jobs", "done"),
      fc.jsonValue(),
      (kind, item) => refuses({ op: "commit", id: ID, effects: { [kind]: [item] } }),
    ),
    { seed: 1 },
  );
});
