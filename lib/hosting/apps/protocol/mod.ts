/**
 * The service through which operators deploy: its operations (`operations.ts`) and what they
 * return (`views.ts`, `cron_views.ts`, `placement_views.ts`, `standby_views.ts`,
 * `kept_rounds.ts`, `project_views.ts`, `variable_views.ts`, `leftovers.ts`).
 *
 * A client calls `plan`, uploads the files to one member, calls `deploy`, and calls `follow` until
 * the rollout has ended. Every operation may be repeated: those that start a rollout, with the same
 * `requestId`.
 *
 * `exec.ts` has the stream that runs a command, `tunnel.ts` its use for a TCP connection, and
 * `isolation.ts` the errors for a lack of `--isolate`.
 * `image_start.ts` says what an image starts, and `image_check.ts` how it is checked.
 * `release_streams.ts` has the streams that upload files and pull an image, and `images.ts` the
 * image's record. `database_usage.ts` describes a PostgreSQL server,
 * and `disk_usage.ts` a member's disk. `redis_advice.ts` is shared by plans and refusals.
 * `advice.ts` has the codes and fields of the advice in plans and errors. `comparison.ts` has the
 * streams that compare a volume with another copy. `app_pages.ts` splits and joins a long `list`,
 * and `project_order.ts` sorts a project's applications.
 *
 * @module
 */
export * from "./advice.ts";
export * from "./app_pages.ts";
export * from "./comparison.ts";
export type * from "./cron_views.ts";
export * from "./database_usage.ts";
export * from "./disk_usage.ts";
export type * from "./drain_views.ts";
export * from "./exec.ts";
export * from "./image_check.ts";
export * from "./images.ts";
export * from "./image_start.ts";
export * from "./isolation.ts";
export * from "./kept_rounds.ts";
export type * from "./leftovers.ts";
export * from "./limits.ts";
export * from "./operations.ts";
export type * from "./placement_views.ts";
export * from "./project_order.ts";
export * from "./project_views.ts";
export * from "./redis_advice.ts";
export * from "./release_streams.ts";
export * from "./standby_views.ts";
export * from "./tunnel.ts";
export type * from "./variable_views.ts";
export * from "./views.ts";
export * from "./volume_views.ts";
