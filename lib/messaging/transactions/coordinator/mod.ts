/**
 * The coordinator, as pure code: `ledger.ts` is what the cluster stores, `transaction_table.ts`
 * replicates it, and `coordinator.ts` drives two-phase commit on the master.
 *
 *     active ─┬─► committing ◄─► hazard        after a restore:
 *             │       └─► committed              active ─► in-doubt ─ resolve ─► committing
 *             └─► aborting ─► aborted                                     └────► aborting
 *
 * @module
 */
export * from "./coordinator.ts";
export * from "./ledger.ts";
export * from "./transaction_table.ts";
