import { ClusterError, isInDoubt, messageOf, sleep, utf8Bytes } from "../../../base/core/mod.ts";
import type { Queue } from "../../../messaging/queues/client/mod.ts";
import {
  BATCH_JOBS,
  JOB_BATCH_BYTES,
  type JobOptions,
  type NewJob,
  parseQueueRequest,
} from "../../../messaging/queues/protocol/mod.ts";
import { ARRAY_ADVICE, type InputLine, jsonLines } from "../../arguments/input_lines.ts";
import { parseFile } from "../../arguments/json_body.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { shutdownSignal } from "../../programs/shutdown_signal.ts";
import { sanitize } from "../../terminal/mod.ts";
import { jobsText, type Report } from "./queue_access.ts";

/** How long a batch waits for more lines from a slow pipe. */
const LINGER_MS = 200;

interface Batch {
  readonly jobs: NewJob[];
  lastLine: number;
  bytes: number;
}

/** Enqueues a job for each line, in order. Any error says exactly how far it got. */
export async function putLines(
  queue: Queue,
  path: string,
  options: JobOptions,
  context: CommandContext,
): Promise<Report> {
  await queue.show();
  const name = path === "-" ? "the standard input" : sanitize(path);
  const input = await context.openInput(path);
  using progress = context.progress("enqueue");
  using shutdown = shutdownSignal(context, undefined);
  const done = { enqueued: 0, duplicates: 0, lastLine: 0 };
  let sentLine = 0;
  try {
    const jobOf = (line: InputLine): NewJob => parseLine(line, name, queue.name, options);
    const lines = jsonLines(input.bytes, name, (message) => context.output.err(message));
    for await (const batch of batches(lines, jobOf, context, shutdown.signal)) {
      sentLine = batch.lastLine;
      for (const { duplicate } of await queue.putMany(batch.jobs)) {
        done[duplicate ? "duplicates" : "enqueued"]++;
      }
      done.lastLine = sentLine;
      progress.tell(done.enqueued, 0, jobsText(done.enqueued));
    }
  } catch (error) {
    const { enqueued, lastLine } = done;
    const range = lastLine === 0 ? "" : ` from lines 1 to ${lastLine}`;
    const rest = isInDoubt(error)
      ? `; lines ${lastLine + 1} to ${sentLine} may have been enqueued too, all or none`
      : "";
    const position = `Enqueued ${jobsText(enqueued)}${range}${rest}`;
    if (!(error instanceof ClusterError)) throw new UsageError(`${messageOf(error)}\n${position}`);
    const message = `${error.message}. ${position}`;
    throw ClusterError.from({ ...error.toJSON(), message, details: { ...error.details, ...done } });
  }
  const skipped = done.duplicates === 0 ? "" : `, skipped ${done.duplicates} already enqueued`;
  return [done, `enqueued ${jobsText(done.enqueued)}${skipped}`];
}

function parseLine(
  { number, text }: InputLine,
  name: string,
  queue: string,
  options: JobOptions,
): NewJob {
  const place = `Line ${number} of ${name}`;
  const job = {
    ...options,
    id: options.id && `${options.id}:${number}`,
    body: parseFile(place, text),
  };
  try {
    parseQueueRequest({ op: "put", queue, jobs: [job] });
  } catch (error) {
    const isArray = number === 1 && Array.isArray(job.body);
    const advice = isArray ? `. It is a JSON array; ${ARRAY_ADVICE}` : "";
    throw new UsageError(`${place}: ${messageOf(error)}${advice}`);
  }
  return job;
}

/** Groups lines into batches. Before an error it yields the lines that precede it. */
async function* batches(
  lines: AsyncIterator<InputLine>,
  jobOf: (line: InputLine) => NewJob,
  context: CommandContext,
  interrupted: AbortSignal,
): AsyncGenerator<Batch> {
  const { clock } = context.ports();
  let reading: Promise<IteratorResult<InputLine>> | undefined;
  for (let isOver = false; !isOver;) {
    if (interrupted.aborted) throw new ClusterError("CANCELLED", "Interrupted");
    const batch: Batch = { jobs: [], lastLine: 0, bytes: 0 };
    const full = new AbortController();
    const lingering = sleep(clock, LINGER_MS, full.signal, interrupted);
    try {
      // The log holds a job's id and key twice, so a batch stays well below the limit.
      while (batch.jobs.length < BATCH_JOBS && batch.bytes < JOB_BATCH_BYTES / 4) {
        const next = await Promise.race([reading ??= lines.next(), lingering]);
        isOver = next?.done === true;
        if (next === undefined || next.done) break;
        reading = undefined;
        const job = jobOf(next.value);
        batch.jobs.push(job);
        batch.lastLine = next.value.number;
        batch.bytes += utf8Bytes(JSON.stringify(job));
      }
    } finally {
      full.abort();
      if (batch.jobs.length > 0) yield batch;
    }
  }
}
