/**
 * Expands `"backup": {"database": NAME}` into a command. A release holds only the command, so a
 * deploy token's grant treats it like any other.
 */
import { posix } from "node:path";
import { isJsonObject, isWithin, type JsonObject, shellQuoted } from "../../../base/core/mod.ts";
import type { ProgramEntry } from "../../workers/configuration/mod.ts";
import { backupScript } from "./backup_scripts/mod.ts";
import type { ApplicationFile, NamedBackup, VolumeEntry, VolumeOptions } from "./fields.ts";
import { withImageCommands } from "./image_programs.ts";
import { volumeMountsOf } from "./mount_rules.ts";
import { namedPrograms } from "./names.ts";
import { redisPasswordArguments } from "./redis_password.ts";

/** The standard port of each database that a backup can name. */
export const DATABASE_PORTS: Readonly<Record<NamedBackup["database"], number>> = {
  postgres: 5432,
  mysql: 3306,
  redis: 6379,
};

/** The variables that hide root's password. The entrypoints take any value for true, even "no". */
const HIDES_ROOT =
  /^(MYSQL|MARIADB)_(RANDOM_ROOT_PASSWORD|ROOT_PASSWORD_HASH|ONETIME_PASSWORD)(_FILE)?$/;
const LIMITS_ROOT = /^(MYSQL|MARIADB)_ROOT_HOST(_FILE)?$/;
/** The variables and flags with which a server would not read the `init-file` of backups. */
const LOGIN_VARIABLES = ["BASH_ENV", "MYSQL_HOME", "MARIADB_HOME"];
const LOGIN_FLAGS = /--(init[-_]file|defaults-file|no-defaults)\b/;

/** A file without named backups. */
type ExpandedFile = ApplicationFile & {
  readonly volumes?: Readonly<Record<string, VolumeOptions>>;
};

/** A database server, as its backup command finds it. */
interface Server {
  readonly program: string;
  /** Its host name in `names`; empty for a private port. */
  readonly host: string;
  readonly port: number;
  /** Where its program has the volume. */
  readonly path: string;
}

/** A backup command, and the variables that the server's program needs for it. */
interface Expansion {
  readonly command: string[];
  readonly env?: Readonly<Record<string, string>> | undefined;
}

type Wrong = (why: string) => TypeError;

/**
 * Replaces each named backup of a file whose fields are valid.
 *
 * @throws {TypeError} if the file does not tell which program is the server, or how to reach it.
 */
export function withBackupCommands(file: ApplicationFile): ExpandedFile {
  let expanded = file;
  for (const [name, { backupProgram: _chosen, ...volume }] of Object.entries(file.volumes ?? {})) {
    if (!isJsonObject(volume.backup)) continue;
    const backup = volume.backup as NamedBackup;
    const wrong: Wrong = (why) => new TypeError(`volumes.${name}.${why}`);
    const server = serverOf(file, name, backup, wrong);
    const { command, env } = expansionOf(file, server, backup, wrong);
    if (env) expanded = withVariables(expanded, server.program, env);
    // A release has `backupProgram` only if it makes a difference.
    const program = differsFromHooks(expanded, server.program) && { backupProgram: server.program };
    const entry: VolumeEntry = { ...volume, backup: command, ...program };
    expanded = { ...expanded, volumes: { ...expanded.volumes, [name]: entry } };
  }
  return expanded as ExpandedFile;
}

/** Gives a program more variables. Those of the only program go where hooks get them too. */
function withVariables(
  file: ApplicationFile,
  program: string,
  env: Readonly<Record<string, string>>,
): ApplicationFile {
  if (Object.keys(file.programs).length === 1) return { ...file, env: { ...env, ...file.env } };
  const entry = file.programs[program] as ProgramEntry;
  const programs = { ...file.programs, [program]: { ...entry, env: { ...env, ...entry.env } } };
  return { ...file, programs };
}

/** Whether a program has variables, files or a user that a command without a program lacks. */
function differsFromHooks({ programs }: ApplicationFile, program: string): boolean {
  const { env, envFile, image, volumes, mounts, user } = programs[program] as ProgramEntry;
  const hasOthers = Object.keys(programs).length > 1;
  return [env, envFile, image, volumes, ...hasOthers ? [mounts, user] : []].some(Boolean);
}

