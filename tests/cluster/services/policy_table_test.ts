import { assertEquals } from "@std/assert";
import { POLICY_TABLE } from "../../../lib/cluster/services/mod.ts";
import { POLICIES, POLICY_BYTES } from "../../../lib/cluster/services/limits.ts";
import { State, TableRegistry } from "../../../lib/cluster/state/store/mod.ts";

const registry = new TableRegistry([POLICY_TABLE]);

/** What a command ends with: its result, or the code of its error. */
function outcomeOf(state: State, command: object): unknown {
  const { outcome } = state.apply(state.appliedIndex + 1, command, "policies");
  return outcome.ok ? outcome.result : outcome.error.code;
}

const set = (service: string, policy: unknown) => ({ type: "policies-set", service, policy });

Deno.test("a policy is a key that everybody can read, watch and back up, and nobody else writes", () => {
  const state = new State(registry);
  const policy = { timeoutMs: 2_000, ofALaterVersion: [1] };
  assertEquals(outcomeOf(state, set("greet", policy)), { type: "policy", changed: true });
  const read = state.get("$policy/greet");
  assertEquals(read.ok && read.result.entry?.value, policy);
  for (const type of ["put", "delete"]) {
    const { outcome } = state.apply(state.appliedIndex + 1, {
      type,
      key: "$policy/greet",
      value: 1,
    });
    assertEquals(outcome.ok, false);
  }
  const copy = State.restore(JSON.parse(JSON.stringify([...state.snapshot()])), registry);
  assertEquals([copy.digest(), copy.hasUsed("policies")], [state.digest(), true]);
  const del = { type: "policies-delete", service: "greet" };
  assertEquals(outcomeOf(copy, del), { type: "policy", changed: true });
  assertEquals(outcomeOf(copy, del), { type: "policy", changed: false });
});

Deno.test("what is not a policy of a service is refused alike on every replica", () => {
  const state = new State(registry);
  let deep: unknown = 1;
  for (let level = 0; level < 9; level++) deep = [deep];
  for (
    const [command, code] of [
      [set("", {}), "BAD_REQUEST"],
      [set("x".repeat(129), {}), "BAD_REQUEST"],
      [set("\ud800", {}), "BAD_REQUEST"],
      [set("s", 5), "BAD_REQUEST"],
      [set("s", { deep }), "BAD_REQUEST"],
      [set("s", { long: "x".repeat(POLICY_BYTES) }), "TOO_LARGE"],
      [{ type: "policies-delete" }, "BAD_REQUEST"],
    ] as const
  ) assertEquals(outcomeOf(state, command), code);
  assertEquals(state.revision, 1);
  const longest = { long: "x".repeat(POLICY_BYTES - '{"long":""}'.length) };
  assertEquals(outcomeOf(state, set("s", longest)), { type: "policy", changed: true });
  assertEquals(outcomeOf(state, set("s", { long: `${longest.long}x` })), "TOO_LARGE");
});

Deno.test("the number of policies is limited, but existing ones can still be changed", () => {
  const state = new State(registry);
  for (let at = 0; at < POLICIES; at++) outcomeOf(state, set(`s${at}`, {}));
  assertEquals(outcomeOf(state, set("another", {})), "TOO_MANY");
  assertEquals(outcomeOf(state, set("s0", { retries: 0 })), { type: "policy", changed: true });
});
