/**
 * The status page of a node, and the cluster over HTTP for programs that speak nothing else.
 *
 *     request ─► RequestGuard ─► Gateway ─► ClientPool ─ as the owner of the token ─► the node itself
 *                (other sites)      │                                                   judges rights
 *                                   └─► EventLog, LiveFeed ─► server-sent events
 *
 * The gateway has no way into the node but that of any client: what a request may do is judged
 * where it always is.
 *
 * | route | answers |
 * |-------|---------|
 * | `GET /` | the page |
 * | `GET /livez`, `/readyz` | whether the node lives, and is of use |
 * | `GET /metrics?node=` | its numbers, or those of another member, as Prometheus reads them |
 * | `GET /api/v1/members`, `/status`, `/why/NODE`, `/services[/NAME]`, `/programs`, `/locks`, `/events?since=ID` | what the commands print with `--json` |
 * | `GET /api/v1/stream` | `members`, `event` and `numbers`, as they come; `Last-Event-ID` resumes |
 * | `GET`, `PUT`, `DELETE /api/v1/kv/KEY`, `GET /api/v1/kv?prefix=` | the shared state; `If-Match: REVISION`; `?wait=` for a change |
 * | `/api/v1/queues/…`, `/schedules/…` | queues, jobs and schedules |
 * | `POST /api/v1/publish/TOPIC`, `GET /api/v1/subscribe/PATTERN` | events |
 * | `POST /api/v1/call/SERVICE` | a call: body in, body out; with `?stream=true`, chunks |
 *
 * | owns                                                    | file                            |
 * |---------------------------------------------------------|---------------------------------|
 * | the part of a node, and where it listens                | `http_part.ts`                  |
 * | the routes                                              | `gateway.ts`, `view_routes.ts`, `key_routes.ts`, `queue_routes.ts` |
 * | which requests other sites made                         | `request_guard.ts`              |
 * | who asks, and the link to the node that has the rights of that | `client_pool.ts`                |
 * | paths and methods that no route takes                   | `known_routes.ts`               |
 * | fields of a query that a route does not know            | `query_fields.ts`               |
 * | bodies, answers, errors and their statuses              | `request_body.ts`, `answers.ts` |
 * | separate limits for requests that wait                  | `request_lanes.ts`              |
 * | NDJSON, server-sent events and keep-alives              | `streamed_answer.ts`            |
 * | streaming calls                                         | `call_stream.ts`                |
 * | publish and subscribe                                   | `topic_routes.ts`               |
 * | whether the node is of use                              | `readiness.ts`                  |
 * | metrics, asked for once for all who scrape              | `metrics_pages.ts`              |
 * | what happened, and who is told                          | `event_log.ts`, `live_feeds.ts` |
 * | logs, recent errors, reload and scale                   | `program_routes.ts`             |
 * | the log of operator actions                             | `action_log.ts`                 |
 * | the last 15 minutes of metrics                          | `history.ts`                    |
 * | the console                                             | `page/`, `page_files.ts`, `page_assets.ts` |
 * | bounds                                                  | `limits.ts`                     |
 *
 * @module
 */
export * from "./http_part.ts";
