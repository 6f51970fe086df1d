import { createHash } from "node:crypto";
import { join, posix, resolve } from "node:path";
import {
  type Application,
  type AppProgram,
  hookVariables,
  programsOf,
  withTcpHost,
} from "../../../hosting/apps/config/mod.ts";
import { pathMatcher } from "../../../hosting/apps/files/mod.ts";
import {
  isSharedSecret,
  namedSecrets,
  programSecrets,
  proxySecrets,
} from "../../../hosting/apps/mod.ts";
import {
  type FileSystem,
  isLoopback,
  messageOf,
  parseEnvFile,
  type Processes,
} from "../../../base/core/mod.ts";
import { withoutAdmission } from "../../../hosting/workers/configuration/mod.ts";
import type { ProgramPlan } from "../../../hosting/workers/mod.ts";
import type { CommandContext } from "../../context.ts";
import { projectPrograms, projectVariables, readProject } from "../sandbox/mod.ts";
import { DEV_STOP_MS } from "./limits.ts";
import { sitePorts } from "./site_ports.ts";

type Variables = Readonly<Record<string, string>>;

/** Where and how to run an application. */
export interface ProjectPlace {
  /** An absolute path. */
  readonly directory: string;
  /** The ports of `--web-port`, by program. */
  readonly webPorts: ReadonlyMap<string, number>;
}

/** Where variables come from. */
export interface ProjectHost extends Pick<CommandContext, "environment"> {
  readonly files: FileSystem;
  readonly processes: Processes;
}

/** A program, ready to run. */
export interface DevProgram extends AppProgram {
  /** Whether a change of this file reloads it. */
  uses(path: string): boolean;
  /** Whether its `watch` has this file, which need not be a source. */
  watches(path: string): boolean;
}

/** What the configuration files say at one moment. */
export interface DevProject {
  readonly application: Application;
  readonly programs: readonly DevProgram[];
  /** The variables of hooks and commands. */
  readonly env: Variables;
  /** All secrets, since hooks and commands get those of every program. */
  readonly secrets: Variables;
  /** The variables in `.env` that a deploy would give to no program. */
  readonly localOnly: readonly string[];
}

/** Reads `services.json`. Its errors name the file as the user would. */
export function readDevApplication(
  { readFile }: Pick<CommandContext, "readFile">,
  directory: string,
): Promise<Application> {
  return readProject("services.json", { readFile: (path) => readFile(join(directory, path)) });
}

/** The programs' `envFile`s, relative to the directory unless they are absolute. */
export function envFilesOf(application: Application): string[] {
  return programsOf(application).flatMap(({ plan: { cwd = ".", envFile } }) =>
    envFile === undefined ? [] : [posix.isAbsolute(envFile) ? envFile : posix.join(cwd, envFile)]
  );
}

/**
 * Reads the `.env` files, and plans an application's programs for the node at `address`.
 *
 * @param needsEnvFiles false before the hooks, which may create them.
 * @throws {Error} saying which file to fix.
 */
