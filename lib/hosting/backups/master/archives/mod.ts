/**
 * Stores each volume's `archive` every minute, beside the master's tasks. Nothing about archives is
 * in the replicated state: a new master learns what exists by listing the repository.
 *
 * | owns                                         | file               |
 * |----------------------------------------------|--------------------|
 * | storing archives, and listing the repository | `archives.ts`      |
 * | one volume's schedule and problems           | `tracker.ts`       |
 * | which histories belong to a volume           | `histories.ts`     |
 *
 * @module
 */
export { Archives } from "./archives.ts";
export { historiesOf, historyFields, isCurrentHistory } from "./histories.ts";
