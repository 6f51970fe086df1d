import { assertEquals } from "@std/assert";
import { STATE_BYTES, VERSION_BYTES } from "../../../../lib/cluster/state/store/limits.ts";
import { State, TableRegistry } from "../../../../lib/cluster/state/store/mod.ts";
import { TALLY, Tally } from "./tally_table.ts";

/** What a key of one character with a number of one digit counts. */
const KEY = VERSION_BYTES + 3 + 1;

/** A state that has room for so many small keys, and those keys; `tell` gives codes and results. */
function almostFull(room: number, ...keys: string[]) {
  class Ballast extends Tally {
    readonly bytes = STATE_BYTES - room * KEY;
  }
  const state = new State(new TableRegistry([{ ...TALLY, make: () => new Ballast() }]));
  const tell = (command: object): unknown => {
    const { outcome } = state.apply(state.appliedIndex + 1, command);
    return outcome.ok ? outcome.result : outcome.error.code;
  };
  for (const key of keys) tell(put(key));
  return { state, tell };
}

const put = (key: string) => ({ type: "put", key, value: 1 });
const transaction = (...then: object[]) => ({ type: "transaction", then });

Deno.test("a full state refuses what writes, and takes it again after deleting and compacting", () => {
  const { state, tell } = almostFull(5, "a", "b");
  assertEquals(state.status().bytes, STATE_BYTES - 3 * KEY);
  // All that is left, to the last byte.
  tell({ ...put("c"), value: "x".repeat(3 * KEY - VERSION_BYTES - 5) });
  tell({ type: "lease-grant", ttlMs: 5_000, drawnId: 7 });
  const remove = { type: "delete", key: "c" };
  const refused = [
    put("a"),
    { ...put("a"), type: "cas", expect: { value: 1 } },
    transaction(put("d")),
    transaction(remove, put("d")),
  ];
  for (const command of refused) assertEquals(tell(command), "NO_SPACE", JSON.stringify(command));
  // Whatever writes nothing new goes on.
  const entry = { key: "a", value: 1, createRevision: 2, modRevision: 2, version: 1 };
  const cas = { ...put("a"), type: "cas", expect: { absent: true } };
  assertEquals(tell(cas), { type: "cas", succeeded: false, entry });
  const got = { type: "get", entry };
  const done = { type: "transaction", succeeded: true, results: [got] };
  assertEquals(tell(transaction({ type: "get", key: "a" })), done);
  assertEquals(tell(remove), { type: "delete", deleted: 1 });
  const lock = { type: "lock-acquire", name: "l", lease: 7 };
  assertEquals([tell(put("a")), tell(lock)], ["NO_SPACE", "NO_SPACE"]);
  tell({ type: "compact", revision: state.revision });
  assertEquals((tell(put("d")) as { type: string }).type, "put");
});

Deno.test("a command's result counts against the quota like its writes", () => {
  const { tell } = almostFull(4, "a", "b");
  const get = { type: "get", key: "a" };
  assertEquals(tell(transaction(put("c"), get, get)), "NO_SPACE");
  assertEquals(typeof tell(transaction(put("c"), get)), "object");
  // A compare-and-set answers with the key as it is then.
  const cas = (room: number) =>
    almostFull(room, "a").tell({ ...put("b"), type: "cas", expect: { absent: true } });
  assertEquals([cas(2), typeof cas(3)], ["NO_SPACE", "object"]);
});
