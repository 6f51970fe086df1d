import type { SqlDialect } from "../../core/mod.ts";

/**
 * SQL for a hexadecimal string that tells a session's marker tables from all others. It needs no
 * privilege. A clone has every stored id of its original, so the server's start time is part of it.
 * In MySQL, that time is in the upper bits of `uuid_short`.
 */
export const FINGERPRINTS: Readonly<Record<SqlDialect, string>> = {
  postgres: "encode(record_send(row(pg_postmaster_start_time(), hashname(current_database()), " +
    "'muster_branches'::regclass, 'muster_jobs'::regclass)), 'hex')",
  mysql: "sha2(concat_ws(' ', uuid_short() >> 24, @@hostname, @@port, database()), 256)",
};

/** PostgreSQL quotes it, as an unknown setting, when a job's marker finds another fingerprint. */
export const OTHER_DATABASE = "the handler uses another database";

/** Recognizes that error. A MySQL expression cannot raise one of its own, so it yields a null. */
export function isOtherDatabase(message: string): boolean {
  return message.includes(OTHER_DATABASE) || message.includes("Column 'result' cannot be null");
}
