/**
 * The rollout, as pure functions of an application's record.
 *
 *     copy ─► install ─► migrate ─► declare ─► switch, one member at a time ─► done
 *       └────────┴──────────┴──────────┴─────────┴─► revert ─► failed
 *
 * A `build` with outputs adds two steps before `install`: build on one member, and copy again.
 *
 * The record says what each member should do (`assignments.ts`), and members report what they have
 * done. `advance` (`machine.ts`) turns the reports into the next record, which the master commits
 * before any member hears of it. A new master therefore needs only the record and fresh reports.
 * Between the members' turns, `groups.ts` judges the singleton groups. `replicas.ts` orders the
 * turns, and waits for a replica of each program after the last. `copies.ts` does both for the
 * copies of a volume. `standby.ts` fails a rollout that a failover has made unsafe.
 * `migration.ts` says where and for how long the step `migrate` may run. `access_rules.ts`
 * names the members that may still serve a site without its new access rule.
 *
 * @module
 */
export { type StatusOf, stillUnguarded } from "./access_rules.ts";
export * from "./assignments.ts";
export * from "./groups.ts";
export * from "./machine.ts";
export * from "./migration.ts";
