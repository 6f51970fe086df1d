/** `muster deploy`, which takes either an application's directory or a Compose project. */
import { statSync } from "node:fs";
import { COMPOSE_FLAGS } from "../../arguments/compose_flags.ts";
import { type Flag, hasFlag, type ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import { deployCommand as appCommand } from "../../commands/apps/mod.ts";
import { UsageError } from "../../exit_code.ts";

const PROJECT_FLAGS: readonly Flag[] = [
  ...COMPOSE_FLAGS,
  { name: "prune", summary: "undeploy services that have left the Compose file" },
  {
    name: "allow-empty",
    value: "NAME",
    isRepeatable: true,
    summary: "let this service start without its earlier data",
  },
  { name: "replace-secrets", summary: "let the Compose file replace secrets that you set" },
];

/**
 * The flags that no variable sets. A forgotten variable must not undeploy a service or override a
 * refusal, and `MUSTER_PROFILE` is meant for nodes.
 */
const EXPLICIT_FLAGS: readonly string[] = ["prune", "allow-empty", "replace-secrets", "profile"];

/** `muster deploy`: puts a directory or a Compose project on the cluster. */
export const deployCommand: Command = {
  ...appCommand,
  usage: [
    ...appCommand.usage,
    "deploy FILE [--file FILE] [--project NAME] [--profile NAME] [--env-file FILE] [--prune]",
  ],
  flags: [...appCommand.flags, ...PROJECT_FLAGS],
  details: `${appCommand.details}\n` +
    "FILE is a Compose file. A DIR that has one, and no services.json, means the same. Each " +
    "service becomes the application PROJECT-SERVICE, and only those that have changed are " +
    "deployed. After a failure or an interruption, run the command again to continue.",
  examples: [
    ...appCommand.examples ?? [],
    ["muster deploy compose.yaml --project shop", "every service of a Compose file"],
  ],
  async run(args, context) {
    if (await namesProject(args)) {
      return await (await import("./deploy_project.ts")).deployProject(
        withoutVariables(args),
        context,
      );
    }
    const stray = PROJECT_FLAGS.find(({ name }) => hasFlag(args, name));
    if (stray === undefined) return await appCommand.run(args, context);
    throw new UsageError(`--${stray.name} is for a Compose file: muster deploy compose.yaml`);
  },
};

function withoutVariables(args: ParsedArguments): ParsedArguments {
  const counts = (name: string) => !EXPLICIT_FLAGS.includes(name) || hasFlag(args, name);
  return {
    ...args,
    isOn: (name) => counts(name) && args.isOn(name),
    texts: (name) => counts(name) ? args.texts(name) : [],
  };
}

async function namesProject(args: ParsedArguments): Promise<boolean> {
  if (args.positionals.length === 0 && hasFlag(args, "file")) return true;
  const [path = "."] = args.positionals;
  if (/(^|[./])services\.json$/.test(path) || isFile(`${path}/services.json`)) return false;
  if (/\.ya?ml$/.test(path)) return true;
  try {
    return (await import("../read/mod.ts")).composeFileIn(path) !== undefined;
  } catch {
    // The deploy of an application explains why the directory cannot be read.
    return false;
  }
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
