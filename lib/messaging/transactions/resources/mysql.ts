import { ClusterError, messageOf, type Millis, sleep } from "../../../base/core/mod.ts";
import { type Decision, FINGERPRINTS, gidLiteral, parseGid } from "../protocol/mod.ts";
import { SqlJobTables } from "./job_tables.ts";
import { gidList, isOn, sqlList, SqlResource, STATEMENT_MS } from "./sql_resource.ts";

/** The wait for a closed connection to hand over its branch, which takes microseconds. */
const DETACH_MS = 250;
/** How long after its `created_at` a marker may first be seen. */
const MARKER_DELAY_MS = 15_000;
/** Shows the markers of branches that have not committed, to the next statement. */
const DIRTY_READ = "set transaction isolation level read uncommitted";
/** Skips most tombstones, which are dated a day ahead. */
const NO_TOMBSTONE = "created_at < now() + interval 1 hour";
const LIST = "xa recover";
/** The kinds of statement that a check sends in one message. It changes no setting. */
const SEVERAL = `${LIST}; set transaction isolation level repeatable read; ` +
  "select gid from muster_branches limit 0";

/** A row of `LIST`. */
type Listed = { data: unknown };
type Marker = { gid: string; replica?: unknown };

/**
 * The URL for a node's own connections, which take several statements in one message. Those of
 * handlers must not, since that would make an SQL injection worse.
 */
