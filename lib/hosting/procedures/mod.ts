/**
 * Procedures that take several requests, such as waiting for an application. Both the commands and
 * the master's operations on projects run them, each with its own `Session`.
 *
 * | owns                                         | file           |
 * |----------------------------------------------|----------------|
 * | what a procedure needs from its caller       | `session.ts`   |
 * | waiting for an application's programs        | `programs.ts`  |
 * | waiting for the copies of a volume           | `copies.ts`    |
 * | finding the servers of `muster postgres`     | `databases.ts` |
 * | running their scripts, which load on use     | `postgres/`    |
 * | bounds                                       | `limits.ts`    |
 *
 * @module
 */
export { awaitCopies, type CopiesWait } from "./copies.ts";
export * from "./databases.ts";
export { MASTER_OUTAGE_MS, POSTGRES_COMMAND_MS, START_STALL_MS } from "./limits.ts";
export { awaitPrograms, awaitReady } from "./programs.ts";
export type * from "./session.ts";
