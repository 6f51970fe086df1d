import type { Command } from "../command.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { GROUP_FLAG, operatePrograms, orderPrograms } from "../programs/operate_programs.ts";
import { NODE_FLAG } from "./ps_command.ts";
import { workerRange, WORKERS_RULE } from "../../workers/configuration/mod.ts";
import { UsageError } from "../exit_code.ts";

/** `muster start NAME`: of a program that serves. */
export const startCommand: Command = {
  name: "start",
  summary: "run a stopped program again",
  usage: ["start PROGRAM [--node NODE]", "start --group GROUP [--node NODE]"],
  flags: [GROUP_FLAG, NODE_FLAG, ...CLIENT_FLAGS],
  details: "A worker that waits for its back-off after a crash is started at once. The command " +
    "fails when the first worker does; the node keeps trying all the same.",
  examples: [
    ["muster start greet", "on all members that have it"],
  ],
  arguments: [0, 1],
  run: (args, context) => orderPrograms(args, context, "start", "started"),
};

/** `muster stop NAME`: of a program that serves. */
export const stopCommand: Command = {
  name: "stop",
  summary: "end a program that serves, in order",
  usage: ["stop PROGRAM [--node NODE]", "stop --group GROUP [--node NODE]"],
  flags: [GROUP_FLAG, NODE_FLAG, ...CLIENT_FLAGS],
  details: "Calls that are under way are answered; those that wait are refused, and callers try " +
    "other members. This is not remembered: a node that is restarted runs the program again.",
  examples: [
    ["muster stop greet", "on all members that run it"],
    ["muster stop greet --node node2", "there alone: the others go on serving"],
  ],
  arguments: [0, 1],
  run: (args, context) => orderPrograms(args, context, "stop", "stopped"),
};

/** `muster restart NAME`: of a program that serves. */
export const restartCommand: Command = {
  name: "restart",
  summary: "stop the workers of a program in order, and start them again",
  usage: ["restart PROGRAM [--node NODE]", "restart --group GROUP [--node NODE]"],
  flags: [GROUP_FLAG, NODE_FLAG, ...CLIENT_FLAGS],
  details:
    "All members do so at once, each when its calls are answered; calls that come meanwhile " +
    "wait, or go elsewhere. Counted crashes are forgotten. To lose no time and no call, use " +
    "muster reload.",
  examples: [
    ["muster restart greet", "on all members that run it"],
  ],
  arguments: [0, 1],
  run: (args, context) => orderPrograms(args, context, "restart", "restarted"),
};

/** `muster scale NAME N`: another number of workers. */
export const scaleCommand: Command = {
  name: "scale",
  summary: "change the number of workers of a program",
  usage: ["scale PROGRAM N|MIN..MAX [--node NODE]"],
  flags: [NODE_FLAG, ...CLIENT_FLAGS],
  details: "Each member that runs the program then has that many workers; with a range, more run " +
    "while calls wait. This is not remembered: a node that is restarted has as many as it " +
    "is started with.",
  examples: [
    ["muster scale greet 4", "four at each member"],
    ["muster scale greet 1..8 --node node2", "one to eight there"],
  ],
  arguments: [2, 2],
  run(args, context) {
    const [program = "", text = ""] = args.positionals;
    const workers = workerRange(text);
    if (workers === undefined) {
      const hint = text === "0" ? `; to run none: muster stop ${program}` : "";
      throw new UsageError(`Invalid number "${text}": ${WORKERS_RULE}${hint}`);
    }
    const done = `scaled to ${text}`;
    return operatePrograms(args, context, { request: { op: "scale", program, workers }, done });
  },
};
