/**
 * What initiators, participants and nodes agree on: ids, requests, replies and limits.
 *
 * @module
 */
export * from "./fingerprints.ts";
export * from "./ids.ts";
export * from "./limits.ts";
export type * from "./model.ts";
export * from "./requests.ts";
