/**
 * The master's watch over the cluster's health. It remembers when each problem and outage began,
 * and feeds alerts, metrics and the history. While nothing is wrong and nobody asks, it sleeps.
 *
 * | owns                                           | file              |
 * |------------------------------------------------|-------------------|
 * | the node's part: its service, and when to look | `health_watch.ts` |
 * | one look at the cluster; loads lazily          | `surveyor.ts`     |
 * | the memory, for the next master                | `health_table.ts` |
 * | limits                                         | `limits.ts`       |
 *
 * @module
 */
export { HEALTH_TABLE } from "./health_table.ts";
export { HealthWatch } from "./health_watch.ts";
