/**
 * `muster queue` and `muster schedule`, on the same API that programs use.
 *
 * @module
 */
import type { Command } from "../../command.ts";
import { EXIT } from "../../exit_code.ts";
import { JOB_COMMANDS } from "./job_commands.ts";
import { POSTGRES_COMMANDS } from "./postgres_commands.ts";
import { putCommand } from "./put_command.ts";
import { QUEUE_COMMANDS } from "./queue_commands.ts";
import { SCHEDULE_COMMANDS } from "./schedule_commands.ts";
import { workCommand } from "./work_command.ts";

function group(
  commands: readonly Command[],
): Pick<Command, "flags" | "arguments" | "subcommands" | "run"> {
  const entries = commands.map((
    command,
  ) => [command.name.split(" ")[1], () => Promise.resolve(command)]);
  return {
    flags: [],
    arguments: [0, 0],
    subcommands: Object.fromEntries(entries),
    run: () => Promise.resolve(EXIT.usage),
  };
}

/** `muster queue …`: durable job queues. */
export const queueCommand: Command = {
  name: "queue",
  summary: "create job queues, and enqueue, run and inspect jobs",
  usage: [
    "queue create|list|show|alter|pause|resume|delete [ARGUMENTS] [FLAGS]",
    "queue put|work|peek|job|signal|cancel|retry|move|purge [ARGUMENTS] [FLAGS]",
    "queue schema|migrate [FLAGS]",
  ],
  details: "Jobs are replicated, and run at least once. A job that fails is retried with " +
    "backoff, and is dead after its last attempt. See muster queue COMMAND --help for details.",
  examples: [
    ["muster queue create mail", "five attempts per job"],
    [`muster queue put mail '{"to":"ada"}'`, "enqueue a job"],
    ["muster queue work mail -- ./send.sh", "run a program for each job"],
  ],
  ...group([...QUEUE_COMMANDS, putCommand, workCommand, ...JOB_COMMANDS, ...POSTGRES_COMMANDS]),
};

/** `muster schedule …`: jobs at set times. */
export const scheduleCommand: Command = {
  name: "schedule",
  summary: "enqueue jobs by a cron expression or at an interval",
  usage: ["schedule set|list|show|run|pause|resume|remove [ARGUMENTS] [FLAGS]"],
  details: "Each occurrence is enqueued exactly once, whichever member is the master.",
  examples: [["muster schedule set tick --every 30s --queue ticks", "twice a minute"]],
  ...group(SCHEDULE_COMMANDS),
};
export { fieldsOf, tableOf } from "./queue_access.ts";
export { withQueues } from "./queue_access.ts";
