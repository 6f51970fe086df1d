import { assertEquals, assertThrows } from "@std/assert";
import type { ConsensusService } from "../../../lib/cluster/consensus/mod.ts";
import { ClusterError, type Json } from "../../../lib/base/core/mod.ts";
import { PartTable, type StateEngine } from "../../../lib/cluster/state/mod.ts";
import type { StateReplica } from "../../../lib/cluster/state/state_replica.ts";
import { State, TableRegistry } from "../../../lib/cluster/state/store/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { TALLY, type Tally } from "./store/tally_table.ts";

/** The table of a leader whose log takes what `propose` lets in. */
function tableOf(propose: () => void = () => {}): PartTable<Tally, object> {
  const state = new State(new TableRegistry([TALLY]));
  const raft = {
    // What others have agreed on meanwhile is here when this resolves.
    read: () =>
      Promise.resolve().then(() => {
        state.apply(state.appliedIndex + 1, { type: "tally-add", name: "late", by: 1 }, TALLY.name);
      }),
    propose: (data: Json, table?: string) =>
      Promise.try(() => {
        propose();
        return state.apply(state.appliedIndex + 1, data, table).outcome;
      }),
  };
  const consensus = { raft, nameOf: (node: string) => `name of ${node}` };
  return new PartTable(
    TALLY,
    { state, tables: [TALLY.name] } as unknown as StateReplica,
    consensus as unknown as ConsensusService,
    undefined as unknown as StateEngine,
  );
}

Deno.test("a part whose table the state was made without is told what is missing", () => {
  const without = { tables: [] } as unknown as StateReplica;
  const make = () => new PartTable(TALLY, without, undefined as never, undefined as never);
  assertThrows(make, TypeError, 'no table "tally"');
});

Deno.test("a part's table has what was agreed on, and its refusals are errors", async () => {
  const table = tableOf();
  const result = await table.propose({ type: "tally-add", name: "a", by: 2 });
  assertEquals(result, { type: "tally", count: 2 });
  assertEquals(table.copy.counts.get("a"), 2);
  assertEquals(table.copy.counts.get("late"), undefined);
  assertEquals((await table.read()).counts.get("late"), 1);
  const refused = table.propose({ type: "tally-add", name: "a", by: 99 });
  assertEquals((await failureOf(refused)).code, "TOO_MANY");
});

Deno.test("nodes that do not know a part's table are named, and other errors are as they were", async () => {
  const missing = { details: { missing: ["n3"] } };
  const older = tableOf(() => {
    throw new ClusterError("NOT_READY", "not all know it", missing);
  });
  const { message, details } = await failureOf(older.propose({}));
  assertEquals(message.includes("name of n3"), true);
  assertEquals(details, { table: "tally", missing: ["name of n3"] });
  const deposed = tableOf(() => {
    throw new ClusterError("NOT_MASTER", "another leads");
  });
  assertEquals((await failureOf(deposed.propose({}))).message, "another leads");
});
