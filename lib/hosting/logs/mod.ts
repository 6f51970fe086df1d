/**
 * The stored logs of applications. Each member keeps its own lines, and a reader merges them.
 *
 *     workers, hooks, cron runs ─► store/ ◄─ muster.logs ─ search/ ─► the CLI, the HTTP API
 *
 * | owns                                     | file              |
 * |------------------------------------------|-------------------|
 * | the service's request and reply          | `protocol/mod.ts` |
 * | a member's files, and their search       | `store/mod.ts`    |
 * | reading all members, in order of time    | `search/mod.ts`   |
 * | what an operator sets                    | `retention.ts`    |
 * | bounds                                   | `limits.ts`       |
 *
 * @module
 */
export * from "./limits.ts";
export * from "./protocol/mod.ts";
export type * from "./retention.ts";
