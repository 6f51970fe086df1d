/**
 * What is wrong with a cluster: one list for `muster status`, the console and alerts.
 *
 * @module
 */
export * from "./problem.ts";
export * from "./survey.ts";
