import mysql from "mysql2/promise";
import postgres from "postgres";
import { freePort } from "./free_ports.ts";
import { sharedDirectory } from "./shared_directory.ts";

export type DatabaseKind = "postgres" | "mariadb";

/** The password of the user `app`, who owns the database `app`. */
export const DATABASE_PASSWORD = "s3cret-of-app";

const READY_MS = 120_000;
const POLL_MS = 25;
/** Runs a server until the input ends, also by the death of this process, and then crashes it. */
const GUARD = 'exec 3<&0; "$@" 2>&1 & pid=$!; (read _ <&3; kill -"$0" $pid) & wait $pid';
/** PostgreSQL refuses to run as root. */
const NOBODY = 65_534;

/** The path of a MySQL server that takes the place of MariaDB. */
export const MYSQLD = Deno.env.get("MUSTER_TEST_MYSQLD");

const PROGRAMS = { postgres: findProgram("postgres"), mariadb: MYSQLD ?? findProgram("mariadbd") };

/** The name and `ignore` flag of a test that needs those servers. Under CI it is never skipped. */
export function needing(
  kinds: readonly DatabaseKind[],
  name: string,
): { name: string; ignore: boolean } {
  const missing = kinds.filter((kind) => PROGRAMS[kind] === undefined);
  const ignore = missing.length > 0 && Deno.env.get("CI") !== "true";
  return { name: ignore ? `${name} (ignored: there is no ${missing.join(" or ")})` : name, ignore };
}

/** A throwaway database server on loopback. It survives `kill`, but not a power failure. */
export class DatabaseServer implements AsyncDisposable {
  readonly kind: DatabaseKind;
  readonly port = freePort();
  readonly directory = Deno.makeTempDirSync({ prefix: "muster-database-" });
  readonly #user: { uid?: number; gid?: number };
  #process: { child: Deno.ChildProcess; output: Promise<Deno.CommandOutput> } | undefined;

  private constructor(kind: DatabaseKind) {
    this.kind = kind;
    this.#user = kind === "postgres" && Deno.uid() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
  }

