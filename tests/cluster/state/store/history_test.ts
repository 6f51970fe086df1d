import { assert, assertEquals } from "@std/assert";
import {
  HISTORY_REVISIONS,
  HISTORY_SLACK_REVISIONS,
} from "../../../../lib/cluster/state/store/limits.ts";
import { proposeCompaction, State } from "../../../../lib/cluster/state/store/mod.ts";
import { collectGarbage } from "../../../support/collect_garbage.ts";

/** Applies the next command, which must succeed. */
function apply(state: State, command: unknown): void {
  const { outcome } = state.apply(state.appliedIndex + 1, command);
  assert(outcome.ok, JSON.stringify(outcome));
}

Deno.test("history is compacted once in a thousand writes, and never below what watches may need", () => {
  const state = new State();
  const compactions: number[] = [];
  while (compactions.length < 4) {
    apply(state, { type: "put", key: "a", value: 1 });
    const proposed = proposeCompaction(state);
    if (proposed === undefined) continue;
    assertEquals(state.revision - proposed.revision, HISTORY_REVISIONS);
    apply(state, proposed);
    compactions.push(state.revision);
  }
  const apart = compactions.slice(1).map((revision, at) => revision - (compactions[at] ?? 0));
  assertEquals(apart, Array(3).fill(HISTORY_SLACK_REVISIONS));
});

Deno.test("the revision that leaves so many bytes of history is the lowest that does", () => {
  const history = (compacted: number) => {
    const state = new State();
    for (let at = 1; at <= 8; at++) apply(state, { type: "put", key: "a", value: "x".repeat(at) });
    apply(state, { type: "compact", revision: compacted });
    return state;
  };
  const whole = history(1);
  for (let revision = 2; revision <= 9; revision++) {
    const { historyBytes } = history(revision).status();
    assertEquals(whole.revisionLeaving(historyBytes), revision);
    assertEquals(whole.revisionLeaving(historyBytes - 1), Math.min(revision + 1, 9));
  }
});

Deno.test("compaction frees memory", async () => {
  const state = new State();
  const put = (value: object) => {
    apply(state, { type: "put", key: "a", value });
    return new WeakRef(value);
  };
  const values = Array.from({ length: 8 }, (_, at) => put({ at }));
  apply(state, { type: "compact", revision: state.revision });
  await collectGarbage();
  assertEquals(values.map((value) => value.deref()), [...Array(7).fill(undefined), { at: 7 }]);
});

Deno.test("a compaction that reaches a deletion frees the value, and watches still see it", async () => {
  const state = new State();
  const put = (value: object) => {
    apply(state, { type: "put", key: "a", value });
    return new WeakRef(value);
  };
  const value = put({});
  apply(state, { type: "delete", key: "a" });
  apply(state, { type: "compact", revision: 3 });
  await collectGarbage();
  assertEquals(value.deref(), undefined);
  put({});
  for (const selector of [{ key: "a" }, { prefix: "" }]) {
    const { events } = state.history(selector, 3, 10);
    assertEquals(events.map(({ type, revision }) => [type, revision]), [["delete", 3], ["put", 4]]);
  }
});
