import type { JobFilter, Queue } from "../../../messaging/queues/client/mod.ts";
import { BATCH_JOBS } from "../../../messaging/queues/protocol/mod.ts";
import { readJobReport } from "../../../messaging/queues/report/mod.ts";
import { choiceOf, integerOf } from "../../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../../arguments/flags.ts";
import { parseBody } from "../../arguments/json_body.ts";
import { valueTextOf } from "../../arguments/kv_value.ts";
import type { Command } from "../../command.ts";
import { UsageError } from "../../exit_code.ts";
import { sanitize } from "../../terminal/mod.ts";
import { errorSummary, jobText, shortened } from "./job_text.ts";
import { isTyped, periodOf, timeOf } from "./option_flags.ts";
import { commandOf, jobsText, type QueueCommand, tableOf, timeText } from "./queue_access.ts";

const BULK_STATES = ["ready", "delayed", "waiting", "dead"] as const;
const ALL_STATES = [...BULK_STATES, "running", "done", "cancelled"] as const;

type BulkState = typeof BULK_STATES[number];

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
  const state = isTyped(args, "state") ? choiceOf(args, "state", states) : undefined;
  if (!args.isOn("dead")) return state;
  if (state !== undefined) throw new UsageError("Specify --state or --dead, not both");
  return "dead";
}

function bulkCommand(
  command: Omit<QueueCommand, "prepare">,
  { verb, states, byDefault }: {
    verb: string;
    states: readonly BulkState[];
    byDefault: "dead" | "queued";
  },
  apply: (queue: Queue, filter: JobFilter, args: ParsedArguments) => Promise<number>,
): QueueCommand {
  return {
    ...command,
    flags: stateFlags(states, byDefault === "queued" ? ["delayed", "ready"] : [byDefault]),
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
        const filter = ids.length > 0 ? { ids } : { state: chosen ?? byDefault, onProgress };
        const count = await apply(client.queue(name), filter, args);
        return [{ count }, `${verb} ${jobsText(count)}`];
      };
    },
  };
}

/** `--since` is a time, or a duration before now. */
function sinceOf(args: ParsedArguments, now: number): number | undefined {
  if (/^\s*\d{4}-/.test(args.text("since") ?? "")) return timeOf(args, "since");
  const agoMs = periodOf(args, "since");
  return agoMs === undefined ? undefined : Math.max(0, Math.floor(now - agoMs));
}

const bulkRetry = bulkCommand(
  {
    usage: [
      "queue retry QUEUE [ID…]",
      "queue retry QUEUE ID --from STEP",
      "queue retry QUEUE ID --restart",
    ],
    summary: "make dead or delayed jobs ready now, or run a job again",
    details: "A retried job skips the steps that it has finished. --from and --restart also " +
      "take a waiting job, or a finished one that has history. Consumed signals are not restored.",
    examples: [
      ["muster queue retry mail", "all dead jobs, with fresh attempts"],
      ["muster queue retry mail --state delayed", "end all delays and backoffs"],
      ["muster queue retry orders order-17 --from charge", "repeat that step and the later ones"],
    ],
    arguments: [1, Infinity],
  },
  { verb: "retried", states: ["dead", "delayed"], byDefault: "dead" },
  (queue, filter) => queue.retry(filter),
);

const retryCommand = commandOf({
  ...bulkRetry,
  flags: [
    ...bulkRetry.flags ?? [],
    { name: "from", value: "STEP", summary: "run one job again from this step" },
    { name: "restart", summary: "run one job again from its start" },
  ],
  prepare(name, args, context) {
    const from = isTyped(args, "from") ? args.text("from") : undefined;
    const isRestart = isTyped(args, "restart") && args.isOn("restart");
    if (from === undefined && !isRestart) return bulkRetry.prepare(name, args, context);
    if (from !== undefined && isRestart) {
      throw new UsageError("Specify --from or --restart, not both");
    }
    const [, given, ...others] = args.positionals;
    if (given === undefined || others.length > 0 || stateOf(args, ALL_STATES) !== undefined) {
      throw new UsageError("--from and --restart need exactly one job id, and no state");
    }
    return async (client) => {
      const id = await client.queue(name).rerun(given, from === undefined ? {} : { from });
      const start = from === undefined ? "its start" : `step ${sanitize(from)}`;
      return [{ count: 1, id }, `job ${id} runs again from ${start}`];
    };
  },
});

