import { CALL_TIMEOUT_MAX_MS, type JsonObject } from "../../core/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, type ExitCode, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { operatePrograms } from "../programs/operate_programs.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { askedNodeOf, withClient } from "../access/with_client.ts";
import { NODE_FLAG } from "./ps_command.ts";

/** The word printed for each kind of configuration change. */
const CHANGES: Readonly<Record<string, string>> = {
  added: "started",
  replaced: "replaced",
  scaled: "scaled",
  removed: "ended",
};

/** `muster reload`: reloads one program, or with `--config`, the services file. */
export const reloadCommand: Command = {
  name: "reload",
  summary: "replace a program's workers without dropping calls",
  usage: ["reload PROGRAM [--node NODE]", "reload --config [--clusterip HOST:PORT]"],
  flags: [
    {
      name: "config",
      summary: "make the node reread its services.json and apply the changes",
    },
    NODE_FLAG,
    ...CLIENT_FLAGS,
  ],
  details: "Replaces the workers one member at a time. Each new worker is ready before the old " +
    "one stops. If a new worker fails, the reload stops, the old workers keep running, and the " +
    "exit code is 1; see muster logs.\n" +
    "With --config, the node at --clusterip (127.0.0.1:8001), which must be on this machine " +
    "unless it joined with a --join token, starts, replaces, scales and stops programs to match " +
    "its file. Unchanged programs keep running. An invalid file or a failing new program " +
    "changes nothing.",
  examples: [
    ["muster reload greet", "after its files have changed"],
    ["muster reload greet --node node2", "on one member, as a canary"],
    ["muster reload --config", "after services.json has changed"],
  ],
  arguments: [0, 1],
  meansLocalNode: (args) => args.isOn("config"),
  async run(args, context) {
    const [program] = args.positionals;
    if (args.isOn("config")) {
      const extra = program ?? args.text("node");
      if (extra === undefined) return await reloadConfig(args, context);
      throw new UsageError(
        `Unexpected "${extra}": --config applies to all programs of the node at --clusterip`,
      );
    }
    if (program === undefined) {
      throw new UsageError(`Too few arguments: muster ${reloadCommand.usage.join(" | muster ")}`);
    }
    return await operatePrograms(args, context, {
      request: { op: "reload", program },
      done: "reloaded",
      isOneByOne: true,
    });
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
  const lines = linesOf(changes);
  const name = sanitize(node.name);
  for (const line of lines) output.out(`${name}: ${line}`);
  if (lines.length === 0) output.out(`${name} already matches its configuration`);
  return EXIT.done;
}

function linesOf(changes: JsonObject): string[] {
  return Object.entries(CHANGES).flatMap(([change, done]) => {
    const names = changes[change];
    return Array.isArray(names) ? names.map((name) => `${sanitize(String(name))} is ${done}`) : [];
  });
}
