/** An application's *hooks*, the commands that a deploy runs, and the variables that they get. */
import { posix } from "node:path";
import { firstNames, isJsonObject } from "../../../base/core/mod.ts";
import { commandWords, portVariablesOf } from "../../workers/configuration/mod.ts";
import type { BuildOptions } from "./fields.ts";
import { NOTED_VARIABLES } from "./limits.ts";
import { releasePath } from "./release_paths.ts";
import type { Application } from "./application.ts";
import { programsOf } from "./app_programs.ts";

/** The hooks, in the order in which they run. */
export const HOOKS = ["install", "build", "migrate"] as const;

/** A hook's program and its arguments, if the application has that hook. */
export function hookOf(
  application: Application,
  hook: typeof HOOKS[number],
): readonly string[] | undefined {
  const given = application[hook];
  return isBuildOnce(given) ? commandWords(given.command) : given;
}

/** The normalized outputs of a build that runs on one member; none for any other. */
export function outputsOf({ build }: Application): string[] {
  return isBuildOnce(build) ? build.outputs.flatMap((path) => releasePath(path) ?? []) : [];
}

/** Whether a hook is a `build` that runs on one member, for all of them. */
export function isBuildOnce(hook: unknown): hook is BuildOptions {
  return isJsonObject(hook);
}

/** Whether a deploy has the step `migrate`: for that hook, or for programs with `once`. */
export function hasMigration({ migrate, programs }: Application): boolean {
  return migrate !== undefined || Object.values(programs).some(({ once }) => once);
}

/** The variables of a process that belongs to no program. */
export interface HookVariables {
  /** The values by name. */
  readonly env: Readonly<Record<string, string>>;
  /** A file with more, relative to the release unless it is absolute. */
  readonly envFile?: string;
}

/** What all programs have in common, and the top-level `env` and `secrets` do not set. */
export function agreedVariables(application: Application): HookVariables {
  const programs = ownVariables(application);
  const { env = {}, envFile } = programs[0] ?? {};
  const agreed = Object.entries(env)
    .filter(([name, value]) => programs.every((each) => each.env[name] === value));
  const isOneFile = programs.every((each) => each.envFile === envFile);
  return { env: Object.fromEntries(agreed), ...envFile !== undefined && isOneFile && { envFile } };
}

/** The variables of a release's hooks and commands, besides secrets. */
export function hookVariables(application: Application): HookVariables {
  const agreed = application.sharesEnv ? agreedVariables(application) : { env: {} };
  return { ...agreed, env: { ...agreed.env, ...application.env } };
}

/**
 * Those of `env` that a hook gets. Before the build, two variables that are meant for run time
 * would make npm skip the build's tools, and Node.js load modules that are not there yet.
 */
export function variablesFor(
  hook: typeof HOOKS[number],
  application: Application,
  env: HookVariables["env"],
): HookVariables["env"] {
  if (hook === "migrate" || !application.sharesEnv) return env;
  const isForRunTime = (name: string) =>
    ["NODE_ENV", "NODE_OPTIONS"].includes(name) && application.env?.[name] === undefined;
  return Object.fromEntries(Object.entries(env).filter(([name]) => !isForRunTime(name)));
}

/** Each program's variables, except those of the top level and those with a worker's port. */
function ownVariables(application: Application): HookVariables[] {
  const { env: shared = {}, secrets = [] } = application;
  const given = new Set([...Object.keys(shared), ...secrets === "*" ? [] : secrets]);
  return programsOf(application).filter(({ plan }) => !plan.static).map(({ plan }) => {
    const { cwd = ".", envFile: file } = plan;
    const port = new RegExp(`\\$\\{?(?:${portVariablesOf(plan).join("|")})\\b`);
    const own = Object.entries(plan.env)
      .filter(([name, value]) => !given.has(name) && !port.test(value));
    const envFile = file && (posix.isAbsolute(file) ? file : posix.join(cwd, file));
    return { env: Object.fromEntries(own), ...envFile && { envFile } };
  });
}

/** Says which variables of the programs the hooks lack, since a hook may well run without them. */
export function hookNotes(application: Application): string[] {
  const hooks = HOOKS.filter((hook) => application[hook] !== undefined);
  const given = hookVariables(application);
  const missing = new Set(
    ownVariables(application).flatMap(({ env, envFile }) => [
      ...Object.keys(env).filter((name) => !Object.hasOwn(given.env, name)),
      ...envFile === undefined || given.envFile !== undefined ? [] : [`those in ${envFile}`],
    ]),
  );
  if (hooks.length === 0 || missing.size === 0) return [];
  const names = firstNames([...missing], NOTED_VARIABLES);
  const who = hooks.join(", ").replace(/, (?=\w+$)/, " and ");
  return [
    `${who} ${hooks.length === 1 ? "does" : "do"} not get these variables of programs: ` +
    `${names}; put those that a hook needs in the top-level "env" or "secrets"`,
  ];
}
