/**
 * The HTTP proxy in front of web programs. It runs in a process of its own, so that web traffic
 * cannot delay the node's heartbeats.
 *
 * @module
 */
export type * from "./types.ts";
