/**
 * What to do before a Redis with data is restarted with `--appendonly yes`. It would then ignore
 * its snapshot, so it must first write its data to the append-only file. That takes three checks,
 * because `aof_rewrite_in_progress` is also 0 while the rewrite is waiting, or after it has failed.
 */
export const APPEND_ONLY_STEPS: string =
  "send it CONFIG SET appendonly yes, and wait until INFO shows aof_rewrite_in_progress:0, " +
  "aof_rewrite_scheduled:0 and aof_last_bgrewrite_status:ok";
