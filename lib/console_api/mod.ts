/**
 * A node's web console and HTTP API.
 *
 *     request ─► RequestGuard ─► Gateway ─► ClientPool ─ with the request's token ─► this node
 *                (cross-site)       │                                               checks rights
 *                                   └─► EventLog, LiveFeed ─► server-sent events
 *
 * The gateway reaches the node as an ordinary client, so the usual access control applies.
 *
 * | route | response |
 * |-------|----------|
 * | `GET /` | the console |
 * | `GET /livez`, `/readyz` | liveness and readiness |
 * | `GET /metrics?node=` | this or another member's Prometheus metrics |
 * | `GET /api/v1/http_sd` | the members, for Prometheus's service discovery |
 * | `GET /api/v1/members`, `/status`, `/why/NODE`, `/services[/NAME]`, `/programs`, `/locks`, `/events?since=ID` | what the commands print with `--json` |
 * | `GET /api/v1/stream` | live `members`, `event` and `numbers`; `Last-Event-ID` resumes |
 * | `GET`, `PUT`, `DELETE /api/v1/kv/KEY`, `GET /api/v1/kv?prefix=` | the key-value store; `If-Match: REVISION`; `?wait=` for a change |
 * | `/api/v1/queues/…`, `/schedules/…` | queues, jobs and schedules |
 * | `POST /api/v1/publish/TOPIC`, `GET /api/v1/subscribe/PATTERN` | events |
 * | `GET /api/v1/apps[/APP]`, `POST /api/v1/apps/APP/rollback` | deployed applications |
 * | `GET /api/v1/openapi.json` | the OpenAPI description of those three rows |
 * | `POST /api/v1/call/SERVICE` | the service's reply; with `?stream=true`, chunks |
 *
 * | owns                                       | file                            |
 * |--------------------------------------------|---------------------------------|
 * | the node's part and its settings           | `http_part.ts`                  |
 * | the same gateway in `muster console`       | `local_console.ts`, `sign_in.ts` |
 * | leaving a member that is cut off           | `seek_majority.ts` |
 * | the routes                                 | `gateway.ts`, `view_routes.ts`, `key_routes.ts`, `queue_routes.ts`, `app_routes.ts` |
 * | routes from the tables of operations       | `operation_routes.ts`, `openapi.ts` |
 * | a job's timeline, within a size limit      | `job_report.ts`                 |
 * | CSRF and DNS rebinding protection          | `request_guard.ts`              |
 * | a connection to the node for each token    | `client_pool.ts`, `in_process_link.ts` |
 * | unknown paths and methods                  | `known_routes.ts`               |
 * | query parameters                           | `query_fields.ts`               |
 * | bodies, responses and error statuses       | `request_body.ts`, `answers.ts` |
 * | separate limits for requests that wait     | `request_lanes.ts`              |
 * | NDJSON, server-sent events and keep-alives | `streamed_answer.ts`            |
 * | streaming calls                            | `call_stream.ts`                |
 * | publish and subscribe                      | `topic_routes.ts`               |
 * | which features the cluster uses            | `features.ts`                   |
 * | the readiness check                        | `readiness.ts`                  |
 * | the metrics cache; service discovery       | `metrics_pages.ts`, `scrape_targets.ts` |
 * | recent events and live streams             | `activity.ts`, `event_log.ts`, `live_feeds.ts` |
 * | logs, recent errors, reload and scale      | `program_routes.ts`             |
 * | searching stored logs                      | `log_routes.ts`                 |
 * | the log of operator actions                | `action_log.ts`                 |
 * | the last 15 minutes of metrics             | `history.ts`, `usage_series.ts` |
 * | the routes of the charts and their marks   | `history_routes.ts`             |
 * | the console                                | `page/`, `page_files.ts`, `page_assets.ts` |
 * | limits                                     | `limits.ts`                     |
 *
 * @module
 */
export * from "./http_part.ts";
export { LocalConsole } from "./local_console.ts";
