import { ClusterError, messageOf, parseEnvFile, type Processes } from "../../../base/core/mod.ts";
import type { OneOffPlan, ProgramPlan } from "../program_options.ts";

/**
 * A plan with the current variables of its `envFile`, if it has one. They are kept in the plan, so
 * that a crashed worker restarts as it ran, whatever has happened to the file since.
 *
 * @throws {ClusterError} `BAD_REQUEST`, naming the program, the file and the line.
 */
export function withEnvFile<Plan extends OneOffPlan>(
  processes: Processes,
  plan: Plan,
): Plan & Pick<ProgramPlan, "fileEnv"> {
  const { name, envFile, cwd, isolation } = plan;
  if (envFile === undefined) return plan;
  try {
    if (processes.readEnvFile === undefined) throw new Error("files cannot be read here");
    const variables = Object.entries(parseEnvFile(processes.readEnvFile(envFile, cwd, isolation)));
    // Sorted, so that moving a line is not a change.
    return { ...plan, fileEnv: Object.fromEntries(variables.sort(([a], [b]) => a < b ? -1 : 1)) };
  } catch (cause) {
    const message = `Cannot read ${envFile}, the envFile of "${name}": ${messageOf(cause)}`;
    throw new ClusterError("BAD_REQUEST", message, { cause, details: { program: name } });
  }
}

/** As {@linkcode withEnvFile}, unless the file has been read already. */
export function withEnvFileOnce(processes: Processes, plan: ProgramPlan): ProgramPlan {
  return plan.fileEnv === undefined ? withEnvFile(processes, plan) : plan;
}

/** As {@linkcode withEnvFile}, but leaves an error for `withEnvFileOnce` to report. */
export function withEnvFileIfReadable(processes: Processes, plan: ProgramPlan): ProgramPlan {
  try {
    return withEnvFile(processes, plan);
  } catch {
    return plan;
  }
}
