import { ClusterError, sleep } from "../../core/mod.ts";
import { type Decision, gidLiteral, parseGid } from "../protocol/mod.ts";
import { gidList, SqlResource } from "./sql_resource.ts";

/** The wait for a closed connection to hand over its branch, which takes microseconds. */
const DETACH_MS = 250;

/** A MySQL or MariaDB database. */
export class MysqlResource extends SqlResource {
  async check(): Promise<void> {
    const [{ version = "", name = null } = {}] = await this.query<
      { version: string; name: string }
    >(
      "select version() as version, database() as name",
    );
    if (name === null) throw this.misconfigured("its URL must end in the name of a database");
    const [major = 0, minor = 0, patch = 0] = version.split(/\D/).map(Number);
    const oldest = version.includes("MariaDB") ? 10_05_00 : 8_00_29;
    if (major * 1_00_00 + minor * 1_00 + patch < oldest) {
      throw this.misconfigured(
        `version ${version} can lose prepared transactions: upgrade to MariaDB 10.5 or MySQL 8.0.29`,
      );
    }
    if (!await this.succeeds("xa recover")) {
      throw this.misconfigured(
        "its user cannot list branches: grant XA_RECOVER_ADMIN on *.* to it",
      );
    }
    await this.ensureMarkers(
      "(gid varchar(64) character set ascii primary key, " +
        "created_at timestamp not null default current_timestamp) engine = InnoDB",
    );
  }

  /** `XA RECOVER` lists the whole server. A branch's uncommitted marker shows its database. */
  async prepared(): Promise<string[]> {
    const gids = await this.#listed();
    if (gids.length === 0) return [];
    const rows = await this.query<{ gid: string; replica: unknown }>(
      "set transaction isolation level read uncommitted",
      `select gid, @@read_only as replica from muster_branches where gid in ${gidList(gids)}`,
    );
    if (rows.some(({ replica }) => !/^(0|OFF)$/.test(String(replica)))) throw this.notPrimary();
    return rows.map(({ gid }) => gid);
  }

  /**
   * InnoDB shows a marker before its commit is on disk, and under READ UNCOMMITTED before it has
   * begun. In both cases the branch is still listed.
   */
  override async committed(gids: readonly string[]): Promise<string[]> {
    const visible = await super.committed(gids);
    const listed = new Set(visible.length > 0 ? await this.#listed() : []);
    return visible.filter((gid) => !listed.has(gid));
  }

  /** MariaDB can acknowledge `XA COMMIT` without committing while the preparer is disconnecting. */
  async finish(gid: string, decision: Decision): Promise<void> {
    const xid = gidLiteral(gid);
    const [lock] = await this.query<{ holder: unknown }>(`select is_used_lock(${xid}) as holder`);
    if (lock?.holder !== null) {
      throw new ClusterError(
        "UNAVAILABLE",
        `the connection that prepared it is still open; if its process is gone, run KILL ${lock?.holder}`,
      );
    }
    await sleep(this.clock, DETACH_MS, this.closed.signal);
    await this.query(`xa ${decision === "commit" ? "commit" : "rollback"} ${xid}`);
  }

  /** A table scan would wait for the markers of prepared branches. */
  override async deleteMarkers(gids: readonly string[]): Promise<void> {
    await this.query(
      "set transaction isolation level read committed",
      "begin",
      ...gids.map((gid) => `delete from muster_branches where gid = ${gidLiteral(gid)}`),
      "commit",
    );
  }

  async #listed(): Promise<string[]> {
    const rows = await this.query<{ data: unknown }>("xa recover");
    return rows.map(({ data }) => String(data)).filter(parseGid);
  }
}
