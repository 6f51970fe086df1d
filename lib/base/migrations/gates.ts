/** The gate of the secrets' table. Backups leave out both. */
export const SECRET_GATE = "secret-reserve";

/**
 * A *gate* is an empty table with which 0.2.0 to 0.8.0 marked the first use of a feature. Their
 * commands, `NAME-enable`, are in stored logs, and their sections in snapshots and backups, so they
 * must stay readable. Only `workflows` is still written: see `WORKFLOWS_GATE`.
 */
export const RETIRED_GATES: readonly string[] = [
  "interrupted-rotation",
  "role-actions",
  "workflows",
  "compensation",
  "onephase",
  SECRET_GATE,
  "appfields",
  "dequeue",
  "appfields6",
  "replies",
  "appfields7",
  "appfields8",
];
