/**
 * What a command and the master exchange about operations.
 *
 * | owns                                           | file          |
 * |------------------------------------------------|---------------|
 * | the steps, and the rights that each needs      | `steps.ts`    |
 * | the requests                                   | `requests.ts` |
 * | an operation, as its followers see it          | `views.ts`    |
 * | the secrets that describe a service's server   | `servers.ts`  |
 *
 * @module
 */
export { FOLLOW_MS } from "../limits.ts";
export * from "./requests.ts";
export * from "./servers.ts";
export * from "./steps.ts";
export * from "./views.ts";
