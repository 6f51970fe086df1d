/**
 * The empty tables with which 0.2.0 to 0.8.0 marked the first use of a feature. Their commands,
 * `NAME-enable`, stand in stored logs, and their sections in snapshots and backups.
 */
export const RETIRED_GATES: readonly string[] = [
  "interrupted-rotation",
  "role-actions",
  "workflows",
  "compensation",
  "onephase",
  "secret-reserve",
  "appfields",
  "dequeue",
  "appfields6",
  "replies",
  "appfields7",
  "appfields8",
];