  /**
   * Starts a server with those settings, such as `{ fsync: "on" }`. Servers are copies of one
   * template, so they share PostgreSQL's `system_identifier`, unless `hasOwnIdentifier` is set.
   */
  static async start(
    kind: DatabaseKind,
    settings: Record<string, string> = {},
    { hasOwnIdentifier = false }: { hasOwnIdentifier?: boolean } = {},
  ): Promise<DatabaseServer> {
    if (PROGRAMS[kind] === undefined) throw new Error(`Install the ${kind} server`);
    const server = new DatabaseServer(kind);
    try {
      if (hasOwnIdentifier) await server.#initialize();
      else await server.#initializeFromTemplate();
      await server.restart(settings);
      const statements = kind === "postgres"
        ? [`create user app password '${DATABASE_PASSWORD}'`, "create database app owner app"]
        : [
          "create database app",
          `create user app identified by '${DATABASE_PASSWORD}'`,
          "grant all on app.* to app",
          ...MYSQLD ? ["grant xa_recover_admin on *.* to app"] : [],
        ];
      for (const statement of statements) await server.query(statement, server.adminUrl);
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Starts a streaming standby of this PostgreSQL server. */
  async startStandby(): Promise<DatabaseServer> {
    const standby = new DatabaseServer("postgres");
    try {
      if (this.#user.uid !== undefined) await Deno.chown(standby.directory, NOBODY, NOBODY);
      const { success, stderr } = await new Deno.Command(findProgram("pg_basebackup") as string, {
        args: ["-d", this.adminUrl, "-D", standby.directory, "-R", "-c", "fast", "--no-sync"],
        cwd: standby.directory,
        ...this.#user,
      }).output();
      if (!success) throw new Error(`pg_basebackup failed:\n${new TextDecoder().decode(stderr)}`);
      await standby.restart();
      return standby;
    } catch (error) {
      await standby[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The URL of the unprivileged user `app`. */
  get url(): string {
    const scheme = this.kind === "postgres" ? "postgres" : "mysql";
    const options = scheme === "mysql" && MYSQLD ? "?allowPublicKeyRetrieval=true" : "";
    return `${scheme}://app:${DATABASE_PASSWORD}@127.0.0.1:${this.port}/app${options}`;
  }

  /** The URL of the superuser. */
  get adminUrl(): string {
    return this.kind === "postgres"
      ? `postgres://postgres@127.0.0.1:${this.port}/postgres`
      : `mysql://root@127.0.0.1:${this.port}/mysql`;
  }

  /** Runs statements on a new connection. A single query returns its rows. */
  async query(text: string, url = this.url): Promise<Record<string, unknown>[]> {
    if (this.kind === "postgres") {
      const sql = postgres(url, { max: 1, fetch_types: false, onnotice: () => {} });
      return [...await sql.unsafe(text).finally(() => sql.end())];
    }
    const connection = await mysql.createConnection({ uri: url, multipleStatements: true });
    const [rows] = await connection.query(text).finally(() => connection.end());
    return Array.isArray(rows) ? rows as Record<string, unknown>[] : [];
  }

  /** The ids of all prepared transactions on the server. */
  async prepared(): Promise<string[]> {
    const text = this.kind === "postgres" ? "select gid from pg_prepared_xacts" : "xa recover";
    return (await this.query(text, this.adminUrl)).map(({ gid, data }) => String(gid ?? data));
  }

  /** Forbids `app` to emit logical messages, as a hardened PostgreSQL server does. */
  async revokeLogicalMessages(): Promise<void> {
    const url = this.adminUrl.replace(/postgres$/, "app");
    const overloads = await this.query(
      "select oid::regprocedure::text as name from pg_proc where proname = 'pg_logical_emit_message'",
    );
    await this.query(
      `revoke all on function ${overloads.map(({ name }) => name)} from public`,
      url,
    );
  }

  /** Restarts it to accept `app` at an address of a test's own namespace. Returns that URL. */
  async expose(host: string): Promise<string> {
    if (this.kind === "postgres") {
      const rule = "host all app all scram-sha-256\n";
      await Deno.writeTextFile(`${this.directory}/pg_hba.conf`, rule, { append: true });
    }
    const hosts = `127.0.0.1,${host}`;
    await this.restart(
      this.kind === "postgres" ? { listen_addresses: hosts } : { bind_address: hosts },
    );
    return this.url.replace("127.0.0.1", host);
  }

  /** Crashes the server: the next start runs recovery. */
  async kill(): Promise<void> {
    const running = this.#process;
    this.#process = undefined;
    await running?.child.stdin.close();
    await running?.output;
  }

  /** Stops MariaDB or MySQL cleanly. */
  async shutDown(): Promise<void> {
    await this.query("shutdown", this.adminUrl);
    await this.#process?.child.status;
    await this.kill();
  }

  /** Crashes the server if it runs, and starts it on the same port and data. */
  async restart(settings: Record<string, string> = {}): Promise<void> {
    await this.kill();
    // SIGQUIT is PostgreSQL's crash stop; SIGKILL would leave its backends running.
    const signal = this.kind === "postgres" ? "QUIT" : "KILL";
    const child = new Deno.Command("sh", {
      args: ["-c", GUARD, signal, PROGRAMS[this.kind] as string, ...this.#flags(settings)],
      cwd: this.directory,
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
      ...this.#user,
    }).spawn();
    const { output } = this.#process = { child, output: child.output() };
    let giveUpAt = performance.now() + READY_MS;
    void child.status.then(() => giveUpAt = 0);
    while (!await this.query("select 1", this.adminUrl).then(() => true, () => false)) {
      if (performance.now() > giveUpAt) {
        await this.kill();
        const log = new TextDecoder().decode((await output).stdout);
        throw new Error(`${this.kind} did not start:\n${log}`);
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await Deno.remove(this.directory, { recursive: true });
  }

  #flags(settings: Record<string, string>): string[] {
    const flags = (defaults: Record<string, string | number>) =>
      Object.entries({ port: this.port, ...defaults, ...settings })
        .map(([name, value]) => `--${name}=${value}`);
    if (this.kind === "postgres") {
      return ["-D", this.directory].concat(flags({
        listen_addresses: "127.0.0.1",
        unix_socket_directories: "",
        max_prepared_transactions: 200,
        max_connections: 200,
        shared_buffers: "32MB",
        fsync: "off",
      }));
    }
    return ["--no-defaults"].concat(flags({
      ...Deno.uid() === 0 && { user: "root" },
      datadir: this.directory,
      tmpdir: this.directory,
      socket: "socket",
      bind_address: "127.0.0.1",
      innodb_buffer_pool_size: "32M",
      ...MYSQLD ? { mysqlx: "off" } : { innodb_log_file_size: "16M", skip_name_resolve: "on" },
      innodb_flush_log_at_trx_commit: 2,
    }));
  }

  /** Unpacks an archive of a new data directory, which costs far less than `initdb`. */
  async #initializeFromTemplate(): Promise<void> {
    const { directory, kind } = this;
    const template = await sharedDirectory(`template-${kind}`, templateInputs(kind), async (to) => {
      await this.#initialize();
      await tar("-cf", `${to}/data.tar`, "-C", directory, ".");
    });
    await tar("-xf", `${template}/data.tar`, "-C", directory);
  }

  async #initialize(): Promise<void> {
    const { directory, kind } = this;
    if (this.#user.uid !== undefined) await Deno.chown(directory, NOBODY, NOBODY);
    const [program = "", ...args] = kind === "postgres"
      ? [
        findProgram("initdb"),
        "-D",
        directory,
        "-Upostgres",
        "-EUTF8",
        "--no-locale",
        "--no-sync",
      ] as const
      : MYSQLD
      ? [MYSQLD, ...this.#flags({}), "--initialize-insecure"] as const
      : [
        findProgram("mariadb-install-db"),
        ...this.#flags({}),
        "--auth-root-authentication-method=normal",
        "--skip-test-db",
      ] as const;
    const { success, stderr } = await new Deno.Command(program, {
      args,
      cwd: directory,
      ...this.#user,
    }).output();
    if (!success) throw new Error(`${program} failed:\n${new TextDecoder().decode(stderr)}`);
    if (kind !== "postgres") return;
    await Deno.writeTextFile(
      `${directory}/pg_hba.conf`,
      "host all,replication postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n",
    );
  }
}

/** What a new data directory depends on: the server, the time zone and this code. */
function templateInputs(kind: DatabaseKind): unknown {
  const program = PROGRAMS[kind] as string;
  const { size, mtime } = Deno.statSync(program);
  const source = Deno.readTextFileSync(new URL(import.meta.url));
  return { program, size, mtime, timeZone: Deno.env.get("TZ"), source };
}

async function tar(...args: string[]): Promise<void> {
  const { success, stderr } = await new Deno.Command("tar", { args }).output();
  if (!success) throw new Error(`tar failed:\n${new TextDecoder().decode(stderr)}`);
}

/** Looks on the PATH, and then where Debian puts servers. */
function findProgram(name: string): string | undefined {
  const debian = Array.from({ length: 12 }, (_, age) => `/usr/lib/postgresql/${24 - age}/bin`);
  const directories = [...Deno.env.get("PATH")?.split(":") ?? [], "/usr/sbin", ...debian];
  return directories.map((directory) => `${directory}/${name}`).find((path) => {
    try {
      return Deno.statSync(path).isFile;
    } catch {
      return false;
    }
  });
}
