/**
 * A member's side of the history.
 *
 * | owns                                            | file              |
 * |-------------------------------------------------|-------------------|
 * | when to sample, and answering readers           | `recorder.ts`     |
 * | turning metrics into the figures of an interval | `sampler.ts`      |
 * | noticing what deserves a mark                   | `mark_watch.ts`   |
 * | the rings of rows and marks                     | `history_file.ts` |
 * | JSON records at fixed positions of a file       | `slot_file.ts`    |
 * | the parts that it reads                         | `sources.ts`      |
 *
 * @module
 */
export { Recorder } from "./recorder.ts";
export type { HistorySources } from "./sources.ts";
