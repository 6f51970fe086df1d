/**
 * `muster top`: the cluster on one screen, live.
 *
 *     keys, numbers, events ─► topStep ─► TopState ─► topLines ─► Screen
 *                                 └─► TopWish: end, or ask why
 *
 * | owns                                                    | file           |
 * |---------------------------------------------------------|----------------|
 * | what is shown, and what keys do to it                   | `top_model.ts` |
 * | how it looks in so many rows and columns                | `top_lines.ts`, `queue_lines.ts` |
 * | members that are asked, one after another, and the terminal | `run_top.ts`   |
 *
 * All but the last are pure.
 *
 * @module
 */
export { ClusterEvents, TopWatch } from "./run_top.ts";
export { pageEnd, plainTopLines, topLines } from "./top_lines.ts";
export * from "./top_model.ts";
