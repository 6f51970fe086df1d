import { assertEquals, assertThrows } from "@std/assert";
import { CAPABILITIES, ClusterError } from "../../../lib/base/core/mod.ts";
import { checkNewEnough, TABLE_RELEASES } from "../../../lib/cluster/bootstrap/older_nodes.ts";
import { StateReplica } from "../../../lib/cluster/state/state_replica.ts";
import { DeployWorld, inject } from "../../hosting/apps/deploy_world.ts";

Deno.test("a node is refused with the newest version whose tables are in use", () => {
  const of050 = CAPABILITIES.slice(0, CAPABILITIES.indexOf("apps-0.6"));
  const join = (...used: string[]) => checkNewEnough("eve", of050, (table) => used.includes(table));
  join("apps", "backups");
  assertThrows(() => join("apps", "alerts"), ClusterError, "Muster 0.6.0 (alerts)");
  assertThrows(() => join("alerts", "appfields7"), ClusterError, "Muster 0.7.0 (appfields7)");
  checkNewEnough("eve", CAPABILITIES, () => true);
});

Deno.test("every replicated table since version 0.1.0 names the release that added it", async () => {
  const tables = new Set<string>();
  using _seen = inject(StateReplica.prototype, "hasUsed", (hasUsed) => {
    return function (this: StateReplica, table) {
      for (const each of this.tables) tables.add(each);
      return hasUsed.call(this, table);
    };
  });
  using _world = await DeployWorld.of([[]]);
  const listed = TABLE_RELEASES.flatMap(({ tables }) => tables);
  assertEquals(tables, new Set([...listed, "policies", "security"]));
});
