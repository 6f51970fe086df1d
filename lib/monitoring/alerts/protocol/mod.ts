/**
 * The requests and replies of `muster alerts`.
 *
 * @module
 */
export * from "./limits.ts";
export * from "./operations.ts";
