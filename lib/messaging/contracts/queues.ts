import { checkCallback, checkOptions, type Json } from "../../base/core/mod.ts";
import type { ChildJob, Job, Queue } from "../queues/client/mod.ts";
import { sendableJobResult } from "../../base/rpc/mod.ts";
import { declared, type Definition } from "./definition.ts";
import { overlay } from "./overlay.ts";
import { andThen, check, type Eventual, parse, type Schema, type Subject } from "./schema.ts";

// Within a handler the code is REJECT: another attempt would fail alike, so the job is dead at
// once, and stays in its queue with the error.
type Code = Subject["code"];

function jobOf(queue: string, code: Code): Subject {
  return { code, what: `job for "${queue}"` };
}

function resultOf(queue: string, code: Code): Subject {
  return { code, what: `result from "${queue}"` };
}

function signalOf(queue: string, signal: string, code: Code): Subject {
  return { code, what: `signal "${signal}" for "${queue}"` };
}

function signalSchema({ queues }: Definition, queue: string, signal: string): Schema {
  return declared("signal", declared("queue", queues, queue).signals ?? {}, signal);
}

/** Validates the body of a job that is about to be enqueued. */
export function checkJob(
  { queues }: Definition,
  queue: string,
  body: unknown,
  code: Code = "BAD_REQUEST",
): Eventual<Json> {
  return check(declared("queue", queues, queue).body, body ?? null, jobOf(queue, code)) as Json;
}

/** Validates a result that is about to be stored. */
export function checkResult({ queues }: Definition, queue: string, value: unknown): Eventual<Json> {
  const result = sendableJobResult(queue, value);
  return check(declared("queue", queues, queue).result, result, resultOf(queue, "REJECT")) as Json;
}

/** Validates jobs, and waits only if a validator is asynchronous. */
function checkJobs<Given extends { body: unknown }>(
  jobs: readonly Given[],
  checkBody: (job: Given) => Eventual<Json>,
): Eventual<(Given & { body: Json })[]> {
  const checked = jobs.map((job) => {
    const copy = andThen(checkBody(job), (body) => ({ ...job, body }));
    // A later job may throw before anything waits for this one.
    if (copy instanceof Promise) copy.catch(() => {});
    return copy;
  });
  if (checked.some((job) => job instanceof Promise)) return Promise.all(checked);
  return checked as (Given & { body: Json })[];
}

/** A queue that validates what is put, signalled, worked on and returned. */
export function typedQueue(contract: Definition, queue: Queue): Queue {
  const { name } = queue;
  const { result } = declared("queue", contract.queues, name);
  const replaced: Pick<Queue, "put" | "putMany" | "signal" | "work"> = {
    put: async (body, options) =>
      await andThen(checkJob(contract, name, body), (body) => queue.put(body, options)),
    putMany: async (jobs, options) =>
      await andThen(
        checkJobs(jobs, ({ body }) => checkJob(contract, name, body)),
        (jobs) => queue.putMany(jobs, options),
      ),
    signal: async (id, signal, value, options) =>
      await andThen(
        check(signalSchema(contract, name, signal), value, signalOf(name, signal, "BAD_REQUEST")),
        (value) => queue.signal(id, signal, value as Json, options),
      ),
    work: (handler, options) => queue.work(typedJobHandler(contract, name, handler), options),
  };
  return overlay(queue, {
    ...replaced,
    result: async (...given: Parameters<Queue["result"]>) =>
      await parse(result, await queue.result(...given), resultOf(name, "HANDLER_FAILED")),
  });
}

/** Wraps a handler so that it gets a valid job, and stores only a valid result. */
export function typedJobHandler(
  contract: Definition,
  queue: string,
  handler: (job: Job) => unknown,
): (job: Job) => Promise<unknown> {
  const schemas = declared("queue", contract.queues, queue);
  checkCallback("handler", handler);
  return async (job) => {
    const body = await parse(schemas.body, job.body, jobOf(queue, "REJECT"));
    const run: Run = { isSettled: false };
    const result = await handler(typedJob(contract, queue, job, body, run));
    // The worker stores no result of a job that is settled or aborted.
    if (run.isSettled || schemas.result === undefined || job.signal.aborted) return result;
    return await checkResult(contract, queue, result);
  };
}

/** Whether a handler has settled its job itself, so that it need not return a result. */
interface Run {
  isSettled: boolean;
}

/** The key under which a typed job has its {@linkcode Run}. */
const RUN = Symbol("run");

/** Notes that a transaction has marked a job done. */
export function markSettled(job: object): void {
  const run = (job as { [RUN]?: Run })[RUN];
  if (run !== undefined) run.isSettled = true;
}

function typedJob(contract: Definition, queue: string, job: Job, body: unknown, run: Run): Job {
  const checkChildren = (jobs: readonly (Omit<ChildJob, "body"> & { body: unknown })[]) =>
    checkJobs(jobs, (child) => checkJob(contract, child.queue, child.body, "REJECT"));
  const settle = (settling: Promise<void>): Promise<void> => {
    run.isSettled = true;
    settling.catch(() => run.isSettled = false);
    return settling;
  };
  const replaced: Pick<Job, "done" | "fail" | "dead" | "release" | "children"> = {
    done: async (value, options = {}) => {
      checkOptions("done", options, { then: true });
      const { then } = options;
      await andThen(checkResult(contract, queue, value), (result) =>
        andThen(
          checkChildren(then?.jobs ?? []),
          (jobs) => settle(job.done(result, then && { then: { ...then, jobs } })),
        ));
    },
    fail: (...given) => settle(job.fail(...given)),
    dead: (error) => settle(job.dead(error)),
    release: (options) => settle(job.release(options)),
    async children(name, jobs, ...rest) {
      const outcomes = await andThen(
        checkChildren(jobs),
        (jobs) => job.children(name, jobs, ...rest),
      );
      return await Promise.all(outcomes.map(async (outcome, at) => {
        if (outcome.state !== "done") return outcome;
        const from = jobs[at]?.queue as string;
        const { result: schema } = declared("queue", contract.queues, from);
        const result = await parse(schema, outcome.result ?? null, resultOf(from, "REJECT"));
        return { ...outcome, result: result as Json };
      }));
    },
  };
  return overlay(job, {
    ...replaced,
    [RUN]: run,
    untyped: job,
    body,
    async waitFor(...[name, options]: Parameters<Job["waitFor"]>): Promise<unknown> {
      const signal = options?.signal ?? name;
      const schema = signalSchema(contract, queue, signal);
      const got = await job.waitFor(name, options);
      return got &&
        { ...got, value: await parse(schema, got.value, signalOf(queue, signal, "REJECT")) };
    },
  });
}