export async function planProject(
  { environment, files, processes }: ProjectHost,
  { directory, webPorts, address }: ProjectPlace & { readonly address: string },
  application: Application,
  needsEnvFiles: boolean,
): Promise<DevProject> {
  const readVariables = (name: string, cwd: string | undefined) => {
    try {
      const variables = Object.entries(parseEnvFile(processes.readEnvFile?.(name, cwd) ?? ""));
      // Sorted, so that moving a line is not a change.
      return Object.fromEntries(variables.sort(([a], [b]) => a < b ? -1 : 1));
    } catch (cause) {
      throw new Error(`${name}: ${messageOf(cause)}`, { cause });
    }
  };
  // A virtual environment is often called `.env` too.
  const hasVariables = !["directory", undefined].includes(files.info(`${directory}/.env`)?.kind);
  const dotenv = hasVariables ? readVariables(".env", directory) : {};
  const secrets = secretsOf(application, dotenv, environment);
  // A project that has no top-level `secrets` may rely on getting all of `.env`.
  const defaults = application.secrets === undefined ? dotenv : {};
  const declared = projectPrograms(application, directory, address);
  for (const name of webPorts.keys()) {
    if (declared.some(({ plan }) => plan.name === name && plan.http !== undefined)) continue;
    throw new Error(`--web-port names "${name}", but services.json has no such web program`);
  }
  const ports = sitePorts(
    declared.map(({ plan }) => plan).filter(({ name }) => !webPorts.has(name)),
  );
  const homes = programsOf(application).map(({ plan }) => posix.join(plan.cwd ?? ".", "/"));
  const programs: DevProgram[] = [];
  for (const [at, program] of declared.entries()) {
    const { plan: { envFile, ...plan }, watch } = program;
    const own = envFile === undefined || !needsEnvFiles ? {} : readVariables(envFile, plan.cwd);
    const values = programSecrets(application, program, secrets);
    const isWatched = watch && await pathMatcher(watch);
    programs.push({
      ...program,
      plan: {
        ...forDevelopment(plan, webPorts.get(plan.name) ?? ports.get(plan.name)),
        fileEnv: { ...defaults, ...own },
        ...Object.keys(values).length > 0 &&
          { secrets: { versions: versionsOf(values), fetch: () => Promise.resolve(values) } },
      },
      // The proxy reads a static site's files for each request.
      uses: (path) =>
        !plan.static && (isWatched?.(path, false) ?? !isElsewhere(path, homes[at]!, homes)),
      watches: (path) => isWatched?.(path, false) ?? false,
    });
  }
  const { env, envFile } = hookVariables(application);
  const hasFile = envFile !== undefined && files.info(resolve(directory, envFile)) !== undefined;
  const fromFile = Object.entries(hasFile ? readVariables(envFile, directory) : {})
    .filter(([name]) => !Object.hasOwn(secrets, name));
  const isSent = envFilesOf(application).includes(".env");
  return {
    application,
    programs,
    env: {
      ...defaults,
      ...Object.fromEntries(fromFile),
      ...withTcpHost(application, env),
      ...projectVariables(application, address),
    },
    secrets,
    localOnly: Object.keys(dotenv).filter((name) =>
      !isSent && !Object.hasOwn(secrets, name) &&
      !declared.some(({ plan }) => Object.hasOwn(plan.env, name))
    ),
  };
}

/** The application's secrets: `.env` stands in for the cluster's, and the shell for named ones. */
function secretsOf(
  application: Application,
  dotenv: Variables,
  environment: ProjectHost["environment"],
): Variables {
  const unneeded = proxySecrets(application);
  const named = namedSecrets(application).filter((name) => !unneeded.includes(name)).map((name) => {
    const value = Object.hasOwn(dotenv, name) ? dotenv[name] : environment(name);
    if (value !== undefined) return [name, value];
    const user = programsOf(application).find(({ secrets }) => secrets.includes(name))?.plan;
    const who = user?.name ?? application.name;
    throw new Error(`"${who}" needs the secret ${name}: add ${name}=VALUE to .env`);
  });
  const shared = Object.entries(dotenv).filter(([name]) => isSharedSecret(application, name));
  return Object.fromEntries([...shared, ...named]);
}

/** Whether a file is in another program's `cwd`, when this program has one too. */
function isElsewhere(path: string, home: string, homes: readonly string[]): boolean {
  return home !== "./" && !path.startsWith(home) && homes.some((each) => path.startsWith(each));
}

/** Numbers that change with the values, so that a new value replaces the program. */
function versionsOf(values: Variables): Record<string, number> {
  return Object.fromEntries(
    Object.entries(values).map((
      [name, value],
    ) => [name, createHash("sha256").update(value).digest().readUInt32BE()]),
  );
}

function forDevelopment(plan: ProgramPlan, port: number | undefined): ProgramPlan {
  const supervision = {
    ...plan.supervision,
    isDevelopment: true,
    drainTimeoutMs: Math.min(plan.supervision.drainTimeoutMs, DEV_STOP_MS),
    // A database keeps its files in development too.
    ...plan.stopSignal === undefined &&
      { stopTimeoutMs: Math.min(plan.supervision.stopTimeoutMs, DEV_STOP_MS) },
  };
  if (plan.http === undefined) return { ...plan, supervision, minHealthyMs: 0 };
  const open = withoutAdmission(plan.http);
  const { tls: _tls, hosts: _hosts, redirectFrom: _redirectFrom, ...plain } = open;
  const { bind = "" } = plan.http;
  const http = {
    ...port === undefined ? open : { ...plain, port },
    bind: isLoopback(bind) ? bind : "127.0.0.1",
    shutdownDelayMs: 0,
  };
  return { ...plan, supervision, minHealthyMs: 0, http };
}
