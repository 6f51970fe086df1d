import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { checkOwner, clusterToFound } from "../../../lib/cluster/bootstrap/claim_state.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { type House, idOf, Street } from "../../support/street.ts";

Deno.test("a secured cluster is founded on no other cluster's state", async () => {
  const { ids, ...ports } = systemPorts();
  const [cluster, certified] = [ids.next(), ids.next()];
  const found = (certified?: string) =>
    clusterToFound({ ids, ...ports }, { cluster, where: "It" }, "127.0.0.1:8001", certified);
  assertEquals(await found(), cluster);
  assertEquals(await found(cluster), cluster);
  assertEquals((await failureOf(found(certified))).code, "OTHER_CLUSTER");
});

Deno.test("external state is refused while its cluster runs, and taken over once it is gone", async () => {
  const [runs, gone]: House[] = [{ afterMs: 10 }, { kind: "refused", message: "nobody" }];
  const table: [house: House | undefined, cluster: string, self: string, comes: string][] = [
    [runs, idOf(99), "10.0.0.9:8001", "OTHER_CLUSTER"],
    // Another cluster's master has that address now, or this node has.
    [runs, idOf(98), "10.0.0.9:8001", idOf(98)],
    [runs, idOf(99), "10.0.0.0:8001", idOf(99)],
    [gone, idOf(99), "10.0.0.9:8001", idOf(99)],
    [undefined, idOf(99), "10.0.0.9:8001", idOf(99)],
  ];
  for (const [house, cluster, self, comes] of table) {
    const street = new Street(house === undefined ? [] : [house]);
    const master = house && { name: "ada", address: "10.0.0.0:8001" };
    const founding = clusterToFound(street.ports, { cluster, where: "It", master }, self)
      .catch((error: ClusterError) => error);
    const [outcome] = await street.comesTo(founding);
    assertEquals(outcome instanceof ClusterError ? outcome.code : outcome, comes);
    if (outcome instanceof ClusterError) assertStringIncludes(outcome.message, "10.0.0.0:8001");
  }
});

Deno.test("a data directory works only with its own cluster's external state", () => {
  checkOwner({ cluster: idOf(1), where: "It" }, idOf(1));
  const check = () => checkOwner({ cluster: idOf(1), where: "It" }, idOf(2));
  assertEquals(assertThrows(check, ClusterError).code, "OTHER_CLUSTER");
});