/** The commands that inspect and manage jobs. */
export const JOB_COMMANDS: readonly Command[] = [
  commandOf({
    usage: ["queue peek QUEUE"],
    summary: "list jobs without taking them",
    details:
      "The state done includes cancelled jobs. --since does not apply to ready or waiting jobs.",
    examples: [["muster queue peek mail --dead", "dead jobs with their errors"], [
      "muster queue peek mail --state done --since 1h --reverse",
      "the last hour, newest first",
    ]],
    arguments: [1, 1],
    flags: [
      ...stateFlags(ALL_STATES, ["ready"]),
      { name: "limit", value: "N", summary: "jobs per page (20)" },
      { name: "after", value: "CURSOR", summary: "continue after an earlier page" },
      {
        name: "since",
        value: "TIME",
        summary: "omit jobs before this: 2h (ago) or 2026-01-31T09:00Z",
      },
      { name: "reverse", summary: "begin at the end of the list" },
    ],
    prepare(name, args, context) {
      const state = stateOf(args, ALL_STATES) ?? "ready";
      const limit = integerOf(args, "limit", 1, BATCH_JOBS);
      const after = args.text("after");
      const since = sinceOf(args, context.ports().clock.wallTime());
      return async (client) => {
        const page = await client.queue(name).peek({
          state,
          ...limit && { limit },
          ...after && { after },
          ...since !== undefined && { since },
          ...args.isOn("reverse") && { reverse: true },
        });
        const hasIds = page.jobs.some(({ dedupId }) => dedupId !== undefined);
        const rows = page.jobs.map((job) => [
          job.id,
          job.state,
          timeText(job.at),
          shortened(JSON.stringify(state === "done" ? job.result : job.body)),
          shortened(errorSummary(job.error) ?? job.reason),
          ...hasIds ? [shortened(job.dedupId)] : [],
        ]);
        const table = tableOf(
          context,
          `JOB STATE TIME ${state === "done" ? "RESULT" : "BODY"} ERROR${hasIds ? " ID" : ""}`,
          rows,
        );
        const more = page.next === null ? "" : `\nfor more, add --after ${page.next}`;
        const none = `no ${state} jobs${more && " on this page"}`;
        return [page, (rows.length === 0 ? none : table) + more];
      };
    },
  }),
  commandOf({
    usage: ["queue job QUEUE ID"],
    summary: "show a job, its timeline, and why it is not running",
    details: "ID is what queue put printed, or the --id that it was given. The timeline has the " +
      "job's attempts, steps, waits, children and log; --json has their full values and errors.",
    examples: [["muster queue job orders order-17", "what happened to order 17?"]],
    arguments: [2, 2],
    prepare: (name, args, context) => async (client) => {
      const job = await readJobReport(client.queue(name), args.positionals[1] as string);
      return [job, jobText(job, context)];
    },
  }),
  commandOf({
    usage: ["queue signal QUEUE ID NAME [JSON]"],
    summary: "send a signal to a job",
    details: "The signal stays in the job's mailbox until the job waits for NAME. Its value is " +
      "null by default; - is read from stdin.",
    examples: [[`muster queue signal orders order-17 approval '{"by":"ada"}'`, "approve an order"]],
    arguments: [3, 4],
    flags: [{ name: "id", value: "ID", summary: "deduplication id: a repeated signal is ignored" }],
    async prepare(name, args, context) {
      const [, id, signal, text = "null"] = args.positionals as [string, string, string, string?];
      const value = parseBody(await valueTextOf(text, context));
      return async (client) => {
        const sent = await client.queue(name).signal(id, signal, value, { id: args.text("id") });
        const outcome = sent.duplicate ? "already had signal" : "received signal";
        return [sent, `job ${sent.id} ${outcome} ${sanitize(signal)}`];
      };
    },
  }),
  commandOf({
    usage: ["queue cancel QUEUE ID"],
    summary: "cancel a job",
    details:
      "A job with a step or wait runs once more to compensate. Its children are cancelled too.",
    examples: [[
      "muster queue cancel mail 4fj2k9xa-17",
      "if it runs, signal it and never retry it",
    ]],
    arguments: [2, 2],
    flags: [{ name: "kill", summary: "end a workflow without letting it compensate" }],
    prepare: (name, args) => async (client) => {
      const id = args.positionals[1] as string;
      const state = await client.queue(name).cancel(id, { kill: args.isOn("kill") });
      const fate = state === "running"
        ? "running, and was asked to stop"
        : state === "done"
        ? "already done"
        : state === "dead"
        ? "dead, and has not finished compensating; retry it, or give up with --kill"
        : state === "cancelled"
        ? state
        : `${state}, and will be cancelled after it has compensated`;
      return [{ id, state }, `job ${sanitize(id)} is ${fate}`];
    },
  }),
  retryCommand,
  commandOf(bulkCommand(
    {
      usage: ["queue move QUEUE TARGET [ID…]"],
      summary: "move jobs to another queue",
      details:
        "Jobs keep their ids, and dead ones become ready. An interrupted move loses nothing.",
      examples: [["muster queue move mail review --dead", "hand dead jobs to another consumer"]],
      arguments: [2, Infinity],
    },
    { verb: "moved", states: BULK_STATES, byDefault: "queued" },
    (queue, filter, args) => queue.move(args.positionals[1] as string, filter),
  )),
  commandOf(bulkCommand(
    {
      usage: ["queue purge QUEUE [ID…]"],
      summary: "delete jobs that are neither running nor finished",
      examples: [["muster queue purge mail --dead", "only the dead ones"]],
      arguments: [1, Infinity],
    },
    { verb: "purged", states: BULK_STATES, byDefault: "queued" },
    (queue, filter) => queue.purge(filter),
  )),
];
