/**
 * A command's side of an operation on a project, which the master runs: see `hosting/projects`.
 *
 * | owns                                        | file           |
 * |---------------------------------------------|----------------|
 * | starting, following and canceling one       | `operation.ts` |
 * | printing what its steps do                  | `printer.ts`   |
 *
 * @module
 */
export { ProjectOperation, type Wanted } from "./operation.ts";
