import { assertEquals } from "@std/assert";
import { RETIRED_GATES, SECRET_GATE } from "../../../lib/base/migrations/mod.ts";
import { State, TableRegistry } from "../../../lib/cluster/state/store/mod.ts";
import { OWN_TABLES } from "../../../lib/node/wiring.ts";

Deno.test("a log with every gate replays, and a backup omits only the gate of secrets", () => {
  const registry = new TableRegistry(OWN_TABLES);
  const state = new State(registry);
  for (const [place, name] of RETIRED_GATES.entries()) {
    assertEquals(state.apply(place + 1, { type: `${name}-enable` }, name).outcome.ok, true, name);
  }
  const restored = State.restore(JSON.parse(JSON.stringify([...state.backup()])), registry);
  assertEquals(RETIRED_GATES.filter((name) => !restored.hasUsed(name)), [SECRET_GATE]);
});
