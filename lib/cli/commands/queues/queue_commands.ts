import { ClusterError, formatAge } from "../../../base/core/mod.ts";
import type { QueueInfo } from "../../../messaging/queues/protocol/mod.ts";
import type { Command } from "../../command.ts";
import { UsageError } from "../../exit_code.ts";
import { formatBytes, sanitize } from "../../terminal/mod.ts";
import { OPTION_FLAGS, optionsOf, optionTexts } from "./option_flags.ts";
import {
  commandOf,
  fieldsOf,
  jobsText,
  problemsText,
  tableOf,
  unlessGone,
} from "./queue_access.ts";

const NOT_DURABLE =
  "not durable: jobs are only in memory; start the nodes with --data to keep them";

function statusOf({ paused, problem }: QueueInfo): string {
  if (problem === undefined) return paused ? "paused" : "active";
  return paused ? "paused, blocked" : "blocked";
}

function blockedText({ problem }: QueueInfo): string {
  return problem === undefined ? "" : `, which is blocked. ${sanitize(problem)}`;
}

function countsText(counts: Record<string, number>): string {
  return Object.entries(counts).map(([what, count]) => `${count} ${what}`).join(", ");
}

/** The commands about queues as a whole. */
export const QUEUE_COMMANDS: readonly Command[] = [
  commandOf({
    usage: ["queue create NAME [FLAGS]"],
    summary: "create a queue",
    details: "It succeeds if the queue already exists with the given options. With --to, every " +
      "member that offers the service runs jobs on its free workers, with the rights of the " +
      "token that last gave --to.",
    examples: [["muster queue create mail --to send --rate 10/s", "feed the service send"]],
    arguments: [1, 1],
    flags: OPTION_FLAGS,
    prepare(name, args, { output }) {
      const options = optionsOf(args);
      return async (client) => {
        const info = await client.queue(name).create(options);
        if (info.problem !== undefined) {
          throw new ClusterError("FORBIDDEN", `Queue "${name}" is blocked. ${info.problem}`);
        }
        if (!info.durable && !args.isOn("json")) output.err(`muster: ${NOT_DURABLE}`);
        return [info, `queue ${name} is ${statusOf(info)}`];
      };
    },
  }),
  commandOf({
    usage: ["queue list"],
    summary: "list queues with their job counts",
    examples: [["muster queue list", "find backlogs and dead jobs"]],
    arguments: [0, 0],
    prepare: (_name, _args, context) => async (client) => {
      const queues = await client.queues();
      const rows = queues.map((info) => {
        const { name, counts: { ready, delayed, waiting = 0, running, dead, done }, consumers } =
          info;
        const oldest = ready === 0 ? "-" : formatAge(info.oldestAgeMs);
        return [
          name,
          statusOf(info),
          ready,
          delayed,
          running,
          dead,
          done,
          oldest,
          consumers,
          waiting,
        ];
      });
      const header = "QUEUE STATUS READY DELAYED RUNNING DEAD DONE OLDEST CONSUMERS WAITING";
      const text = rows.length === 0 ? "no queues" : tableOf(context, header, rows);
      return [{ queues }, text + problemsText(queues)];
    },
  }),
  commandOf({
    usage: ["queue show QUEUE"],
    summary: "show a queue's counts and options",
    examples: [["muster queue show mail --json", "for a script"]],
    arguments: [1, 1],
    prepare: (name) => async (client) => {
      const info = await client.queue(name).show();
      const text = fieldsOf({
        queue: name,
        status: statusOf(info),
        problem: info.problem,
        jobs: countsText(info.counts),
        totals: countsText(info.totals),
        oldest: info.counts.ready === 0 ? undefined : formatAge(info.oldestAgeMs),
        consumers: info.consumers,
        storage: `${formatBytes(info.bytes)}, ${info.durable ? "durable" : NOT_DURABLE}`,
        "history size": info.historyBytes && formatBytes(info.historyBytes),
        ...optionTexts(info.options),
      });
      return [info, text];
    },
  }),
  commandOf({
    usage: ["queue alter QUEUE [FLAGS]"],
    summary: "change a queue's options",
    details:
      "Other options keep their values. The value none resets --to, --history, or a limit on concurrency or rate.",
    examples: [["muster queue alter mail --rate none", "remove the rate limit"]],
    arguments: [1, 1],
    flags: OPTION_FLAGS,
    prepare(name, args) {
      const options = optionsOf(args);
      if (Object.keys(options).length === 0) {
        throw new UsageError("Specify an option to change, like --attempts 10");
      }
      return async (client) => {
        const info = await client.queue(name).alter(options);
        return [info, `altered queue ${name}${blockedText(info)}`];
      };
    },
  }),
  ...(["pause", "resume"] as const).map((verb) =>
    commandOf({
      usage: [`queue ${verb} QUEUE`],
      summary: `${verb} the delivery of jobs`,
      examples: [[`muster queue ${verb} mail`, "puts and running jobs are not affected"]],
      arguments: [1, 1],
      prepare: (name) => async (client) => {
        const info = await client.queue(name)[verb]();
        return [info, `${verb}d queue ${name}${blockedText(info)}`];
      },
    })
  ),
  commandOf({
    usage: ["queue delete QUEUE"],
    summary: "delete a queue",
    examples: [["muster queue delete mail --force", "with all its jobs"]],
    arguments: [1, 1],
    flags: [{ name: "force", summary: "delete it even if it has jobs or a schedule" }],
    prepare: (name, args) => async (client) => {
      const count = await client.queue(name).delete({ force: args.isOn("force") }).catch(
        unlessGone,
      );
      if (count === null) return [{ count }, `queue ${name} is gone`];
      return [{ count }, `deleted queue ${name} with ${jobsText(count)}`];
    },
  }),
];
