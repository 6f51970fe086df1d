/**
 * The two roles that application code has in a transaction, on nodes, clients and workers:
 * `initiator.ts` begins and commits it, `participant.ts` runs handlers in it, and `sql_branch.ts`
 * speaks two-phase commit on a handler's database connection. `savepoints.ts` adapts that
 * connection for ORMs.
 *
 * @module
 */
export * from "./initiator.ts";
export * from "./participant.ts";
export * from "./savepoints.ts";
