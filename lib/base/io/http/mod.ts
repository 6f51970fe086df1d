/**
 * The HTTP server and client. Only nodes that use one of them load this.
 *
 * @module
 */
export * from "./http_listener.ts";
export * from "./post_json.ts";
