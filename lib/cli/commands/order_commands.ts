import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { PROJECT_FLAG, projectOf } from "../arguments/project_flag.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import {
  GROUP_FLAG,
  operateProgram,
  orderPrograms,
  ROLLING_FLAG,
} from "../programs/operate_programs.ts";
import { NODE_FLAG } from "./ps_command.ts";
import { workerRange, WORKERS_RULE } from "../../hosting/workers/configuration/mod.ts";
import { UsageError } from "../exit_code.ts";

/** `muster start NAME`: starts a stopped program. */
export const startCommand: Command = {
  name: "start",
  summary: "start a stopped program",
  usage: [
    "start PROGRAM [--node NODE]",
    "start --group GROUP [--node NODE]",
    "start --project PROJECT",
  ],
  flags: [GROUP_FLAG, PROJECT_FLAG, NODE_FLAG, ...CLIENT_FLAGS],
  details: "Also starts workers that are in crash backoff. The command fails if the first worker " +
    "fails to start, but the node keeps retrying.",
  examples: [
    ["muster start greet", "on all members that have it"],
    ["muster start --project shop", "each service once those in its depends_on are ready"],
  ],
  arguments: [0, 1],
  run: (args, context) => order(args, context, "start", "started"),
};

/** `muster stop NAME`: stops a program. */
export const stopCommand: Command = {
  name: "stop",
  summary: "stop a program gracefully",
  usage: [
    "stop PROGRAM [--node NODE]",
    "stop --group GROUP [--node NODE]",
    "stop --project PROJECT",
  ],
  flags: [GROUP_FLAG, PROJECT_FLAG, NODE_FLAG, ...CLIENT_FLAGS],
  details: "Calls in flight finish. Queued calls are rejected, and their callers try other " +
    "members. The program stays stopped until muster start, also across restarts of its node, " +
    "deploys, restores, moves and failovers. A member that is down follows when it returns.",
  examples: [
    ["muster stop greet", "on all members that run it"],
    ["muster stop greet --node node2", "on one member only"],
    ["muster stop --project shop", "the services of a Compose file, clients first"],
  ],
  arguments: [0, 1],
  run: (args, context) => order(args, context, "stop", "stopped"),
};

/** `muster restart NAME`: restarts a program. */
export const restartCommand: Command = {
  name: "restart",
  summary: "stop a program's workers gracefully and start them again",
  usage: [
    "restart PROGRAM [--rolling] [--node NODE]",
    "restart --group GROUP [--rolling] [--node NODE]",
    "restart --project PROJECT [--rolling]",
  ],
  flags: [ROLLING_FLAG, GROUP_FLAG, PROJECT_FLAG, NODE_FLAG, ...CLIENT_FLAGS],
  details: "Without --rolling, all members restart the program at the same time, after its calls " +
    "finish. New calls wait or go elsewhere, and crash counts are reset. To avoid the " +
    "interruption, use muster reload.",
  examples: [
    ["muster restart greet", "on all members that run it"],
    ["muster restart greet --rolling", "as the console does"],
    ["muster restart --project shop", "one service at a time, databases first"],
  ],
  arguments: [0, 1],
  run: (args, context) => order(args, context, "restart", "restarted"),
};

/** `muster scale NAME N`: changes a program's number of workers. */
export const scaleCommand: Command = {
  name: "scale",
  summary: "change a program's number of workers",
  usage: ["scale PROGRAM N|MIN..MAX [--rolling] [--node NODE]"],
  flags: [ROLLING_FLAG, NODE_FLAG, ...CLIENT_FLAGS],
  details: "Sets the number of workers on each member that runs the program. " +
    "With a range, workers are added while calls are queued. The setting lasts, also " +
    'across deploys and secret changes, until the file changes "workers" or the node restarts.',
  examples: [
    ["muster scale greet 4", "four on each member"],
    ["muster scale greet 1..8 --node node2", "one to eight on that member"],
  ],
  arguments: [2, 2],
  run(args, context) {
    const [program = "", text = ""] = args.positionals;
    const workers = workerRange(text);
    if (workers === undefined) {
      const hint = text === "0" ? `; to run none: muster stop ${program}` : "";
      throw new UsageError(`Invalid number "${text}": ${WORKERS_RULE}${hint}`);
    }
    return operateProgram(args, context, { op: "scale", program, workers }, `scaled to ${text}`);
  },
};

async function order(
  args: ParsedArguments,
  context: CommandContext,
  op: "start" | "stop" | "restart",
  done: string,
): Promise<number> {
  const project = projectOf(args);
  if (project === undefined) return await orderPrograms(args, context, op, done);
  const other = ["group", "node"].find((flag) => args.text(flag) !== undefined);
  if (other !== undefined) throw new UsageError(`--project takes no ${args.sourceOf(other)}`);
  return await (await import("./project/mod.ts")).operateProject(args, context, project, op);
}
