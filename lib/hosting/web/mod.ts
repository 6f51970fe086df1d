/**
 * The HTTP proxy in front of web programs. It runs in a process of its own, so that web traffic
 * cannot delay the node's heartbeats. The node holds the routes and the totals, so a restarted
 * proxy loses only its connections.
 *
 *     node: WebProxy ── commands (stdin) ──► proxy process ◄── clients
 *                    ◄── reports (stdout) ──               ──► workers, on 127.0.0.1
 *
 * | owns                                          | file                 |
 * |-----------------------------------------------|----------------------|
 * | the options, and what the node uses           | `types.ts`           |
 * | routes, restarts and draining                 | `proxy_handle.ts`    |
 * | a route with `"tls": "auto"`, and its port 80 | `certified_route.ts` |
 * | private ports                                 | `relay_handle.ts`    |
 * | what the node uses of them                    | `relay_types.ts`     |
 * | reading the secret of `basicAuth`             | `logins.ts`          |
 * | each program's statistics                     | `traffic_totals.ts`  |
 * | masking secrets in the access log             | `log_masking.ts`     |
 * | one run of the process, and its watchdog      | `proxy_process.ts`   |
 * | the command that starts it; its entry point   | `proxy_entry.ts`     |
 * | the messages between the two                  | `messages.ts`        |
 * | what it knows of the other members' proxies   | `peer_plan.ts`       |
 * | HTTP/1 messages                               | `http1/mod.ts`       |
 * | white space in header values                  | `blanks.ts`          |
 * | HTTP/2, as a pure state machine               | `http2/mod.ts`       |
 * | the sockets below both                        | `transport/mod.ts`   |
 * | limits                                        | `limits.ts`          |
 *
 * `proxy/` and `peers/` are the code of the process. The node never loads them.
 *
 * @module
 */
export { ownExecutable, runProxy } from "./proxy_entry.ts";
export { createProxy } from "./proxy_handle.ts";
export type * from "./peer_plan.ts";
export type { Relay, RelayHold, Relays, RouteRedirect, TcpWorker } from "./relay_types.ts";
export type * from "./types.ts";
