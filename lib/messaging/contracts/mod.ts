/**
 * Typed contracts: a layer over the public API of a node or client, which knows nothing of it.
 * Values travel as a schema's input. The sender validates them to fail early, and the receiver
 * validates them again and gets the output.
 *
 * | Job                                           | File                                     |
 * | --------------------------------------------- | ---------------------------------------- |
 * | `defineContract`, and binding one             | `contract.ts`                            |
 * | what the compiler checks                      | `api.ts`                                 |
 * | checking a definition, and looking names up   | `definition.ts`                          |
 * | running Standard Schema validators            | `schema.ts`, `zod.ts`                    |
 * | the wrappers that validate                    | `services.ts`, `queues.ts`, `events.ts`, `transactions.ts` |
 * | replacing some members of an object           | `overlay.ts`                             |
 *
 * @module
 */
export * from "./api.ts";
export * from "./contract.ts";
export type { Definition, QueueDefinition, ServiceDefinition } from "./definition.ts";
export {
  type InputOf,
  type OutputOf,
  type Schema,
  type SchemaIssue,
  type SchemaResult,
  typeOnly,
} from "./schema.ts";
