import {
  cronName,
  type ScheduleInfo,
  type ScheduleOptions,
} from "../../../messaging/queues/protocol/mod.ts";
import { choiceOf, integerOf } from "../../arguments/flag_values.ts";
import { parseBody } from "../../arguments/json_body.ts";
import { valueTextOf } from "../../arguments/kv_value.ts";
import type { Command } from "../../command.ts";
import { UsageError } from "../../exit_code.ts";
import { sanitize } from "../../terminal/mod.ts";
import { periodOf, periodText } from "./option_flags.ts";
import {
  commandOf,
  fieldsOf,
  problemsText,
  type Report,
  tableOf,
  timeText,
  unlessGone,
} from "./queue_access.ts";

/** `APP/PROGRAM` stands for the schedule of a program with `cron`. No other name has a slash. */
function nameOf(typed: string): string {
  return typed.replace(/^([^/]+)\/(.+)$/, (_all, app, program) => cronName(app, program));
}

function whenText({ cron, timeZone = "UTC", everyMs }: ScheduleInfo): string {
  return everyMs === undefined ? `${cron} (${timeZone})` : `every ${periodText(everyMs)}`;
}

function nextText({ paused, problem, next }: ScheduleInfo): string {
  if (problem !== undefined) return paused ? "paused, blocked" : "blocked";
  return paused ? "paused" : timeText(next);
}

function reportOf(info: ScheduleInfo): Report {
  const { name, paused, problem } = info;
  const text = `schedule ${name} ${paused || problem ? "is" : "runs next at"} ${nextText(info)}`;
  return [info, problem === undefined ? text : `${text}. ${sanitize(problem)}`];
}

/** The subcommands of `muster schedule`. */
export const SCHEDULE_COMMANDS: readonly Command[] = [
  commandOf({
    usage: ["schedule set NAME --queue QUEUE [FLAGS] [JSON]"],
    summary: "create or replace a schedule",
    details:
      "JSON is the jobs' body, by default null. Setting the same timing again keeps the next run.",
    examples: [
      ["muster schedule set nightly --cron '0 3 * * *' --queue reports", "at 03:00 UTC"],
      ["muster schedule set tick --every 30s --queue ticks", "twice a minute"],
    ],
    arguments: [1, 2],
    flags: [
      { name: "queue", value: "QUEUE", summary: "the queue that receives the jobs" },
      { name: "cron", value: "EXPRESSION", summary: "five fields, or six with seconds first" },
      { name: "tz", value: "ZONE", summary: "the time zone of --cron, like Europe/Riga (UTC)" },
      { name: "every", value: "DURATION", summary: "an interval instead of --cron" },
      { name: "missed", value: "once|skip|all", summary: "runs to make up after downtime (once)" },
      {
        name: "overlap",
        value: "skip|allow",
        summary: "when the previous job has not finished (skip)",
      },
      { name: "priority", value: "N", summary: "the jobs' priority, 0 to 9 (0)" },
    ],
    async prepare(name, args, context) {
      const [queue, cron, timeZone] = ["queue", "cron", "tz"].map((flag) => args.text(flag));
      const everyMs = periodOf(args, "every", 100);
      if (queue === undefined) {
        throw new UsageError("schedule set needs --queue QUEUE", { missing: "queue" });
      }
      if ((cron === undefined) === (everyMs === undefined)) {
        throw new UsageError("Specify either --cron or --every");
      }
      if (cron === undefined && timeZone !== undefined) {
        throw new UsageError("--tz applies only to --cron");
      }
      const options = {
        queue,
        cron,
        timeZone,
        everyMs,
        body: parseBody(await valueTextOf(args.positionals[1] ?? "null", context)),
        missed: choiceOf(args, "missed", ["once", "skip", "all"]),
        overlap: choiceOf(args, "overlap", ["skip", "allow"]),
        priority: integerOf(args, "priority", 0, 9),
      } as ScheduleOptions;
      return async (client) => reportOf(await client.schedule(name).set(options));
    },
  }),
  commandOf({
    usage: ["schedule list"],
    summary: "list schedules with their next runs",
    examples: [["muster schedule list", "times are in UTC"]],
    arguments: [0, 0],
    prepare: (_name, _args, context) => async (client) => {
      const schedules = await client.schedules();
      const rows = schedules.map((
        info,
      ) => [info.name, info.queue, whenText(info), nextText(info), info.runs, info.misses]);
      return [
        { schedules },
        rows.length === 0
          ? "no schedules"
          : tableOf(context, "SCHEDULE QUEUE WHEN NEXT RUNS MISSES", rows) +
            problemsText(schedules),
      ];
    },
  }),
  commandOf({
    usage: ["schedule show SCHEDULE"],
    summary: "show a schedule and its last run",
    examples: [["muster schedule show nightly", "also says why a run was missed"]],
    arguments: [1, 1],
    prepare: (name) => async (client) => {
      const info = await client.schedule(nameOf(name)).show();
      const { queue, missed, overlap, priority, runs, misses, lastRun, lastMiss } = info;
      const text = fieldsOf({
        schedule: name,
        queue,
        when: whenText(info),
        next: nextText(info),
        problem: info.problem,
        body: JSON.stringify(info.body ?? null),
        missed,
        overlap,
        priority,
        runs,
        misses,
        "last run": lastRun && `${timeText(lastRun.at)}, job ${lastRun.id}`,
        "last miss": lastMiss && `${timeText(lastMiss.at)}: ${lastMiss.reason}`,
      });
      return [info, text];
    },
  }),
  commandOf({
    usage: ["schedule run SCHEDULE"],
    summary: "enqueue a schedule's job now",
    examples: [["muster schedule run nightly", "prints the job's id"], [
      "muster schedule run shop/report",
      'starts a deployed program that has "cron"',
    ]],
    arguments: [1, 1],
    prepare: (name) => async (client) => {
      const job = await client.schedule(nameOf(name)).run();
      return [job, job.id];
    },
  }),
  ...(["pause", "resume"] as const).map((verb) =>
    commandOf({
      usage: [`schedule ${verb} SCHEDULE`],
      summary: `${verb} a schedule`,
      examples: [[`muster schedule ${verb} nightly`, "runs during a pause are not made up"]],
      arguments: [1, 1],
      prepare: (name) => async (client) => reportOf(await client.schedule(nameOf(name))[verb]()),
    })
  ),
  commandOf({
    usage: ["schedule remove SCHEDULE"],
    summary: "delete a schedule",
    examples: [["muster schedule remove nightly", "jobs that it enqueued stay"]],
    arguments: [1, 1],
    prepare: (name) => async (client) => {
      await client.schedule(name).remove().catch(unlessGone);
      return [{ removed: name }, `removed schedule ${name}`];
    },
  }),
];
