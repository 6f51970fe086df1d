/**
 * A week of the console's charts, with marks for what happened. Each member with a data directory
 * records its own figures, and a reader merges those of all members.
 *
 *     metrics, events ─► recording/ ─► DATA/muster.history ◄─ muster.history ─ reading/ ─► HTTP
 *
 * | owns                                        | file               |
 * |---------------------------------------------|--------------------|
 * | the node's part                             | `history_part.ts`  |
 * | its services' requests                      | `services.ts`      |
 * | the ranges and series, and how they combine | `series.ts`        |
 * | what a mark is                              | `mark.ts`          |
 * | a member's sampling and file; loads lazily  | `recording/mod.ts` |
 * | merging the members' answers                | `reading/mod.ts`   |
 * | limits                                      | `limits.ts`        |
 *
 * @module
 */
export * from "./history_part.ts";
export type { Mark, MarkKind } from "./mark.ts";
export type { HistorySources } from "./recording/mod.ts";
