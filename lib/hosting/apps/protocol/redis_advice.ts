/**
 * What to do before a Redis with data is restarted with `--appendonly yes`, which would ignore its
 * snapshot. The rewrite is also not "in progress" while it waits, or after it has failed.
 */
export const APPEND_ONLY_STEPS: string =
  "send it CONFIG SET appendonly yes, and wait until INFO shows aof_rewrite_in_progress:0, " +
  "aof_rewrite_scheduled:0 and aof_last_bgrewrite_status:ok";
