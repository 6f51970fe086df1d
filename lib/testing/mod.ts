/**
 * Helpers for testing programs that use Muster, on Deno and Node.js.
 *
 * | owns                                  | file                 |
 * |---------------------------------------|----------------------|
 * | an isolated cluster and its client    | `start_cluster.ts`   |
 * | finding the `muster` command          | `muster_command.ts`  |
 * | handlers and jobs without a cluster   | `fake/mod.ts`        |
 *
 * @module
 */
export { startCluster, type TestCluster, type TestClusterOptions } from "./start_cluster.ts";
export * from "./fake/mod.ts";
