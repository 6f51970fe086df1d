import { assertEquals } from "@std/assert";
import { type KeyValue, State } from "../../../../lib/cluster/state/store/mod.ts";

const put = (key: string, value = 1, more = {}) => ({ type: "put", key, value, ...more });

/** A state with those keys, put at revisions 2, 3 and so on. */
function stateOf(...keys: string[]) {
  const state = new State();
  const tell = (command: object): unknown => {
    const { outcome } = state.apply(state.appliedIndex + 1, command);
    return outcome.ok ? outcome.result : outcome.error.code;
  };
  for (const key of keys) tell(put(key));
  return { state, tell };
}

Deno.test("a transaction reads what it has changed itself, in the order of the keys", () => {
  const { tell } = stateOf("a", "c", "e", "g");
  const then = [
    ...["h", "d", "c", "b"].map((key) => put(key, 2)),
    ...["e", "e", "f"].map((key) => ({ type: "delete", key })),
    { type: "list", prefix: "" },
    { type: "get", key: "c" },
    { type: "get", key: "e" },
    { type: "delete", prefix: "g" },
    { type: "list", prefix: "g" },
  ];
  const { results } = tell({ type: "transaction", then }) as { results: object[] };
  const [list, c, e, g, none] = results.slice(7) as [
    { entries: KeyValue[] },
    ...{ entry: unknown }[],
  ];
  assertEquals(results.slice(4, 7), [1, 0, 0].map((deleted) => ({ type: "delete", deleted })));
  assertEquals(
    list.entries.map(({ key, value, version }) => `${key}${value}v${version}`),
    ["a1v1", "b2v1", "c2v2", "d2v1", "g1v1", "h2v1"],
  );
  const entry = { key: "c", value: 2, createRevision: 3, modRevision: 6, version: 2 };
  assertEquals<unknown>([c, e], [{ type: "get", entry }, { type: "get", entry: null }]);
  assertEquals<unknown>([g, none], [
    { type: "delete", deleted: 1 },
    { type: "list", entries: [], more: false },
  ]);
});

Deno.test("one branch of a transaction is done, by whether all of its compares hold", () => {
  const is = (key: string, operand: number) => ({ key, target: "value", operator: "=", operand });
  const branches = { then: [put("then")], else: [put("else")] };
  const table: [compares: object[] | undefined, branch: string][] = [
    [undefined, "then"],
    [[is("a", 1), is("b", 1)], "then"],
    [[is("a", 1), is("b", 2)], "else"],
  ];
  for (const [compares, branch] of table) {
    const { state, tell } = stateOf("a", "b");
    tell({ type: "transaction", ...(compares === undefined ? {} : { if: compares }), ...branches });
    const read = state.list("");
    const keys = read.ok ? read.result.entries.map(({ key }) => key) : [];
    assertEquals(keys, ["a", "b", branch]);
  }
});

Deno.test("a compare-and-set writes where its expectation holds, and else tells what is there", () => {
  const table: [expect: object, ofKey: boolean, ofNone: boolean][] = [
    [{ absent: true }, false, true],
    [{ revision: 2 }, true, false],
    [{ revision: 1 }, false, false],
    [{ revision: 0 }, false, true],
    [{ value: 1 }, true, false],
    [{ value: 2 }, false, false],
  ];
  const written = { value: 9, modRevision: 3 };
  for (const [expect, ...holds] of table) {
    for (const [at, key] of ["a", "none"].entries()) {
      const { state, tell } = stateOf("a");
      const succeeded = holds[at];
      const told = tell({ type: "cas", key, value: 9, expect }) as { entry: KeyValue | null };
      const isThere = key === "a";
      const now = { key, createRevision: isThere ? 2 : 3, version: isThere ? 2 : 1, ...written };
      const before = { key, value: 1, createRevision: 2, modRevision: 2, version: 1 };
      const entry = succeeded ? now : isThere ? before : null;
      assertEquals(told, { type: "cas", succeeded, entry } as unknown, JSON.stringify(expect));
      assertEquals(state.revision, succeeded ? 3 : 2);
    }
  }
});

Deno.test("a key names the lease that it goes with, and none where it has none", () => {
  const { state, tell } = stateOf();
  tell({ type: "lease-grant", ttlMs: 5_000, drawnId: 7 });
  tell(put("a", 1, { lease: 7 }));
  tell(put("b"));
  const leaseOf = (key: string) => {
    const read = state.get(key);
    return read.ok && read.result.entry !== null && Object.entries(read.result.entry).slice(5);
  };
  assertEquals([leaseOf("a"), leaseOf("b")], [[["lease", 7]], []]);
  const { events } = state.apply(9, put("a"));
  assertEquals(Object.keys(events[0] ?? {}).includes("lease"), false);
  assertEquals(state.lease(7)?.keys, []);
});
