/**
 * The flag, notes and warnings of `muster deploy --environment`. An environment, such as staging,
 * is a patch in `services.json` that is deployed as a separate application beside the base one.
 */
import type { DeployPlan } from "../../../hosting/apps/protocol/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import type { AppSession } from "./app_session.ts";
import type { LocalFiles } from "./local_files.ts";

/** The environment that was chosen, if any, and the names of those in `services.json`. */
export type Environments = Partial<Pick<LocalFiles, "environment" | "environments">>;

/**
 * Reads `--environment`. An empty name is an error: it usually comes from an unset variable in a
 * script, and ignoring it would deploy the base application, which is often production.
 */
export function environmentIn(args: ParsedArguments, context: CommandContext): string | undefined {
  const name = args.text("environment") ?? context.environment("MUSTER_ENVIRONMENT");
  if (name !== "") return name;
  throw new UsageError("--environment or MUSTER_ENVIRONMENT is empty: give a name, or omit it");
}

/** Prints `services.json` with the environment's patch applied. */
export function showMergedFile(session: AppSession, { environment }: Environments): void {
  if (environment === undefined) return;
  session.facts["file"] = environment.file;
  for (const line of JSON.stringify(environment.file, null, 2).split("\n")) session.say(line);
}

/** Says what a new environment inherits, or that no environment was chosen. */
export function environmentNotes(source: Environments, { app, live }: DeployPlan): string[] {
  const { environment, environments = [] } = source;
  if (environment !== undefined) {
    return live === null ? environment.inherited.map((each) => `${app} inherits ${each}`) : [];
  }
  if (environments.length === 0) return [];
  return [`This deploys ${app} itself; for ${environments.join(" or ")}, add --environment`];
}

/**
 * Warns of host names, queues and other names that an environment shares with its base application.
 * The master rejects the conflict only when the second of the two is deployed. This is only a
 * warning, because some users never deploy the base application.
 */
export function environmentWarnings({ environment }: Environments, plan: DeployPlan): string[] {
  const hasChanges = [plan.programs, plan.queues, plan.schedules]
    .some(({ added, changed }) => added.length + changed.length > 0);
  if (environment === undefined || environment.shared.length === 0 || !hasChanges) return [];
  const base = environment.application.environmentOf;
  return [
    `${plan.app} takes what the file also gives ${base}: ${environment.shared.join("; ")}. ` +
    `It gets their traffic, and a deploy of ${base} will be refused: unless you want that, ` +
    'change them in "environments"',
  ];
}