function serverOf(
  file: ApplicationFile,
  volume: string,
  backup: NamedBackup,
  wrong: Wrong,
): Server {
  const application = file as ExpandedFile & { programs: Record<string, JsonObject> };
  const chosen = file.volumes?.[volume]?.backupProgram;
  const candidates = Object.entries(file.programs).flatMap(([program, { tcp }]): Server[] => {
    const path = volumeMountsOf(application, program).find(({ name }) => name === volume)?.path;
    if (path === undefined || program !== (chosen ?? program)) return [];
    const named = namedPrograms(application)
      .find((each) => each.program === `${file.name}/${program}`);
    const ports = named?.ports.filter((port) => port === (backup.port ?? port)) ?? [];
    if (ports.length === 0) return tcp ? [{ program, host: "", port: tcp.port, path }] : [];
    const host = named?.names.find((name) => name === program) ?? named?.names[0] as string;
    return ports.map((port) => ({ program, host, port, path }));
  });
  const standard = candidates.filter(({ port }) => port === DATABASE_PORTS[backup.database]);
  const [server, other] = standard.length > 0 ? standard : candidates;
  if (server === undefined) {
    throw wrong(
      `backup cannot reach the server: ${chosen ?? "a program with that volume"} needs "tcp", ` +
        'or its port in "names" (in a Compose file, in expose)',
    );
  }
  if (other === undefined) return server;
  if (other.program === server.program) {
    throw wrong(`backup.port is missing: it may be ${server.port} or ${other.port}`);
  }
  throw wrong(`backupProgram is missing: it may be ${server.program} or ${other.program}`);
}

function expansionOf(
  file: ApplicationFile,
  { program, host, port, path }: Server,
  { database, directory: given }: NamedBackup,
  wrong: Wrong,
): Expansion {
  const args = [database, host, String(port), path];
  if (database === "redis") {
    if (given !== undefined) throw wrong("backup.directory is not needed: Redis reports its own");
    const { substitute = [] } = file.programs[program] as ProgramEntry;
    const words = wordsOf(file, program);
    const { args: sources, env } = redisPasswordArguments(words, substitute);
    return { command: ["sh", "-ec", backupScript(database), ...args, ...sources], env };
  }
  const directory = given === undefined ? undefined : posix.join(given, ".");
  if (directory !== undefined && !isWithin(directory, path)) {
    throw wrong(`backup.directory is ${JSON.stringify(given)}: expected ${path} or a path in it`);
  }
  const data = directory ?? (database === "postgres" ? "" : path);
  const command = ["bash", "-ec", backupScript(database), ...args, data];
  const variables = variablesOf(file, program);
  if (database === "postgres" || !hidesRoot(variables)) return { command };
  const obstacle = loginObstacle(variables, wordsOf(file, program));
  if (obstacle !== undefined) throw wrong(`backup cannot work, because ${obstacle}`);
  // The entrypoints are Bash scripts, so `BASH_ENV` runs first, whatever command an image has. The
  // server then reads `my.cnf` in `MYSQL_HOME`.
  const env = {
    BASH_ENV: '$(eval "$MUSTER_BACKUP_LOGIN")',
    MUSTER_BACKUP_LOGIN: `data=${shellQuoted(data)}\n${backupScript("mysqlLogin")}`,
    MYSQL_HOME: "/tmp/.muster-backup",
  };
  return { command, env };
}

/** A program's variables, with a placeholder for each secret. */
function variablesOf(file: ApplicationFile, program: string): Record<string, string> {
  const { env, secrets = [] } = file.programs[program] as ProgramEntry;
  const secretNames = [...file.secrets === "*" ? [] : file.secrets ?? [], ...secrets];
  const unknown = Object.fromEntries(secretNames.map((name) => [name, "secret"]));
  return { ...unknown, ...file.env, ...env };
}

/** A program's `entrypoint` followed by its `command`. */
function wordsOf({ image, programs }: ApplicationFile, program: string): string[] {
  const split = image ? withImageCommands(programs as JsonObject) : programs;
  const { entrypoint = [], command = [] } = split[program] as ProgramEntry;
  return [entrypoint, command].flat();
}

/** Whether the variables of a MySQL or MariaDB image keep a backup from logging in as root. */
export function hidesRoot(variables: Readonly<Record<string, string>>): boolean {
  return Object.entries(variables).some(([name, value]) =>
    value !== "" && (HIDES_ROOT.test(name) || (LIMITS_ROOT.test(name) && value !== "%"))
  );
}

/** Why a server that hides root cannot create a login for backups either, if so. */
export function loginObstacle(
  variables: Readonly<Record<string, string>>,
  command: readonly string[],
): string | undefined {
  const setting = LOGIN_VARIABLES.find((name) => name in variables) ??
    LOGIN_FLAGS.exec(command.join(" "))?.[0];
  return setting && `root cannot log in, and ${setting} prevents a separate login for backups`;
}
