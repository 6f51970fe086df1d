/** Backends that may wait in a barrier. Each stays until a standby answers, even with no client. */
const WAITING_BACKENDS = 8;

/** A PostgreSQL condition: commits wait for a standby. */
export const HAS_SYNCHRONOUS_STANDBY = "current_setting('synchronous_standby_names') <> ''";

/**
 * PostgreSQL statements that make their transaction's commit wait until the synchronous standby has
 * all that the transaction has read.
 *
 * A commit becomes visible when its wait for the standby is interrupted, and a failover can then
 * undo it. Only a warning reports such an interruption.
 *
 * @param write statements that write WAL, without which a commit does not wait.
 */
export function standbyBarrier(write: string): string {
  return `set local client_min_messages = warning;
    select pg_advisory_xact_lock(1836413816, pg_backend_pid() % ${WAITING_BACKENDS}),
      case when current_setting('synchronous_commit') = 'off'
        then set_config('synchronous_commit', 'on', true) end;
    ${write}`;
}
