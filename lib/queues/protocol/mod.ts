/**
 * What queue engines and their clients agree on: the data model (`model.ts`) and its validators
 * (`fields.ts`), the table of operations and the {@linkcode QueueEngine} port (`operations.ts`),
 * and what follows from that table for a request (`requests.ts`).
 *
 * @module
 */
export * as fields from "./fields.ts";
export * from "./limits.ts";
export type * from "./model.ts";
export * from "./operations.ts";
export * from "./requests.ts";
