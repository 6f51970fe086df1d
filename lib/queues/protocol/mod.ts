/**
 * What queue engines and their clients agree on: the data model (`model.ts`), the operations and
 * the {@linkcode QueueEngine} port (`operations.ts`), and request validation (`requests.ts`).
 *
 * @module
 */
export * from "./limits.ts";
export type * from "./model.ts";
export type * from "./operations.ts";
export * from "./requests.ts";
