import type { SqlDialect } from "../../../base/core/mod.ts";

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

/** A PostgreSQL fingerprint is longer. */
const MYSQL_FINGERPRINT_LENGTH = 64;

/**
 * Recognizes that error, in any language. A MySQL expression cannot raise one of its own, so it
 * yields a null, and the error quotes only the column. One about privileges also names the table.
 */
export function isOtherDatabase(message: string, fingerprint: string): boolean {
  if (message.includes(OTHER_DATABASE)) return true;
  return fingerprint.length === MYSQL_FINGERPRINT_LENGTH && message.includes("'result'") &&
    !message.includes("'muster_jobs'");
}
