import { type Decision, gidLiteral } from "../protocol/mod.ts";
import { SqlResource } from "./sql_resource.ts";

/** Only the user who prepared a transaction, or a superuser, can finish it. */
const PREPARED = `select gid from pg_prepared_xacts where database = current_database()
  and (owner = current_user or current_setting('is_superuser') = 'on')
  union all select null where pg_is_in_recovery()`;

/** A PostgreSQL database. */
export class PostgresResource extends SqlResource {
  async check(): Promise<void> {
    const [settings] = await this.query<{ slots: string }>(
      "select current_setting('max_prepared_transactions') as slots",
    );
    if (settings?.slots === "0") {
      throw this.misconfigured(
        "max_prepared_transactions is 0: set it to max_connections, and restart PostgreSQL",
      );
    }
    await this.prepared();
    await this.ensureMarkers(
      "(gid varchar(64) primary key, created_at timestamptz not null default now())",
    );
  }

  async prepared(): Promise<string[]> {
    const gids = await this.gids(PREPARED);
    // A standby lists no branches, which must not be taken for their absence.
    if (gids.some((gid) => gid === null)) throw this.notPrimary();
    return gids;
  }

  async finish(gid: string, decision: Decision): Promise<void> {
    await this.query(
      `${decision === "commit" ? "commit" : "rollback"} prepared ${gidLiteral(gid)}`,
    );
  }
}
