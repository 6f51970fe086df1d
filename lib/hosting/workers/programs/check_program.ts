import {
  ClusterError,
  credentialsIn,
  type Processes,
  type ProgramStart,
  type UsageOfGroups,
} from "../../../base/core/mod.ts";
import { startIn } from "../process_setting.ts";
import { withoutProxySecrets } from "../proxy_secrets.ts";
import type { ProgramPlan, StartVariables } from "../program_options.ts";
import { secretsOf } from "./program_secrets.ts";
import { withEnvFileOnce } from "./env_files.ts";

/**
 * Checks, before anything starts, that a program can be run as configured.
 *
 * @returns a warning if signals will not reach all of its processes.
 * @throws {ClusterError} `NOT_PERMITTED`, saying what is missing, or as `withEnvFile`.
 */
export async function checkProgram(
  processes: Processes,
  plan: ProgramPlan,
): Promise<string | undefined> {
  if (plan.static) return undefined;
  const { name, command: [file = ""], cwd, env, fileEnv, supervision } = withEnvFileOnce(
    processes,
    plan,
  );
  // Only its sandbox may follow an isolated program's paths, or get its variables.
  const limits = plan.isolation ? undefined : processes.check(file, cwd, { ...fileEnv, ...env });
  if (supervision.maxMemoryBytes === undefined) return limits;
  const { promise, resolve } = Promise.withResolvers<UsageOfGroups | ClusterError>();
  processes.usage([], resolve);
  const usage = await promise;
  if (!(usage instanceof ClusterError)) return limits;
  throw new ClusterError(
    "NOT_PERMITTED",
    `The memory of ${name} cannot be limited here: ${usage.message}`,
    { details: { program: name } },
  );
}

/**
 * The spawn options for a program's worker. `token` is its group's fencing token, and `identity`
 * has the variables for `allow`.
 */
export function startOf(
  plan: ProgramPlan,
  token?: number,
  identity?: ProgramStart["env"],
  added: StartVariables = {},
): ProgramStart {
  const { command, cwd, env, fileEnv, supervision, isolation } = plan;
  const held = secretsOf(plan)?.held;
  const stored = held && withoutProxySecrets(plan.http, held);
  // Its token is masked like a secret, in case it prints its environment.
  const own = identity?.["MUSTER_TOKEN"];
  const issued = own ? { ...added.secrets, MUSTER_TOKEN: own } : added.secrets;
  const secrets = issued ? { ...stored, ...issued } : stored;
  const group: Record<string, string> = token === undefined
    ? {}
    : { MUSTER_GROUP_TOKEN: String(token) };
  const variables = { ...fileEnv, ...secrets, ...env, ...added.env, ...identity, ...group };
  return startIn({
    cwd,
    env: variables,
    secrets: withFileSecrets(plan, variables, secrets),
    isolation,
  }, {
    command,
    ...plan.stopSignal && { stopSignal: plan.stopSignal },
    isDaemon: supervision.protocol === "none",
    stopTimeoutMs: supervision.stopTimeoutMs,
  });
}

/** Adds the credentials that a process gets from its `envFile`, so that they are masked too. */
export function withFileSecrets(
  { envFile, fileEnv = {} }: Pick<ProgramPlan, "envFile" | "fileEnv">,
  variables: ProgramPlan["env"],
  secrets: ProgramStart["secrets"],
): ProgramStart["secrets"] {
  const inUse = Object.entries(envFile === undefined ? {} : credentialsIn(fileEnv))
    .filter(([name, value]) => variables[name] === value);
  return inUse.length === 0 ? secrets : { ...Object.fromEntries(inUse), ...secrets };
}
