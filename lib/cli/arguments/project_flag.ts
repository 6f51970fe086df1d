/** `--project`, of the commands that act on all applications of a project. */
import type { Command } from "../command.ts";
import { UsageError } from "../exit_code.ts";
import { type Flag, hasFlag, type ParsedArguments } from "./flags.ts";

/** Selects applications by their `project` field. */
export const PROJECT_FLAG: Flag = {
  name: "project",
  value: "PROJECT",
  summary: "all applications of this project; MUSTER_PROJECT is ignored",
};

/**
 * The project on the command line. `MUSTER_PROJECT` does not count, or `muster undeploy $APP` with
 * an empty `$APP` would undeploy a whole project.
 */
export function projectOf(args: ParsedArguments): string | undefined {
  if (!hasFlag(args, "project")) return undefined;
  const [name] = args.positionals;
  if (name !== undefined) throw new UsageError(`Give "${name}" or --project, not both`);
  return args.text("project");
}

/** The first argument of a command that needs it unless it has `--project`. */
export function requiredName(args: ParsedArguments, { usage }: Command): string {
  const [name] = args.positionals;
  if (name !== undefined) return name;
  throw new UsageError(`Too few arguments: muster ${usage.join(" | muster ")}`);
}

/** The error message for a project's name where that of an application is expected. */
export function projectAdvice(command: string, project: string): string {
  return `${project} is a project: use muster ${command} --project ${project}`;
}
