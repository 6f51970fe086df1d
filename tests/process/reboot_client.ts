/** Works until SIGTERM, then checks every acknowledged write and each host's program. */
import { assertEquals } from "@std/assert";
import { ClusterError, connect } from "../../lib/mod.ts";

const PACE_MS = 50;
const [clusterip = "", token] = Deno.args;
let isStopped = false;
Deno.addSignalListener("SIGTERM", () => isStopped = true);

await using cluster = await connect({ clusterip, token });
const acknowledged: number[] = [];
for (let attempt = 0, round = 0; !isStopped; attempt++) {
  try {
    await cluster.kv.put(`write/${attempt}`, attempt);
    acknowledged.push(attempt);
    assertEquals(await cluster.call("greet", "Ada", { idempotent: true }), "Hello Ada");
    console.log(`round ${++round}`);
  } catch (error) {
    // The cluster has no quorum for a moment.
    if (!(error instanceof ClusterError)) throw error;
  }
  await new Promise((resolve) => setTimeout(resolve, PACE_MS));
}
for (const attempt of acknowledged) {
  const entry = await cluster.kv.get(`write/${attempt}`);
  assertEquals([entry?.value, entry?.version], [attempt, 1]);
}
for (const node of clusterip.split(",")) {
  assertEquals(await cluster.call("greet", node, { node }), `Hello ${node}`);
}
