/** Backends that may wait in a barrier. Each stays until a standby answers, even with no client. */
const WAITING_BACKENDS = 8;

/** A PostgreSQL condition: commits wait for a standby. */
export const HAS_SYNCHRONOUS_STANDBY = "current_setting('synchronous_standby_names') <> ''";

/**
 * A PostgreSQL expression that makes its transaction wait until the synchronous standby has all
 * that the transaction has read. Without such a standby, it does nothing.
 *
 * A commit becomes visible when its wait for the standby is interrupted, and a failover can then
 * undo it. Only a transaction that writes WAL waits, and a logical message is a write that needs no
 * table. As a subquery, it runs once for the first row that uses it, and not at all without one.
 */
export const STANDBY_BARRIER: string = `(select concat(
  pg_advisory_xact_lock(1836413816, pg_backend_pid() % ${WAITING_BACKENDS}),
  case when current_setting('synchronous_commit') = 'off'
    then set_config('synchronous_commit', 'on', true) end,
  pg_logical_emit_message(true, 'muster', ''::text)) where ${HAS_SYNCHRONOUS_STANDBY})`;
