/**
 * Reads the history of the whole cluster, with the rights of the caller.
 *
 * | owns                                     | file              |
 * |------------------------------------------|-------------------|
 * | asking the members, and who is missing   | `read_history.ts` |
 * | merging their steps, and their marks     | `merge.ts`        |
 *
 * @module
 */
export { type Mark, MARK_KINDS, type MarkKind } from "../mark.ts";
export { isRange, type Range, RANGES } from "../series.ts";
export type { Point, SeenMark } from "./merge.ts";
export * from "./read_history.ts";
