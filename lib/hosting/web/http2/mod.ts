/**
 * HTTP/2 sessions for the proxy and the node's health checks, in `session.ts`. They are apart from
 * the rest, so that only a node that needs them loads `node:http2`.
 *
 * @module
 */
export { deferDestroy, onEndStream, workerSession } from "./session.ts";
