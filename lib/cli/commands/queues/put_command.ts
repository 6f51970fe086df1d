import type { JobOptions } from "../../../messaging/queues/protocol/mod.ts";
import { integerOf, timeoutOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { parseBody } from "../../arguments/json_body.ts";
import { valueTextOf } from "../../arguments/kv_value.ts";
import type { Command } from "../../command.ts";
import { UsageError } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { isTyped, periodOf, timeOf } from "./option_flags.ts";
import { putLines } from "./put_lines.ts";
import { commandOf } from "./queue_access.ts";

/** `muster queue put`: enqueues one job, or one for each line of the input. */
export const putCommand: Command = commandOf({
  usage: ["queue put QUEUE JSON [FLAGS]", "queue put QUEUE --lines [FILE]"],
  summary: "enqueue jobs",
  details: "Prints the job's id. The body - is read from stdin.\n" +
    "--lines reads one JSON body per line from FILE or stdin. It stops at the first bad line and " +
    "reports what was enqueued. With --id, line 7 gets the id ID:7, so the file can be sent again " +
    "within the queue's --dedup-window.",
  examples: [
    [`muster queue put mail '{"to":"ada"}' --id order-17`, "a repeat is ignored"],
    [`muster queue put mail '{"to":"ada"}' --wait`, "print the result"],
    ["muster queue put mail --lines < jobs.jsonl", "in batches"],
  ],
  arguments: [1, 2],
  flags: [
    { name: "id", value: "ID", summary: "deduplication id: a repeat returns the first job" },
    { name: "reuse-id", summary: "--id is free again if its job was cancelled or purged" },
    { name: "group", value: "NAME", summary: "a tenant: groups with ready jobs take turns" },
    { name: "key", value: "NAME", summary: "jobs with the same key run one at a time, in order" },
    { name: "priority", value: "N", summary: "0 to 9; higher runs first (0)" },
    { name: "delay", value: "DURATION", summary: "run no earlier than this from now" },
    {
      name: "at",
      value: "TIME",
      summary: "run no earlier than this, up to 366 days ahead, like 2026-01-31T09:00Z",
    },
    {
      name: "ttl",
      value: "DURATION",
      summary: "make it dead if it still waits this long after it is due",
    },
    { name: "wait", summary: "wait for the result, up to --timeout if given; exit 1 if it dies" },
    { name: "lines", summary: "enqueue a job for each line of the input" },
  ],
  async prepare(name, args, context) {
    const argument = args.positionals[1];
    const options = jobOptionsOf(args);
    const traceparent = context.environment("TRACEPARENT");
    if (args.isOn("lines")) {
      if (args.isOn("wait")) throw new UsageError("--wait and --lines cannot be combined");
      return (client) => putLines(client.queue(name), argument ?? "-", options, context);
    }
    if (argument === undefined) {
      throw new UsageError(`Specify a JSON body, like '{"to":"ada"}' or null, or --lines`);
    }
    const body = parseBody(await valueTextOf(argument, context));
    return async (client) => {
      const queue = client.queue(name);
      const job = await queue.put(body, { ...options, traceparent });
      if (job.duplicate && !args.isOn("json")) {
        context.output.err("muster: duplicate --id: no new job was enqueued");
      }
      if (!args.isOn("wait")) return [job, job.id];
      const result = await queue.result(job.id, { timeoutMs: timeoutOf(args) });
      return [{ ...job, result }, jsonLine(result)];
    };
  },
});

function jobOptionsOf(args: ParsedArguments): JobOptions {
  const [delayMs, at] = [periodOf(args, "delay"), timeOf(args, "at")];
  if (delayMs !== undefined && at !== undefined) {
    throw new UsageError("Specify --delay or --at, not both");
  }
  if (args.isOn("reuse-id") && args.text("id") === undefined) {
    throw new UsageError("--reuse-id needs --id");
  }
  const priority = integerOf(args, "priority", 0, 9);
  return {
    id: args.text("id"),
    key: args.text("key"),
    group: isTyped(args, "group") ? args.text("group") : undefined,
    reuseId: args.isOn("reuse-id") || undefined,
    priority,
    delayMs,
    at,
    ttlMs: periodOf(args, "ttl", 1),
  };
}
