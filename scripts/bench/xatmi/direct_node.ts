/**
 * The node of the direct call benchmark, from the library of any tree. It serves `ECHO` with one
 * worker and `MIXED` with two, and prints `ready ADDRESS`.
 *
 *     direct_node.ts LIBRARY_URL SERVER ENV_JSON
 *
 * @module
 */
import type * as Muster from "../../../lib/mod.ts";

if (import.meta.main) {
  const [library = "", server = "", variables = "{}"] = Deno.args;
  const { join }: typeof Muster = await import(library);
  const node = await join({ port: 0, clusterip: [], makeMasterOnError: true });
  const env: Record<string, string> = JSON.parse(variables);
  await node.serve("ECHO", { command: [server, "ECHO"], env, workers: 1 });
  await node.serve("MIXED", { command: [server, "MIXED"], env, workers: 2 });
  console.log(`ready ${node.address}`);
}
