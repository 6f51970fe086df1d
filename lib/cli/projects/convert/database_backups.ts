/**
 * The `backup` commands of the official PostgreSQL, MariaDB and MySQL images. Each writes a data
 * directory on which the server can start, so a restore needs no further step.
 */
import { posix } from "node:path";
import type { ImageConfig } from "../../../hosting/apps/protocol/mod.ts";
import { backupScript } from "./backup_scripts/mod.ts";

/** A service that may be a database server. */
export interface BackupSubject {
  /** The name by which the application's commands reach it. */
  readonly host: string;
  /** The image's reference. Absent if it is built. */
  readonly image?: string | undefined;
  /** The image's settings, if they are known. */
  readonly config?: ImageConfig | undefined;
  /** The service's variables. The command needs them too, and the files that they name. */
  readonly environment: Readonly<Record<string, string>>;
  /** The service's own `entrypoint` followed by its `command`. Empty if it has neither. */
  readonly command: readonly string[];
  /** The paths of its volumes. */
  readonly volumes: readonly string[];
}

/** A command for the volume at `path`, which connects to `port`, or why there is none. */
export type DatabaseBackup =
  | { readonly path: string; readonly port: number; readonly command: string[] }
  | { readonly reason: string };

/** A service whose variables include those of its image. */
interface Server extends BackupSubject {
  /** The major version, or `NaN` if the image does not tell it. */
  readonly major: number;
}

interface Engine {
  /** The names of the official image and of well-known images that extend it. */
  readonly images: RegExp;
  /** The variable with the server's version, in the official image and all that extend it. */
  readonly versionVariable: string;
  readonly script: string;
  directory(server: Server): string;
  port(server: Server): string;
  /** Why the script cannot work, if so. */
  obstacle(server: Server): string | undefined;
}

const MYSQL_LAYOUT: Pick<Engine, "directory" | "port"> = {
  directory: (server) => optionOf(server, "--datadir") ?? "/var/lib/mysql",
  port: (server) => optionOf(server, "--port|-P") ?? server.environment["MYSQL_TCP_PORT"] ?? "3306",
};

const ENGINES: readonly Engine[] = [
  {
    images: /^(postgres|postgis\/postgis|(pgvector|ankane)\/pgvector|timescale\/timescaledb)$/,
    versionVariable: "PG_VERSION",
    script: backupScript("postgres"),
    directory: postgresDirectory,
    port: (server) => optionOf(server, "-p|(?:--)?port") ?? server.environment["PGPORT"] ?? "5432",
    obstacle: postgresObstacle,
  },
  {
    ...MYSQL_LAYOUT,
    images: /^mariadb$/,
    versionVariable: "MARIADB_VERSION",
    script: backupScript("mariadb"),
    obstacle: rootObstacle,
  },
  {
    ...MYSQL_LAYOUT,
    images: /^mysql$/,
    versionVariable: "MYSQL_VERSION",
    script: backupScript("mysql"),
    obstacle: (server) => server.major === 5 ? "MySQL 5 has no clone plugin" : rootObstacle(server),
  },
];

/** Unofficial images of the engines. Backups refuse to copy their files while they run. */
const OTHER_BUILDS =
  /(^|\/)(postgres(ql)?|postgis|timescaledb(-ha)?|mariadb|(mysql|percona)(-server)?)$/;
/** Servers whose files backups do copy while they run, which can give an inconsistent copy. */
const OTHER_SERVERS =
  /(^|\/)(mongo(db)?|clickhouse(-server)?|(elastic|open)search|cassandra|cockroach|neo4j|influxdb|mssql\/server)$/;
/** A command line that starts the server, unlike that of a service that only runs a client. */
const STARTS_SERVER =
  /^$|^-|docker-entrypoint\.sh|(^|[;&\n]|\bexec|sh -\w*c)\s*(\S*\/)?(postgres|mysqld|mariadbd)(\s|$)/;

/** How to back up a service's database. It is `undefined` if reading the files is enough. */
export function backupCommandFor(service: BackupSubject): DatabaseBackup | undefined {
  if (service.volumes.length === 0) return undefined;
  const { name, tag } = splitReference(service.image ?? "");
  const imageVariables = service.config?.env ?? {};
  const isOfficial = service.config?.entrypoint[0]?.endsWith("docker-entrypoint.sh") &&
    STARTS_SERVER.test(service.config.cmd.join(" "));
  const engine = ENGINES.find(({ images, versionVariable }) =>
    images.test(name) || (isOfficial && versionVariable in imageVariables)
  );
  if (engine === undefined) return withoutEngine(name);
  if (!STARTS_SERVER.test(service.command.join(" "))) return undefined;
  const environment = { ...imageVariables, ...service.environment };
  const major = versionIn(imageVariables[engine.versionVariable] ?? tag);
  return backupOf(engine, { ...service, environment, major });
}

function backupOf(engine: Engine, server: Server): DatabaseBackup | undefined {
  const directory = posix.resolve("/", engine.directory(server));
  const path = server.volumes.filter((each) => `${directory}/`.startsWith(`${each}/`)).sort().pop();
  if (path === undefined) return undefined;
  const obstacle = engine.obstacle(server);
  if (obstacle !== undefined) return missedBackup(obstacle);
  const port = Number(engine.port(server));
  if (!Number.isInteger(port) || port < 1) return missedBackup("its port is not known");
  const args = [server.host, String(port), path, directory];
  const command = ["bash", "-ec", engine.script, "backup", ...args];
  return { path, port, command };
}

function withoutEngine(name: string): DatabaseBackup | undefined {
  if (OTHER_BUILDS.test(name)) return missedBackup("its image is not the official one");
  if (!OTHER_SERVERS.test(name)) return undefined;
  return { reason: "backups read its files while they change, so a restored copy may be corrupt" };
}

/** The result for a database that has no backup command, and why. */
export function missedBackup(cause: string): DatabaseBackup {
  return { reason: `backups will miss its database, because ${cause}` };
}

function postgresDirectory({ environment, major }: Server): string {
  return environment["PGDATA"] || `/var/lib/postgresql/${major >= 18 ? `${major}/docker` : "data"}`;
}

function postgresObstacle(server: Server): string | undefined {
  if (server.major === 9) return "PostgreSQL 9 has no temporary replication slots";
  if (optionOf(server, "(?:--)?wal[_-]level") === "minimal") return "its wal_level is minimal";
  return undefined;
}

function rootObstacle({ environment }: Server): string | undefined {
  const named = (suffix: string) =>
    [`MARIADB_${suffix}`, `MYSQL_${suffix}`].find((name) => environment[name]);
  // The entrypoints take any value for true, even "no".
  const hidden = ["RANDOM_ROOT_PASSWORD", "ROOT_PASSWORD_HASH", "ONETIME_PASSWORD"]
    .map(named).find(Boolean);
  if (hidden !== undefined) return `root's password is not known with ${hidden}`;
  const host = named("ROOT_HOST");
  if (host === undefined || environment[host] === "%") return undefined;
  return `${host} limits where root may connect from`;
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
