import {
  type ClusterError,
  DRAIN_MS,
  type Json,
  legibleLine,
  lossIn,
  nestingFault,
  onAbort,
  type Processes,
  PROGRAM_GRACE_MS,
  type ProgramEnd,
  type ProgramStart,
  splitAssignments,
  type Timer,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import type { HeldJob } from "../../../messaging/queues/client/mod.ts";
import { BATCH_JOBS, BODY_DEPTH, RESULT_BYTES } from "../../../messaging/queues/protocol/mod.ts";
import { integerOf } from "../../arguments/flag_values.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { shutdownSignal } from "../../programs/shutdown_signal.ts";
import { jsonLine, sanitize } from "../../terminal/mod.ts";
import { periodOf } from "./option_flags.ts";
import { commandOf } from "./queue_access.ts";

/** The exit code that makes a job dead at once: EX_DATAERR of sysexits.h. */
const EXIT_DEAD = 65;
/** Characters kept from the end of stderr. */
const TAIL_CHARACTERS = 3_000;
/** Characters of stdout that are read: indented JSON is longer than the result that it makes. */
const STDOUT_CHARACTERS = 8 * RESULT_BYTES;

interface Run extends ProgramEnd {
  /** `undefined` if it was too long to keep. */
  readonly stdout: string | undefined;
  readonly stderr: string;
}

/** `muster queue work`: runs a program for each job. */
export const workCommand: Command = commandOf({
  usage: ["queue work QUEUE [FLAGS] -- CMD [ARGUMENTS]"],
  summary: "run a program for each job",
  details:
    "CMD gets the body as one line of JSON on stdin, and MUSTER_JOB_ID, MUSTER_JOB_QUEUE and " +
    "MUSTER_JOB_ATTEMPT. Exit code 0 means done, 65 dead, and any other a failure; death by a " +
    "signal is a crash. Its stdout is the result, as JSON if it parses; past 64 KiB the job is " +
    "dead. The end of its stderr is the job's error.\n" +
    "On cancellation or a run timeout CMD gets SIGTERM, then SIGKILL after 5 s. If the lease is " +
    "lost, or the drain timeout ends, it is killed at once and its job runs again.",
  examples: [["muster queue work mail --concurrency 4 -- ./send.sh", "four at a time"]],
  arguments: [2, Infinity],
  flags: [
    { name: "concurrency", value: "N", summary: "jobs to run at once (1)" },
    {
      name: "drain-timeout",
      value: "DURATION",
      summary: "time for running jobs after SIGTERM or Ctrl-C (10s)",
    },
  ],
  async prepare(queue, args, context) {
    const { output } = context;
    const start = splitAssignments(args.positionals.slice(1));
    const concurrency = integerOf(args, "concurrency", 1, BATCH_JOBS) ?? 1;
    const timeoutMs = periodOf(args, "drain-timeout", 0, 86_400_000) ?? DRAIN_MS;
    const processes = await new Promise<Processes>((loaded) =>
      context.ports().loadProcesses?.(loaded)
    );
    const warning = processes.check(start.command[0] as string, undefined, start.env);
    if (warning !== undefined) output.err(`muster: ${warning}`);
    const runs = new Set<Promise<Run>>();
    const handler = async (job: HeldJob): Promise<void> => {
      const run = runProgram(job, start, processes, context);
      runs.add(run);
      const outcome = await settle(job, await run.finally(() => runs.delete(run)));
      const { id, attempt } = job;
      output.log(
        args.isOn("json")
          ? jsonLine({ id, attempt, outcome })
          : `${id} attempt ${attempt}: ${outcome}`,
      );
    };
    const onError = ({ retryable, code, message }: ClusterError): void => {
      if (retryable || code === "LEASE_NOT_FOUND" || code === "NOT_HELD") {
        output.err(`muster: ${sanitize(message)}`);
      }
    };
    return async (client) => {
      const { paused } = await client.queue(queue).show();
      using shutdown = shutdownSignal(context, undefined, "every");
      const worker = client.startWorker({
        queue,
        handler,
        concurrency: () => concurrency,
        onError,
      });
      onAbort(shutdown.signal, () => void worker.close({ timeoutMs }));
      if (!args.isOn("json")) {
        output.log(`ready for jobs from ${queue}${paused ? ", which is paused" : ""}`);
      }
      await worker.closed.finally(() => Promise.allSettled(runs));
    };
  },
});

function runProgram(
  job: HeldJob,
  start: ProgramStart,
  processes: Processes,
  context: CommandContext,
): Promise<Run> {
  const env = {
    MUSTER_JOB_ID: job.id,
    MUSTER_JOB_QUEUE: job.queue,
    MUSTER_JOB_ATTEMPT: String(job.attempt),
    ...job.traceparent !== undefined && { TRACEPARENT: job.traceparent },
  };
  return new Promise((resolve) => {
    let stdout: string | undefined = "";
    let stderr = "";
    let killing: Timer | undefined;
    const line = (text: string): void => {
      if (stdout === undefined) return;
      stdout = stdout.length + text.length > STDOUT_CHARACTERS ? undefined : `${stdout}${text}\n`;
    };
    const child = processes.spawn({ ...start, env: { ...env, ...start.env }, priority: "node" }, {
      line,
      tooLong: () => stdout = undefined,
      errorLine(text) {
        stderr = `${stderr}${text}\n`.slice(-TAIL_CHARACTERS);
        context.output.err(`${job.id}: ${legibleLine(text)}`);
      },
      writable() {},
      ended(end) {
        stopListening();
        killing?.cancel();
        resolve({ ...end, stdout: stdout?.slice(0, -1), stderr: stderr.trim() });
      },
    });
    const stopListening = onAbort(job.signal, () => {
      // Only while the job stays held is there time for a graceful stop.
      const isHeld = ["TIMEOUT", "CANCELLED"].includes(job.signal.reason.code);
      child.kill(isHeld ? "TERM" : "KILL");
      killing = context.ports().clock.setTimer(PROGRAM_GRACE_MS, () => child.kill("KILL"));
    });
    child.write(JSON.stringify(job.body));
    child.end();
  });
}

/** Settles a job by how its program ended, and returns the outcome once it is confirmed. */
async function settle(job: HeldJob, { code, signal, stdout, stderr }: Run): Promise<string> {
  if (job.signal.aborted) return `stopped (${job.signal.reason.message})`;
  if (code === 0) {
    const result = stdout === undefined ? undefined : resultOf(stdout);
    if (result !== undefined) return await job.done(result).then(() => "done");
    // Another attempt would do the work again, and fail in the same way.
    await job.dead(
      `The program succeeded, but its stdout exceeds the ${RESULT_BYTES} bytes of a result: ` +
        "print logs to stderr, and store large output elsewhere",
    );
    return `dead (its stdout exceeds ${RESULT_BYTES} bytes)`;
  }
  const end = signal ?? `exit code ${code}`;
  const error = stderr === "" ? end : `${end}: ${stderr}`;
  if (signal !== null) await job.settle({ token: job.token, action: "crash", error, alone: true });
  else await (code === EXIT_DEAD ? job.dead(error) : job.fail(error));
  return `${signal !== null ? "crashed" : code === EXIT_DEAD ? "dead" : "failed"} (${end})`;
}

/** Converts stdout to a result, unless that would be too large. */
function resultOf(stdout: string): Json | undefined {
  let result: Json = stdout === "" ? null : stdout;
  try {
    const parsed = JSON.parse(stdout);
    if (lossIn(stdout) === undefined && nestingFault(parsed, BODY_DEPTH) === undefined) {
      result = parsed;
    }
  } catch {
    // It is plain text.
  }
  return utf8Bytes(JSON.stringify(result)) <= RESULT_BYTES ? result : undefined;
}
