import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { Node } from "../../lib/node/mod.ts";
import { failureOf } from "../support/local_cluster.ts";
import { SimCluster } from "./sim_cluster.ts";

const ASKED: Readonly<Record<string, (node: Node, timeoutMs: number) => Promise<unknown>>> = {
  put: (node, timeoutMs) => node.kv.put("a", 1, { timeoutMs }),
  get: (node, timeoutMs) => node.kv.get("a", { timeoutMs }),
  delete: (node, timeoutMs) => node.kv.delete("a", { timeoutMs }),
};

for (const [what, ask] of Object.entries(ASKED)) {
  Deno.test(`a ${what} with a timeout of half a second reports that no majority answers the master`, async () => {
    for (const [hasSession, timeoutMs] of [[true, 500], [false, 500], [true, 1_000]] as const) {
      const cluster = await SimCluster.of(3, timeoutMs);
      const { world } = cluster;
      const { node: master } = cluster.member(1);
      const areThree = () => (master.statusView()["voters"] as string[]).length === 3;
      assert(await world.runUntil(areThree, 20_000) !== undefined, "three vote");
      if (hasSession) await world.complete(master.kv.put("a", 0), 5_000, "a put");
      for (const number of [2, 3]) cluster.member(number).process.pause();
      const failing = failureOf(ask(master, timeoutMs));
      const error = await world.complete(failing, timeoutMs, "the answer");
      const missing = error.details?.["missing"] as string[] | undefined;
      assertEquals([error.code, missing?.toSorted()], ["NO_QUORUM", ["n2", "n3"]]);
      for (const name of ["n2", "n3"]) assertStringIncludes(error.message, name);
      const isUnknown = hasSession && what !== "get";
      assertEquals(error.details?.["outcome"], isUnknown ? "unknown" : undefined);
    }
  });
}
