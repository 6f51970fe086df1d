/** The flags and variables that name a backup repository, and a run in it. */
import {
  DOUBTFUL_ADDRESSES,
  REPOSITORY_ACCESS,
  REPOSITORY_VARIABLES,
  type RepositoryAccess,
  repositoryKind,
  RUN_ID,
  type RunChoice,
} from "../../hosting/backups/protocol/mod.ts";
import { adviceFor, isoTime, messageOf } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";
import type { ParsedArguments } from "./flags.ts";
import { secretWarnings } from "./secret_warnings.ts";
import { pastTimeOf } from "./time_flags.ts";

/** The credentials that restic has no variable for. */
export const REPOSITORY_FLAGS: Command["flags"] = [
  { name: "sftp-key", value: "FILE", summary: "the private key for an SFTP repository" },
  {
    name: "sftp-hosts",
    value: "FILE",
    summary: "a known_hosts file for it (the key that the server shows first)",
  },
];

/** The flags that select one backup run, by time or by ID. */
export const RUN_FLAGS: Command["flags"] = [{
  name: "at",
  value: "TIME",
  summary: "the last backup that began by then, like 2h or 2026-03-01T09:00:00Z (the latest)",
}, {
  name: "backup",
  value: "ID",
  summary: "exactly this one of muster backups list",
}];

/** What a restore of a whole cluster takes. */
export const RECOVERY_FLAGS: Command["flags"] = [
  { name: "from", value: "REPOSITORY", summary: "restore a cluster from this backup repository" },
  ...RUN_FLAGS,
  { name: "cluster", value: "ID", summary: "whose backups to use, if several clusters have some" },
  { name: "map", value: "OLD=NEW,…", summary: "the members that take over others' volumes" },
  ...REPOSITORY_FLAGS,
];

/** Reads `RUN_FLAGS`. */
export function runChoice(args: ParsedArguments, context: CommandContext): RunChoice {
  const time = args.text("at");
  const id = args.text("backup");
  const now = context.ports().clock.wallTime();
  if (id === undefined) return time === undefined ? {} : { at: timeOf(time, context.output, now) };
  if (time !== undefined) throw new UsageError("Specify --at or --backup, not both");
  if (RUN_ID.test(id)) return { id };
  throw new UsageError(`Invalid --backup "${id}": expected an ID from muster backups list`);
}

/** Reads the value of `--at`, as Unix milliseconds. A period like `10m` counts back from `now`. */
export function timeOf(
  text: string,
  output: Pick<CommandContext["output"], "err">,
  now: number,
): number {
  // Digits such as 20260131090000 would be read as Unix milliseconds. That is centuries ahead, and
  // would select the latest backup.
  if (/^\d{14,}$/.test(text)) {
    throw new UsageError(`Invalid --at "${text}": expected a time like 2026-01-31T09:00:00Z`);
  }
  const at = pastTimeOf("--at", text, output, now);
  if (at > now) output.err(`Warning: --at means ${isoTime(at)}, which is in the future`);
  return at;
}

/** Collects a repository's credentials from restic's variables and `REPOSITORY_FLAGS`. */
export async function repositoryAccess(
  repository: string,
  args: ParsedArguments,
  context: CommandContext,
): Promise<RepositoryAccess> {
  const variable = (name: string) => {
    if (context.mayReadVariable?.(name) !== false) return context.environment(name) || undefined;
    throw new UsageError(`Cannot read ${name}: give the permission --allow-env`);
  };
  const file = (path: string | undefined) => path && context.readFile(path);
  if (variable("RESTIC_PASSWORD_COMMAND")) {
    throw new UsageError("RESTIC_PASSWORD_COMMAND is not supported: set RESTIC_PASSWORD instead");
  }
  const names = REPOSITORY_VARIABLES[asUsage(() => repositoryKind(repository))];
  const access = checkedAccess(JSON.stringify({
    repository,
    password: (await file(variable("RESTIC_PASSWORD_FILE")))?.trim() ?? variable("RESTIC_PASSWORD"),
    env: Object.fromEntries(names.map((name) => [name, variable(name)])),
    sshKey: await file(args.text("sftp-key")),
    knownHosts: await file(args.text("sftp-hosts")),
    caCertificate: await file(variable("RESTIC_CACERT")),
  }));
  const advice = adviceFor(repository, DOUBTFUL_ADDRESSES);
  if (advice !== undefined) {
    context.output.err(`Warning: check the repository's address; ${advice}`);
  }
  const credentials = { ...access.env, RESTIC_PASSWORD: access.password };
  for (const warning of secretWarnings(credentials)) context.output.err(warning);
  return access;
}

/** Like `repositoryAccess`, for a repository that exists. A terminal is asked for the password. */
export async function existingRepository(
  repository: string,
  args: ParsedArguments,
  context: CommandContext,
): Promise<RepositoryAccess> {
  const access = await repositoryAccess(repository, args, context);
  const password = access.password ?? await context.promptHidden?.("The repository's password: ");
  if (password) return { ...access, password };
  throw new UsageError("The repository's password is missing: set RESTIC_PASSWORD");
}

/** Parses a `RepositoryAccess` from JSON. */
export function checkedAccess(json: string): RepositoryAccess {
  let access: unknown;
  try {
    access = JSON.parse(json);
  } catch {
    // The parser's message would quote credentials.
    throw new UsageError("Expected the repository and its credentials as JSON");
  }
  asUsage(() => REPOSITORY_ACCESS(access, "access"));
  return access as RepositoryAccess;
}

/** The pairs of `--map`, from the name in the backup to the new one. */
export function memberMapping(args: ParsedArguments): Map<string, string> {
  const mapping = new Map<string, string>();
  for (const pair of args.text("map")?.split(",") ?? []) {
    const [, from, to] = /^\s*([^=\s]+)=([^=\s]+)\s*$/.exec(pair) ?? [];
    if (from === undefined || to === undefined || mapping.has(from)) {
      throw new UsageError(`Invalid --map "${pair}": expected OLD=NEW, once for each old name`);
    }
    mapping.set(from, to);
  }
  return mapping;
}

function asUsage<Value>(check: () => Value): Value {
  try {
    return check();
  } catch (cause) {
    throw new UsageError(messageOf(cause), { cause });
  }
}
