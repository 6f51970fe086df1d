/**
 * Recognizes the official images of PostgreSQL, MariaDB, MySQL, Redis and Valkey, and those that
 * extend them, and says what their volume's `backup` is to name.
 */
import { posix } from "node:path";
import {
  DATABASE_PORTS,
  hidesRoot,
  loginObstacle,
  type NamedBackup,
} from "../../../hosting/apps/config/mod.ts";
import type { ImageConfig } from "../../../hosting/apps/protocol/mod.ts";

/** A service that may be a database server. */
export interface BackupSubject {
  /** The image's reference. Absent if it is built. */
  readonly image?: string | undefined;
  /** The image's settings, if they are known. */
  readonly config?: ImageConfig | undefined;
  /** The service's variables. */
  readonly environment: Readonly<Record<string, string>>;
  /** The service's own `entrypoint` followed by its `command`. Empty if it has neither. */
  readonly command: readonly string[];
  /** The paths of its volumes. */
  readonly volumes: readonly string[];
}

/** A database that can be backed up by name. */
export interface Database {
  readonly backup: NamedBackup;
  /** The path of the volume that has it. */
  readonly path: string;
  readonly port: number;
  /** Its data directory. */
  readonly directory: string;
  /** Whether its variables give the login of its superuser. */
  readonly hasRootLogin: boolean;
}

/** Why a database gets no backup. */
export interface NoBackup {
  readonly reason: string;
  /** The name that the user could give, unless only a command of their own can help. */
  readonly database?: NamedBackup["database"] | undefined;
}

/** A service whose variables and command include those of its image. */
interface Server extends BackupSubject {
  /** The major version, or `NaN` if the image does not tell it. */
  readonly major: number;
}

interface Engine {
  readonly database: NamedBackup["database"];
  /** The names of the official image and of well-known images that extend it. */
  readonly images: RegExp;
  /** The variables with the server's version. The official image has one, and passes it on. */
  readonly versionVariables: readonly string[];
  directory(server: Server): string;
  port(server: Server): string | undefined;
  /** Why its backup cannot work, if so. */
  obstacle?(server: Server): string | undefined;
}

const MYSQL_LAYOUT: Pick<Engine, "database" | "directory" | "port"> = {
  database: "mysql",
  directory: (server) => optionOf(server, "--datadir") ?? "/var/lib/mysql",
  port: (server) => optionOf(server, "--port|-P") ?? server.environment["MYSQL_TCP_PORT"],
};

const ENGINES: readonly Engine[] = [
  {
    database: "postgres",
    images:
      /^((immich-app\/)?postgres|postgis\/postgis|(pgvector|ankane)\/pgvector|timescale\/timescaledb)$/,
    versionVariables: ["PG_VERSION", "PG_MAJOR"],
    directory: postgresDirectory,
    port: (server) => optionOf(server, "-p|(?:--)?port") ?? server.environment["PGPORT"],
    obstacle: postgresObstacle,
  },
  {
    ...MYSQL_LAYOUT,
    images: /^mariadb$/,
    versionVariables: ["MARIADB_VERSION"],
    obstacle: mysqlObstacle,
  },
  {
    ...MYSQL_LAYOUT,
    images: /^mysql$/,
    versionVariables: ["MYSQL_VERSION", "MYSQL_MAJOR"],
    obstacle: (server) =>
      server.major === 5 ? "MySQL 5 has no clone plugin" : mysqlObstacle(server),
  },
  {
    database: "redis",
    images: /^(redis|valkey\/valkey)$/,
    versionVariables: ["REDIS_VERSION", "VALKEY_VERSION", "REDIS_DOWNLOAD_URL"],
    directory: (server) => posix.resolve("/data", optionOf(server, "--dir") ?? "."),
    port: (server) => optionOf(server, "--port"),
  },
];

/** Unofficial images of the engines. Backups refuse to copy their files while they run. */
const OTHER_BUILDS: readonly Pick<Engine, "database" | "images">[] = [
  { database: "postgres", images: /(^|\/)(postgres(ql)?|postgis|timescaledb(-ha)?)$/ },
  { database: "mysql", images: /(^|\/)(mariadb|(mysql|percona)(-server)?)$/ },
];
/** Servers whose files backups do copy while they run, which can give an inconsistent copy. */
const OTHER_SERVERS =
  /(^|\/)(mongo(db)?|clickhouse(-server)?|(elastic|open)search|cassandra|cockroach|neo4j|influxdb|mssql\/server)$/;
/** A command line that starts the server, unlike that of a service that only runs a client. */
const STARTS_SERVER =
  /^$|^-|docker-entrypoint\.sh|(^|[;&\n]|\bexec|sh -\w*c)\s*(\S*\/)?(postgres|mysqld|mariadbd|(redis|valkey)-server)(\s|$)/;
/** What may keep a backup from logging in to Redis, whose files are then read instead. */
const REDIS_ACCESS = /\.conf\b|--(aclfile|user|include|tls-port|rename-command|sentinel)\b/;
/** An empty `--save`, which turns off the snapshots of Redis. */
const SAVES_NOTHING = /--save( (""|'')?)?( --|$)/;

