import type { JobFilter, Queue } from "../../../queues/client/mod.ts";
import { BATCH_JOBS, type JobInfo } from "../../../queues/protocol/mod.ts";
import { choiceOf, integerOf } from "../../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import { UsageError } from "../../exit_code.ts";
import {
  commandOf,
  fieldsOf,
  jobsText,
  type QueueCommand,
  tableOf,
  timeText,
} from "./queue_access.ts";

/** Characters of a body or an error in a table. */
const CELL_CHARACTERS = 60;
const WAITING_OR_DEAD = ["ready", "delayed", "dead"] as const;
const ALL_STATES = [...WAITING_OR_DEAD, "running", "done"] as const;

type BulkState = typeof WAITING_OR_DEAD[number];

function stateFlags(states: readonly string[], defaults: readonly string[]): Flag[] {
  return [
    { name: "state", value: "STATE", summary: `${states.join(", ")} (${defaults.join(" and ")})` },
    { name: "dead", summary: "short for --state dead" },
  ];
}

function stateOf<State extends string>(
  args: ParsedArguments,
  states: readonly State[],
): State | "dead" | undefined {
  // MUSTER_STATE names a node's state backend.
  const state = args.sourceOf("state") === "--state" ? choiceOf(args, "state", states) : undefined;
  if (!args.isOn("dead")) return state;
  if (state !== undefined) throw new UsageError("Specify --state or --dead, not both");
  return "dead";
}

function bulkCommand(
  command: Omit<QueueCommand, "prepare">,
  { verb, states, defaults }: {
    verb: string;
    states: readonly BulkState[];
    defaults: readonly BulkState[];
  },
  apply: (queue: Queue, filter: JobFilter, args: ParsedArguments) => Promise<number>,
): Command {
  return commandOf({
    ...command,
    flags: stateFlags(states, defaults),
    prepare(name, args, context) {
      const ids = args.positionals.slice(command.arguments[0]);
      const chosen = stateOf(args, states);
      if (ids.length > 0 && chosen !== undefined) {
        throw new UsageError("Specify job ids or a state, not both");
      }
      return async (client) => {
        using progress = context.progress(verb);
        const onProgress = (count: number, total: number): void =>
          progress.tell(count, total, jobsText(count));
        const byState = (chosen === undefined ? defaults : [chosen]).map((state) => ({
          state,
          onProgress,
        }));
        let count = 0;
        for (const filter of ids.length > 0 ? [{ ids }] : byState) {
          count += await apply(client.queue(name), filter, args);
        }
        return [{ count }, `${verb} ${jobsText(count)}`];
      };
    },
  });
}

function shortened(text = "-"): string {
  return text.length > CELL_CHARACTERS ? `${text.slice(0, CELL_CHARACTERS)}…` : text;
}

function jobText(job: JobInfo): string {
  const isWaiting = job.state === "ready" || job.state === "delayed";
  return fieldsOf({
    job: job.id,
    state: job.reason === undefined ? job.state : `${job.state} (${job.reason})`,
    created: timeText(job.createdAt),
    [isWaiting ? "due" : "since"]: timeText(job.at),
    attempts: `${job.failures} failed, ${job.crashes} crashed, ${job.losses} lost`,
    priority: job.priority,
    key: job.key,
    id: job.dedupId,
    schedule: job.schedule?.name,
    principal: job.principal,
    body: JSON.stringify(job.body),
    progress: JSON.stringify(job.progress),
    checkpoint: JSON.stringify(job.checkpoint),
    result: JSON.stringify(job.result),
    error: job.error,
  });
}

/** The commands that inspect and manage jobs. */
export const JOB_COMMANDS: readonly Command[] = [
  commandOf({
    usage: ["queue peek QUEUE"],
    summary: "list jobs without taking them",
    examples: [["muster queue peek mail --dead", "dead jobs with their errors"]],
    arguments: [1, 1],
    flags: [
      ...stateFlags(ALL_STATES, ["ready"]),
      { name: "limit", value: "N", summary: "jobs per page (20)" },
      { name: "after", value: "CURSOR", summary: "continue after an earlier page" },
    ],
    prepare(name, args, context) {
      const state = stateOf(args, ALL_STATES) ?? "ready";
      const limit = integerOf(args, "limit", 1, BATCH_JOBS);
      const after = args.text("after");
      return async (client) => {
        const page = await client.queue(name).peek({
          state,
          ...limit && { limit },
          ...after && { after },
        });
        const rows = page.jobs.map((job) => [
          job.id,
          job.state,
          timeText(job.at),
          shortened(JSON.stringify(state === "done" ? job.result : job.body)),
          shortened(job.error?.split("\n")[0] ?? job.reason),
        ]);
        const table = tableOf(
          context,
          `JOB STATE TIME ${state === "done" ? "RESULT" : "BODY"} ERROR`,
          rows,
        );
        const more = page.next === null ? "" : `\nfor more, add --after ${page.next}`;
        return [page, rows.length === 0 ? `no ${state} jobs` : table + more];
      };
    },
  }),
  commandOf({
    usage: ["queue job QUEUE ID"],
    summary: "show a job's state, body, progress, error and result",
    examples: [["muster queue job mail 4fj2k9xa-17", "the id is what queue put printed"]],
    arguments: [2, 2],
    prepare: (name, args) => async (client) => {
      const job = await client.queue(name).job(args.positionals[1] as string);
      return [job, jobText(job)];
    },
  }),
  commandOf({
    usage: ["queue cancel QUEUE ID"],
    summary: "cancel a job",
    examples: [[
      "muster queue cancel mail 4fj2k9xa-17",
      "if it runs, signal it and never retry it",
    ]],
    arguments: [2, 2],
    prepare: (name, args) => async (client) => {
      const id = args.positionals[1] as string;
      const state = await client.queue(name).cancel(id);
      const fate = state === "running"
        ? "running, and was asked to stop"
        : state === "done"
        ? "already done"
        : state;
      return [{ id, state }, `job ${id} is ${fate}`];
    },
  }),
  bulkCommand(
    {
      usage: ["queue retry QUEUE [ID…]"],
      summary: "make dead or delayed jobs ready now",
      examples: [
        ["muster queue retry mail", "all dead jobs, with fresh attempts"],
        ["muster queue retry mail --state delayed", "end all delays and backoffs"],
      ],
      arguments: [1, Infinity],
    },
    { verb: "retried", states: ["dead", "delayed"], defaults: ["dead"] },
    (queue, filter) => queue.retry(filter),
  ),
  bulkCommand(
    {
      usage: ["queue move QUEUE TARGET [ID…]"],
      summary: "move jobs to another queue",
      details:
        "Jobs keep their ids, and dead ones become ready. An interrupted move loses nothing.",
      examples: [["muster queue move mail review --dead", "hand dead jobs to another consumer"]],
      arguments: [2, Infinity],
    },
    { verb: "moved", states: WAITING_OR_DEAD, defaults: ["delayed", "ready"] },
    (queue, filter, args) => queue.move(args.positionals[1] as string, filter),
  ),
  bulkCommand(
    {
      usage: ["queue purge QUEUE [ID…]"],
      summary: "delete waiting or dead jobs",
      examples: [["muster queue purge mail --dead", "only the dead ones"]],
      arguments: [1, Infinity],
    },
    { verb: "purged", states: WAITING_OR_DEAD, defaults: ["delayed", "ready"] },
    (queue, filter) => queue.purge(filter),
  ),
];
