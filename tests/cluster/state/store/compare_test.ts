import { assert, assertEquals } from "@std/assert";
import { State } from "../../../../lib/cluster/state/store/mod.ts";

/** What holds between a number of a key, or its value, and one that is less, equal or greater. */
const HOLDS = { less: "!= >", equal: "=", greater: "!= <" } as const;

/** Three keys that were put twice, at revisions 2 to 7, the last time with a lease. */
function begun(): State {
  const state = new State();
  state.apply(1, { type: "lease-grant", ttlMs: 5_000, drawnId: 9 });
  const values = { n: 5, s: "b", o: { a: 1 } };
  for (const more of [{}, { lease: 9 }]) {
    for (const [key, value] of Object.entries(values)) {
      state.apply(state.appliedIndex + 1, { type: "put", key, value, ...more });
    }
  }
  assertEquals(state.revision, 7);
  return state;
}

const COMPARES: [key: string, target: string, operand: unknown, holds: string][] = [
  ["s", "version", 1, HOLDS.less],
  ["s", "version", 2, HOLDS.equal],
  ["s", "version", 3, HOLDS.greater],
  ["s", "createRevision", 3, HOLDS.equal],
  ["s", "modRevision", 6, HOLDS.equal],
  ["s", "lease", 9, HOLDS.equal],
  // All numbers of a key that is not there are 0, and it has no value.
  ["none", "version", 0, HOLDS.equal],
  ["none", "createRevision", 0, HOLDS.equal],
  ["none", "modRevision", 1, HOLDS.greater],
  ["none", "lease", 0, HOLDS.equal],
  ["none", "value", null, ""],
  ["n", "value", 4, HOLDS.less],
  ["n", "value", 5, HOLDS.equal],
  ["n", "value", 6, HOLDS.greater],
  ["s", "value", "a", HOLDS.less],
  ["s", "value", "b", HOLDS.equal],
  ["s", "value", "ba", HOLDS.greater],
  // Values of other kinds are alike or not, and have no order.
  ["n", "value", "5", "!="],
  ["s", "value", 5, "!="],
  ["o", "value", { a: 1 }, HOLDS.equal],
  ["o", "value", { a: 2 }, "!="],
];

for (const [key, target, operand, holds] of COMPARES) {
  Deno.test(`of ${target} of "${key}" and ${JSON.stringify(operand)} holds: ${holds || "nothing"}`, () => {
    const held = ["=", "!=", "<", ">"].filter((operator) => {
      const compare = { key, target, operator, operand };
      const { outcome } = begun().apply(99, { type: "transaction", if: [compare] });
      assert(outcome.ok && outcome.result.type === "transaction", JSON.stringify(outcome));
      return outcome.result.succeeded;
    });
    assertEquals(held.join(" "), holds);
  });
}
