import type { MemberResult } from "../../messaging/client/surveys/mod.ts";
import { CALL_TIMEOUT_MAX_MS, type JsonObject } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, type ExitCode, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { operate, operateProgram } from "../programs/operate_programs.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { askedNodeOf, withClient } from "../access/with_client.ts";
import { NODE_FLAG } from "./ps_command.ts";

/** The word printed for each kind of configuration change. */
const CHANGES: Readonly<Record<string, string>> = {
  added: "started",
  replaced: "replaced",
  scaled: "scaled",
  removed: "ended",
  stopped: "still stopped, so its new version was not tried",
  waiting: "waiting for its group, so its new version was not tried",
};

/** `muster reload`: reloads one program, or with `--config`, the services file. */
export const reloadCommand: Command = {
  name: "reload",
  summary: "replace a program's workers without dropping calls",
  usage: ["reload PROGRAM [--node NODE]", "reload --config [--all|--node NODE]"],
  flags: [
    {
      name: "config",
      summary: "make the node reread its services.json and apply the changes",
    },
    { name: "all", summary: "with --config: every member that has a file, one at a time" },
    NODE_FLAG,
    ...CLIENT_FLAGS,
  ],
  details: "Replaces the workers one member at a time. Each new worker is ready before the old " +
    "one stops, except for a daemon. The new version must stay up for the program's minHealthyMs " +
    "before the next member is touched. If it fails, the reload stops, prints the worker's last " +
    "output, and exits with 1.\n" +
    "With --config, the node at --clusterip (127.0.0.1:8001) starts, replaces, scales and stops " +
    "programs to match its file. That node must be on this machine, unless it joined with a " +
    "--join token. Unchanged programs keep running. After an invalid file or a failing new " +
    "program, the previous programs run on. With --all or --node, it works from anywhere, and " +
    "each member reads its own file.",
  examples: [
    ["muster reload greet", "after its files have changed"],
    ["muster reload greet --node node2", "on one member, as a canary"],
    ["muster reload --config", "after services.json has changed"],
    ["muster reload --config --all", "after it has changed on every machine"],
  ],
  arguments: [0, 1],
  meansLocalNode: (args) => args.isOn("config") && !isRemote(args),
  async run(args, context) {
    const [program] = args.positionals;
    if (args.isOn("config")) {
      if (program !== undefined) {
        throw new UsageError(
          `Unexpected "${program}": --config applies to all programs of the node at --clusterip`,
        );
      }
      if (args.isOn("all") && args.text("node") !== undefined) {
        throw new UsageError("--all and --node cannot be combined");
      }
      if (!isRemote(args)) return await reloadConfig(args, context);
      return await operate(args, context, { op: "reload-config" }, resultLines);
    }
    if (args.isOn("all")) {
      throw new UsageError("--all needs --config: a program is reloaded on all members anyway");
    }
    if (program === undefined) {
      throw new UsageError(`Too few arguments: muster ${reloadCommand.usage.join(" | muster ")}`);
    }
    return await operateProgram(args, context, { op: "reload", program }, "reloaded");
  },
};

async function reloadConfig(args: ParsedArguments, context: CommandContext): Promise<ExitCode> {
  const { output } = context;
  const time = { wholeMs: timeoutOf(args), eachMs: CALL_TIMEOUT_MAX_MS };
  const { node, changes } = await withClient(
    args,
    context,
    async ({ client, ask }) => ({
      node: client.target,
      changes: await ask({ type: "reload-config" }),
    }),
    time,
    askedNodeOf(args),
  );
  if (args.isOn("json")) {
    output.out(jsonLine({ node: node.id, ...changes }));
    return EXIT.done;
  }
  for (const line of reportOf(node.name, changes)) output.out(sanitize(line));
  return EXIT.done;
}

function isRemote(args: ParsedArguments): boolean {
  return args.isOn("all") || args.text("node") !== undefined;
}

function resultLines({ member: { name }, error, reply = {} }: MemberResult): string[] {
  if (error === null) return reportOf(name, reply);
  const advice = "  You need the right to operate";
  return [
    `${name} is not reloaded: ${error.message}`,
    ...error.code === "FORBIDDEN" ? [advice] : [],
  ];
}

function reportOf(member: string, changes: JsonObject): string[] {
  const lines = Object.entries(CHANGES).flatMap(([change, done]) => {
    const names = changes[change];
    return Array.isArray(names) ? names.map((name) => `${member}: ${name} is ${done}`) : [];
  });
  return lines.length > 0 ? lines : [`${member} already matches its configuration`];
}
