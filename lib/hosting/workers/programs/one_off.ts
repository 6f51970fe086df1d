import type { Processes } from "../../../base/core/mod.ts";
import type { OneOffEnvironment, OneOffPlan } from "../program_options.ts";
import { withFileSecrets } from "./check_program.ts";
import { withEnvFile } from "./env_files.ts";
import { type IdentityHost, WorkerIdentity } from "./worker_identity.ts";

/** See `Workers.oneOff`. The variables take precedence over each other as in `startOf`. */
export function oneOffEnvironment(
  host: IdentityHost,
  processes: Processes,
  plan: OneOffPlan,
  secrets: Readonly<Record<string, string>>,
): OneOffEnvironment {
  const { name, allow, env } = plan;
  const read = withEnvFile(processes, plan);
  // A command is not restarted for a new token.
  const identity = allow && new WorkerIdentity(host, name, allow, () => {});
  const token = identity?.env["MUSTER_TOKEN"];
  const unshadowed = Object.entries(read.fileEnv ?? {}).filter(([key]) =>
    !Object.hasOwn(secrets, key)
  );
  const variables = { ...Object.fromEntries(unshadowed), ...env, ...identity?.env };
  return {
    env: variables,
    secrets: { ...withFileSecrets(read, variables, secrets), ...token && { MUSTER_TOKEN: token } },
    [Symbol.dispose]: () => identity?.end(),
  };
}
