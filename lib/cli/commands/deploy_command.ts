/** `muster deploy`, which takes either an application's directory or a Compose project. */
import { statSync } from "node:fs";
import { COMPOSE_FLAGS } from "../arguments/compose_flags.ts";
import { type Flag, hasFlag, type ParsedArguments } from "../arguments/flags.ts";
import type { Command } from "../command.ts";
import { deployCommand as appCommand } from "./apps/mod.ts";
import { UsageError } from "../exit_code.ts";

/** These ignore environment variables: a forgotten one must not undeploy or override a refusal. */
const EXPLICIT_FLAGS: readonly Flag[] = [
  { name: "prune", summary: "undeploy services that have left the Compose file" },
  {
    name: "allow-empty",
    value: "NAME",
    isRepeatable: true,
    summary: "let this service start without its earlier data",
  },
  {
    name: "allow-change",
    value: "NAME",
    isRepeatable: true,
    summary: "let this service lose a domain or standby, or change its database login",
  },
  { name: "replace-secrets", summary: "let the Compose file replace secrets that you set" },
  { name: "cancel", summary: "stop the project's deploy at its next safe point" },
].map((flag) => ({ ...flag, ignoresVariable: true }));

const PROJECT_FLAGS: readonly Flag[] = [...COMPOSE_FLAGS, ...EXPLICIT_FLAGS];

/** `muster deploy`: puts a directory or a Compose project on the cluster. */
export const deployCommand: Command = {
  ...appCommand,
  usage: [
    ...appCommand.usage,
    "deploy FILE [--file FILE] [--project PROJECT] [--profile NAME] [--env-file FILE] [--prune]",
    "deploy --project PROJECT --cancel",
  ],
  flags: [...appCommand.flags, ...PROJECT_FLAGS],
  details: `${appCommand.details}\n` +
    "FILE is a Compose file. You can also give a DIR that has a Compose file and no " +
    "services.json. Each service becomes the application PROJECT-SERVICE, and only those that " +
    "have changed are deployed. The master runs the deploy, so Ctrl-C only stops following it, " +
    "and the same command follows it again.",
  examples: [
    ...appCommand.examples ?? [],
    ["muster deploy compose.yaml --project shop", "every service of a Compose file"],
  ],
  async run(args, context) {
    if (await namesProject(args)) {
      return await (await import("../projects/deploy/mod.ts")).deployProject(args, context);
    }
    const stray = PROJECT_FLAGS.find(({ name }) => hasFlag(args, name));
    if (stray === undefined) return await appCommand.run(args, context);
    const advice = stray.name === "cancel" ? "rollback APP --cancel" : "deploy compose.yaml";
    throw new UsageError(`--${stray.name} is for a Compose file: muster ${advice}`);
  },
};

async function namesProject(args: ParsedArguments): Promise<boolean> {
  if (args.positionals.length === 0 && hasFlag(args, "file")) return true;
  if (args.isOn("cancel") && hasFlag(args, "project")) return true;
  const path = args.positionals[0] || ".";
  if (/(^|[./])services\.json$/.test(path) || isFile(`${path}/services.json`)) return false;
  if (/\.ya?ml$/.test(path)) return true;
  try {
    return (await import("../projects/read/mod.ts")).composeFileIn(path) !== undefined;
  } catch {
    // Treat it as an application, whose deploy then explains why the directory cannot be read.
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
