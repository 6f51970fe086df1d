import { assertEquals } from "@std/assert";
import { State } from "../../../../lib/cluster/state/store/mod.ts";

/** A state with those leases, and what each further command leads to. */
function stateWith(...leases: number[]) {
  const state = new State();
  const tell = (command: object) => {
    const { outcome, events } = state.apply(state.appliedIndex + 1, command);
    return { outcome: outcome.ok ? outcome.result : outcome.error.code, events };
  };
  for (const drawnId of leases) tell({ type: "lease-grant", ttlMs: 5_000, drawnId });
  const ask = (lease: number, wait?: boolean): unknown =>
    tell({ type: "lock-acquire", name: "l", lease, ...(wait === undefined ? {} : { wait }) })
      .outcome;
  const release = (lease: number) => tell({ type: "lock-release", name: "l", lease });
  return { state, tell, ask, release };
}

/** What the key of a claim says. */
function claimOf(state: State, key: string): unknown {
  const read = state.get(key);
  return read.ok && (read.result.entry?.value as { state: string }).state;
}

const CLAIM = { type: "lock", name: "l" };

Deno.test("a caller that asks for a lock is told where it stands, and who holds it", () => {
  const { state, ask } = stateWith(9, 5, 7);
  const held = { ...CLAIM, key: "$lock/l/9", state: "held", ahead: 0, holder: 9, token: 2 };
  const second = { ...CLAIM, key: "$lock/l/5", state: "waiting", ahead: 1, holder: 9 };
  assertEquals(ask(9), held);
  assertEquals(ask(5, true), second);
  // Whoever may read keys sees it there.
  assertEquals(["9", "5"].map((lease) => claimOf(state, `$lock/l/${lease}`)), ["held", "waiting"]);
  const refused = { ...CLAIM, key: "$lock/l/7", state: "none", ahead: 2, holder: 9 };
  assertEquals([ask(7), ask(7, false)], [refused, refused]);
  // Asked again, each stands where it stood.
  assertEquals([ask(9, true), ask(5)], [held, second]);
  assertEquals(ask(7, true), { ...refused, state: "waiting" });
});

Deno.test("a waiter that goes changes nothing for the others, and the last one leaves no lock", () => {
  const { state, ask, release } = stateWith(9, 5, 7);
  for (const lease of [9, 5, 7]) ask(lease, true);
  const left = release(5);
  assertEquals(left.outcome, { type: "done", changed: true });
  assertEquals(left.events.map(({ type, key }) => [type, key]), [["delete", "$lock/l/5"]]);
  assertEquals(release(5).outcome, { type: "done", changed: false });
  const handed = release(9).events.map((event) => [event.key, event.type === "put" && event.value]);
  assertEquals(handed, [["$lock/l/9", false], ["$lock/l/7", { state: "held" }]]);
  assertEquals([state.lock("l"), state.status().locks], [[7], 1]);
  release(7);
  assertEquals([state.lock("l"), state.status().locks], [[], 0]);
  assertEquals((ask(5) as { state: string }).state, "held");
});

Deno.test("a restored replica knows who waits in which order, and what goes with a lease", () => {
  const { state, tell, ask } = stateWith(9, 5);
  for (const lease of [9, 5]) ask(lease, true);
  tell({ type: "put", key: "a", value: 1, lease: 9 });
  tell({ type: "put", key: "b", value: 1 });
  const restored = State.restore(JSON.parse(JSON.stringify([...state.snapshot()])));
  assertEquals([restored.lock("l"), restored.lease(9)?.keys], [[9, 5], ["$lock/l/9", "a"]]);
  const { outcome, events } = restored.apply(99, { type: "lease-revoke", lease: 9 });
  assertEquals(outcome.ok && outcome.result, { type: "done", changed: true });
  assertEquals(events.map(({ type, key }) => [type, key]), [
    ["delete", "a"],
    ["delete", "$lock/l/9"],
    ["put", "$lock/l/5"],
  ]);
});
