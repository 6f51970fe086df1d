/**
 * A cluster's health, worked out once. `status`, `top`, the console, the history, metrics and
 * alerts only render the result. `muster health` and `/readyz` apply the rules for one node to what
 * `probeNode` finds.
 *
 *     takeSnapshot ─► Snapshot ─► rules ─► symptoms ─► causes, planned work ─► Health
 *                        ▲                                                       │
 *                        └──────────── the master's memory ◄─────────────────────┘
 *
 * Any member gives a snapshot, also without a quorum. A symptom is what one rule finds in it. Start
 * at `assess.ts`. Everything but `gather.ts` is pure.
 *
 * | owns                          | file                                  |
 * |-------------------------------|---------------------------------------|
 * | the result, and its codes     | `problem.ts`, `codes.ts`              |
 * | the input, and gathering it   | `snapshot.ts`, `gather.ts`            |
 * | start times, outages, trends  | `memory.ts`, `trends.ts`              |
 * | what a rule finds             | `symptom.ts`                          |
 * | rules for one node            | `node_rules.ts`                       |
 * | rules for the cluster         | `cluster_rules.ts`, `member_rules.ts` |
 * | rules for what runs on it     | `app_rules.ts`, `program_rules.ts`    |
 * | rules for volumes             | `volume_rules.ts`, `standby_rules.ts` |
 * | rules for kept rounds         | `kept_round_rules.ts`                 |
 * | rules for backups, queues     | `backup_rules.ts`, `queue_rules.ts`   |
 * | what explains a problem       | `causes.ts`, `planned_work.ts`        |
 * | one-time events               | `events.ts`                           |
 * | the states, and the first line | `states.ts`, `verdict.ts`            |
 * | thresholds                    | `limits.ts`                           |
 *
 * @module
 */
export { faultsOfApp } from "./app_rules.ts";
export { assess } from "./assess.ts";
export { UNSECURED_BACKUPS } from "./backup_rules.ts";
export { isUrgentCode, type ProblemCode, type TRAITS } from "./codes.ts";
export * from "./gather.ts";
export * from "./memory.ts";
export { failedStarts, type NodeState, nodeSymptoms, pendingStarts } from "./node_rules.ts";
export * from "./problem.ts";
export * from "./snapshot.ts";
export { isAbnormal, runningText, stateWith } from "./states.ts";
export { command, namesText, type Symptom } from "./symptom.ts";
export { CounterSamples } from "./trends.ts";