export function withMultipleStatements(url: string): string {
  const base = url.replace(/#.*/s, "");
  return `${base}${base.includes("?") ? "&" : "?"}multipleStatements=true`;
}

/** Aurora's readers set only `innodb_read_only`. On newer MariaDB, `read_only` is a string. */
const IS_REPLICA = "if(@@innodb_read_only, 'ON', @@read_only)";

/** A MySQL or MariaDB database. */
export class MysqlResource extends SqlResource {
  readonly jobs: SqlJobTables = new SqlJobTables({
    query: (...statements) => this.query(...statements),
    create: async () => {
      await this.#checkBinlog();
      await this.ensureMarkers(
        "muster_jobs",
        "id, result",
        "(id varchar(64) character set ascii primary key, result mediumblob not null, " +
          "created_at timestamp not null default current_timestamp, index (created_at)) " +
          "engine = InnoDB",
      );
    },
    identity: `select ${IS_REPLICA} as replica, ${FINGERPRINTS.mysql} as fingerprint`,
    readDurable: (lookup, literals) => this.query(lookup(`in ${sqlList(literals)}`)),
    notPrimary: () => this.notPrimary(),
    insertMissing: (into) => [
      "set innodb_lock_wait_timeout = 1",
      `insert ignore ${into}`,
      `set innodb_lock_wait_timeout = ${STATEMENT_MS / 1_000}`,
    ],
  });
  protected readonly role = `select ${IS_REPLICA} as replica`;
  /** Overrides the server's defaults. The timeouts free what a node that vanishes was holding. */

  protected setup(): string[] {
    return [
      "set autocommit = 1, completion_type = 'NO_CHAIN', sql_mode = '', time_zone = '+00:00', " +
      "sql_select_limit = 4294967295, wait_timeout = 30, " +
      `innodb_lock_wait_timeout = ${STATEMENT_MS / 1_000}`,
      "set session transaction isolation level repeatable read",
    ];
  }
  /** No open branch has begun before this time. */
  #openSince: Millis | undefined;
  /**
   * Whether a message may hold several statements. A proxy or the URL's `flags` can forbid it.
   * Unknown from the failure of such a message to the next sweep: a new proxy may be the cause.
   */
  #takesSeveral: boolean | undefined;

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
        `version ${version} can lose prepared transactions: ` +
          "upgrade to MariaDB 10.5 or MySQL 8.0.29",
      );
    }
    if (!await this.succeeds(LIST)) {
      throw this.misconfigured(
        "its user cannot list branches: grant XA_RECOVER_ADMIN on *.* to it",
      );
    }
    await this.ensureMarkers(
      "muster_branches",
      "gid",
      "(gid varchar(64) character set ascii primary key, " +
        "created_at timestamp not null default current_timestamp, index (created_at)) " +
        "engine = InnoDB",
    );
    this.#takesSeveral = await this.#trySeveral();
  }

  /** `XA RECOVER` lists the whole server. A branch's uncommitted marker shows its database. */
  async prepared(among?: readonly string[]): Promise<string[]> {
    const gids = among ?? [...listedIn(await this.query<Listed>(LIST))];
    if (among === undefined) this.#takesSeveral ??= await this.#trySeveral();
    if (gids.length === 0) return [];
    const [branches, markers] = await this.#inTurn<[Listed[], Marker[]]>([LIST], [
      DIRTY_READ,
      `select gid, ${IS_REPLICA} as replica from muster_branches where gid in ${gidList(gids)}`,
    ]);
    if (markers.some(({ replica }) => isOn(replica))) throw this.notPrimary();
    const listed = listedIn(branches);
    return markers.map(({ gid }) => gid).filter((gid) => listed.has(gid));
  }

  /** Named locks cannot be listed, so it tries those of the recent markers. */
  async sessions(): Promise<string[]> {
    const now = this.clock.now();
    const since = this.#openSince;
    // After a failure, the next call reads all markers.
    this.#openSince = undefined;
    const recent = since === undefined
      ? "true"
      : `created_at >= now() - interval ${
        Math.ceil((now - since + MARKER_DELAY_MS) / 1_000)
      } second`;
    const rows = await this.query<{ gid: string; age: unknown }>(
      DIRTY_READ,
      "select gid, timestampdiff(second, created_at, now()) as age from muster_branches " +
        `where ${recent} and ${NO_TOMBSTONE} and is_used_lock(gid) is not null`,
    );
    const [server] = await this.query<{ replica: unknown }>(this.role);
    if (isOn(server?.replica)) throw this.notPrimary();
    this.#openSince = now - 1_000 * rows.reduce((max, { age }) => Math.max(max, Number(age)), 0);
    return rows.map(({ gid }) => gid);
  }

  async endSession(gid: string): Promise<void> {
    const holder = await this.#holder(gid);
    if (holder !== null) await this.#kill(gid, holder);
  }

  /**
   * InnoDB shows a marker before its commit is on disk, and under READ UNCOMMITTED before it has
   * begun. In both cases the branch is still listed.
   */
  async committed(gids: readonly string[]): Promise<string[]> {
    const [markers, branches] = await this.#inTurn<[Marker[], Listed[]]>(
      [`select gid from muster_branches where gid in ${gidList(gids)}`],
      [LIST],
    );
    const listed = listedIn(branches);
    return markers.map(({ gid }) => gid).filter((gid) => !listed.has(gid));
  }

  /** MariaDB can acknowledge `XA COMMIT` without committing while the preparer is disconnecting. */
  async finish(gid: string, decision: Decision): Promise<void> {
    const holder = await this.#holder(gid);
    if (holder !== null) return await this.#kill(gid, holder);
    await sleep(this.clock, DETACH_MS, this.closed.signal);
    await this.query(`xa ${decision === "commit" ? "commit" : "rollback"} ${gidLiteral(gid)}`);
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

  /** The id of the connection that has a branch, or `null`. */
  async #holder(gid: string): Promise<unknown> {
    const [row] = await this.query<{ id: unknown }>(
      `select is_used_lock(${gidLiteral(gid)}) as id`,
    );
    return row?.id;
  }

  /**
   * KILL looks the connection up again, holding a lock without which the participant cannot release
   * the branch. So it never hits a connection that has been reused.
   */
  async #kill(gid: string, holder: unknown): Promise<void> {
    // Leave a running commit alone: some versions of MariaDB roll back an interrupted one. Seeing
    // another user's statement takes the PROCESS privilege.
    const committing = await this.query(
      `select id from information_schema.processlist where id = ${Number(holder)} ` +
        "and info like 'xa commit%'",
    );
    if (committing.length > 0) return;
    const fence = `concat(${gidLiteral(gid)}, '!')`;
    try {
      await this.query(
        `do get_lock(${fence}, 1)`,
        `kill is_used_lock(${gidLiteral(gid)})`,
        `do release_lock(${fence})`,
      );
    } catch (error) {
      if (await this.#holder(gid) === null) return;
      throw new ClusterError(
        "UNAVAILABLE",
        `its participant's connection holds it. Run KILL ${holder} as an administrator, or grant ` +
          "CONNECTION_ADMIN (MariaDB: CONNECTION ADMIN) and PROCESS to the nodes' user. " +
          messageOf(error),
      );
    }
  }

  /** Runs queries in order, if possible in one round trip. Returns the last result of each. */
  async #inTurn<Results extends unknown[]>(...queries: string[][]): Promise<Results> {
    if (this.#takesSeveral) {
      const all = await this.query(queries.flat().join("; ")).catch((error) => {
        this.#takesSeveral = undefined;
        throw error;
      });
      return queries.map(({ length }) => all.splice(0, length).at(-1)) as Results;
    }
    const results: unknown[] = [];
    for (const statements of queries) results.push(await this.query(...statements));
    return results as Results;
  }

  /** Throws if the server is down. It tries twice, since one failure may be a broken connection. */
  async #trySeveral(): Promise<boolean> {
    const probe = () => this.query(SEVERAL);
    const results = await probe().catch(async () => {
      await this.query("select 1");
      return await probe().catch(() => []);
    });
    return results.filter(Array.isArray).length === 2;
  }

  /** A job's marker checks its session and server, so replaying its statement stops a replica. */
  async #checkBinlog(): Promise<void> {
    const rows = await this.query<{ Value: unknown }>(
      "show global variables where variable_name in ('log_bin', 'binlog_format')",
    );
    const values = rows.map(({ Value }) => String(Value));
    if (!values.includes("ON") || !values.includes("STATEMENT")) return;
    throw this.misconfigured(
      "one-phase jobs would stop its replicas: set binlog_format to ROW or MIXED",
    );
  }
}

function listedIn(rows: readonly Listed[]): Set<string> {
  return new Set(rows.map(({ data }) => String(data)).filter(parseGid));
}
