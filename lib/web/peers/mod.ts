/**
 * Connections between the members' proxies.
 *
 * @module
 */
export * from "./types.ts";
