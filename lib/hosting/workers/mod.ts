/**
 * Runs any local program as a supervised, load-balanced service.
 *
 *     call ─► ServiceRegistry ─► ProgramCalls ─► Program picks a worker ─► Codec ─► stdin
 *                                     ▲
 *                                     └────────────── reply ────────────── Codec ◄─ stdout
 *
 * Only the files at this level are loaded at startup; the rest loads lazily.
 *
 * | owns                                  | file                    |
 * |---------------------------------------|-------------------------|
 * | the node component                    | `workers.ts`            |
 * | its requests, and their rights        | `system_services.ts`    |
 * | what it needs of call routing         | `calling_part.ts`       |
 * | the process port; orphans of a crash  | `processes.ts`          |
 * | program options and the public handle | `program_options.ts`    |
 * | types for operators' views; limits    | `views.ts`, `limits.ts` |
 * | validation of configuration           | `configuration/mod.ts`  |
 * | the pure supervision state machine    | `supervision/mod.ts`    |
 * | the pure machine that replaces them   | `switching/mod.ts`      |
 * | processes and worker protocols        | `programs/mod.ts`       |
 * | the secrets that only the proxy gets  | `proxy_secrets.ts`      |
 * | substituted and mounted secrets       | `indirect_secrets.ts`   |
 * | tickets for calls that skip the node  | `direct/mod.ts`         |
 * | services that clients offer           | `offers/mod.ts`         |
 * | what an application's processes share | `process_setting.ts`    |
 *
 * @module
 */
export type * from "./calling_part.ts";
export type * from "./program_options.ts";
export type { ForwardAuthOptions, HttpOptions, Move, Relay, RelayHold } from "../web/mod.ts";
export type { WorkerProtocol } from "./supervision/mod.ts";
export type { ReadPlans } from "./programs/mod.ts";
export { SERVING_SERVICE, type ServingRequest, type SharedOrder } from "./system_services.ts";
export type * from "./views.ts";
export * from "./workers.ts";
export { proxySecretsOf, withoutProxySecrets } from "./proxy_secrets.ts";
export { FIRST_WORKER_PORT, LAST_WORKER_PORT, VOLUME_COPIES } from "./limits.ts";
export { indirectSecrets } from "./indirect_secrets.ts";
export * from "./process_setting.ts";
