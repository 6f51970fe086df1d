/**
 * The requests about backups (`operations.ts`), their replies (`views.ts`, `times.ts`), and the
 * address and credentials of a repository (`access.ts`, `address_advice.ts`).
 *
 * @module
 */
export * from "./access.ts";
export { DOUBTFUL_ADDRESSES } from "./address_advice.ts";
export * from "./limits.ts";
export * from "./operations.ts";
export { exactTime } from "./times.ts";
export type * from "./views.ts";
