/**
 * What queue engines and their clients agree on: the data model (`model.ts`, `workflow_model.ts`)
 * and its validators (`fields.ts`), the table of operations and the {@linkcode QueueEngine} port
 * (`operations.ts`), and what follows from that table for a request (`requests.ts`).
 * Steps are named as in `step_names.ts`, and the queues of cron programs as in `cron_names.ts`.
 * `job_databases.ts` is the port to the databases of one-phase jobs.
 * `xatmi_seal.ts` reads the queues that an XATMI message names.
 *
 * @module
 */
export {
  batch,
  body as jobBody,
  EFFECT_FIELDS,
  id as shortId,
  isResourceName,
  job as jobWith,
  name as queueName,
  needsOfEffects,
  result as jobResult,
} from "./fields.ts";
export * from "./cron_names.ts";
export * from "./limits.ts";
export type * from "./model.ts";
export * from "./operations.ts";
export * from "./requests.ts";
export * from "./step_names.ts";
export * from "./xatmi_seal.ts";
export type * from "./workflow_model.ts";
export type * from "./job_databases.ts";
