/** Which of an application's secrets its programs, hooks and commands get. */
import type { SecretVersions } from "../secrets/mod.ts";
import type { ProgramEntry } from "../workers/configuration/mod.ts";
import { indirectSecrets, type ProgramPlan, proxySecretsOf } from "../workers/mod.ts";
import type { Application, AppProgram } from "./config/mod.ts";

/** The variables that Muster sets or reads itself. A `.env` file often has some of them. */
const RESERVED = /^(PORT$|MUSTER_)/;

/** Whether the top-level `secrets` include a name. `"*"` yields to the top-level `env`. */
export function isSharedSecret(application: Application, name: string): boolean {
  const { secrets = [], env = {} } = application;
  if (secrets !== "*") return secrets.includes(name);
  return !RESERVED.test(name) && !Object.hasOwn(env, name) &&
    !proxySecrets(application).includes(name);
}

/** The secrets of `basicAuth`. */
export function loginSecrets({ programs }: Application): string[] {
  return Object.values(programs).flatMap(({ http }) =>
    (http as ProgramPlan["http"])?.basicAuth ?? []
  );
}

/** The secrets of `tls` and `basicAuth`. They never become variables. */
export function proxySecrets({ programs }: Application): string[] {
  return Object.values(programs).flatMap(({ http }) => proxySecretsOf(http as ProgramPlan["http"]));
}

/** The secrets that a program's entry names for its processes, as variables or otherwise. */
export function ownSecrets(
  entry: Pick<ProgramEntry, "secrets" | "substitute" | "mounts"> = {},
): string[] {
  return [...entry.secrets ?? [], ...indirectSecrets(entry)];
}

/** The secrets that the file lists by name, at the top or in a program. They must all be set. */
export function namedSecrets(application: Application): string[] {
  const { secrets = [], programs } = application;
  const own = Object.values(programs).flatMap(ownSecrets);
  return [...new Set([...secrets === "*" ? [] : secrets, ...own, ...proxySecrets(application)])];
}

/** Whether a program or its proxy gets a secret. Its own `env` wins over a top-level secret. */
export function getsSecret(application: Application, program: AppProgram, name: string): boolean {
  return ownSecrets(application.programs[program.plan.name]).includes(name) ||
    proxySecretsOf(program.plan.http).includes(name) ||
    (isSharedSecret(application, name) && !Object.hasOwn(program.plan.env, name));
}

/** Those of `all` that a program or its proxy gets, sorted by name. */
export function programSecrets<Value extends string | number>(
  application: Application,
  program: AppProgram,
  all: Readonly<Record<string, Value>>,
): Record<string, Value> {
  return picked(all, (name) => getsSecret(application, program, name));
}

/** Those of `all` that a hook or command gets: the top-level ones, and those of `programs`. */
export function hookSecrets<Value extends string | number>(
  application: Application,
  programs: readonly AppProgram[],
  all: Readonly<Record<string, Value>>,
): Record<string, Value> {
  const own = new Set(programs.flatMap(({ plan }) => ownSecrets(application.programs[plan.name])));
  return picked(all, (name) => own.has(name) || isSharedSecret(application, name));
}

/**
 * The versions for an earlier release that a member keeps running: those of the live release, since
 * the cluster keeps no others. Under `"*"` it also gains and loses secrets with that release.
 */
export function carriedOver(
  application: Application,
  own: SecretVersions,
  live: SecretVersions,
): SecretVersions {
  const named = new Set(namedSecrets(application));
  return {
    ...picked(own, (name) => named.has(name)),
    ...picked(live, (name) => named.has(name) || isSharedSecret(application, name)),
  };
}

function picked<Value>(
  all: Readonly<Record<string, Value>>,
  isChosen: (name: string) => boolean,
): Record<string, Value> {
  return Object.fromEntries(Object.entries(all).filter(([name]) => isChosen(name)).sort());
}