/** A service's database. It is `undefined` if reading the files is enough. */
export function databaseOf(service: BackupSubject): Database | NoBackup | undefined {
  if (service.volumes.length === 0) return undefined;
  const { config } = service;
  const { name, tag } = splitReference(service.image ?? "");
  const engine = ENGINES.find((each) => config && isImageOf(each, config)) ??
    ENGINES.find(({ images }) => images.test(name));
  if (engine === undefined) return withoutEngine(name);
  if (!STARTS_SERVER.test(service.command.join(" "))) return undefined;
  const command = service.command.length > 0 ? service.command : config?.cmd ?? [];
  const environment = { ...config?.env, ...service.environment };
  // Only the file's variables make a deploy create a login for backups.
  if (engine.database === "mysql" && hidesRoot(environment) && !hidesRoot(service.environment)) {
    return missedBackup("its image hides root's password, and its environment does not say so");
  }
  if (engine.database === "redis" && hasPasswordInImage(service, environment)) return undefined;
  const version = engine.versionVariables.map((name) => config?.env[name]).find(Boolean);
  return databaseIn(engine, { ...service, command, environment, major: versionIn(version ?? tag) });
}

/** An application's image may have a version variable for its client, but starts something else. */
function isImageOf({ database, versionVariables }: Engine, config: ImageConfig): boolean {
  const { entrypoint, cmd, env, ports } = config;
  const runsCmd = entrypoint.length === 0 || entrypoint.some((word) => /entrypoint/.test(word));
  return STARTS_SERVER.test((runsCmd ? cmd : entrypoint).join(" ")) &&
    ports.includes(DATABASE_PORTS[database]) && versionVariables.some((name) => name in env);
}

function databaseIn(engine: Engine, server: Server): Database | NoBackup | undefined {
  const { database } = engine;
  const directory = posix.resolve("/", engine.directory(server));
  const path = server.volumes.filter((each) => `${directory}/`.startsWith(`${each}/`)).sort().pop();
  if (path === undefined) return undefined;
  const port = Number(engine.port(server) ?? DATABASE_PORTS[database]);
  const hasPort = Number.isInteger(port) && port > 0;
  if (database === "redis" && !(hasPort && suitsSnapshots(server))) return undefined;
  const obstacle = engine.obstacle?.(server);
  if (obstacle !== undefined) return missedBackup(obstacle);
  if (!hasPort) return missedBackup("its port is not known", database);
  const backup = {
    database,
    ...port !== DATABASE_PORTS[database] && { port },
    ...database === "mysql" && directory !== path && { directory },
  };
  return { backup, path, port, directory, hasRootLogin: !hidesRoot(server.environment) };
}

function withoutEngine(name: string): NoBackup | undefined {
  const build = OTHER_BUILDS.find(({ images }) => images.test(name));
  if (build) return missedBackup("its image does not extend the official one", build.database);
  if (!OTHER_SERVERS.test(name)) return undefined;
  return { reason: "backups pause it to copy its files, which takes long for a large database" };
}

/** The result for a database that gets no `backup`, and why. */
export function missedBackup(cause: string, database?: NamedBackup["database"]): NoBackup {
  return { reason: `backups will pause it to copy its files, because ${cause}`, database };
}

function postgresDirectory({ environment, major }: Server): string {
  return environment["PGDATA"] || `/var/lib/postgresql/${major >= 18 ? `${major}/docker` : "data"}`;
}

function postgresObstacle(server: Server): string | undefined {
  if (server.major === 9) return "PostgreSQL 9 has no temporary replication slots";
  if (optionOf(server, "(?:--)?wal[_-]level") === "minimal") return "its wal_level is minimal";
  return undefined;
}

function mysqlObstacle({ environment, command }: Server): string | undefined {
  return hidesRoot(environment) ? loginObstacle(environment, command) : undefined;
}

/** Whether only the image's own command has the password of Redis. A backup cannot see that. */
function hasPasswordInImage(
  { config, command }: BackupSubject,
  environment: Server["environment"],
): boolean {
  const inherited = [config?.entrypoint, command.length === 0 ? config?.cmd : []].flat();
  const hasVariable = ["REDISCLI_AUTH", "REDIS_PASSWORD_FILE", "REDIS_PASSWORD"]
    .some((name) => name in environment);
  return inherited.join(" ").includes("--requirepass") && !hasVariable;
}

/** Whether a backup can count on logging in to Redis, and the server is meant to keep its data. */
function suitsSnapshots({ command }: Server): boolean {
  const line = command.join(" ");
  // A restored snapshot that the server never replaces would come back at every restart.
  const isCache = SAVES_NOTHING.test(line) && !/--appendonly ["']?yes/.test(line);
  return !isCache && !REDIS_ACCESS.test(line);
}

/** The value of an option on the server's command line. `names` is a regular expression. */
function optionOf({ command }: Server, names: string): string | undefined {
  const line = command.join(" ");
  const options = line.slice(line.search(STARTS_SERVER));
  return new RegExp(`(?:^|\\s)(?:${names})[= ]([\\w/.$-]+)`).exec(options)?.[1];
}

/** An image's name without its registry and `library/`, and its tag. */
function splitReference(reference: string): { name: string; tag: string } {
  const local = reference.replace(/@.*/, "").replace(/^(.*\/)?library\/|^[^/]*[.:][^/]*\//, "");
  const [name = "", tag = ""] = local.split(":");
  return { name, tag };
}

/** The major version in text such as `17.2-alpine` or `0.8.0-pg17`. */
function versionIn(text: string): number {
  return parseInt(/\bpg(\d+)/.exec(text)?.[1] ?? text);
}
