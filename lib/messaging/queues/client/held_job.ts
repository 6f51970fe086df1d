import {
  checkedOnRead,
  checkNoOptions,
  checkOptions,
  ClusterError,
  type Json,
  type Millis,
} from "../../../base/core/mod.ts";
import { sendableJobResult } from "../../../base/rpc/mod.ts";
import type {
  ChildOutcome,
  Delivery,
  JobEffects,
  QueueRequest,
  Settlement,
} from "../protocol/mod.ts";
import type { ChildJob, Job, StepOptions, WaitOptions } from "./api.ts";
import { JobCheckpoint } from "./job_checkpoint.ts";
import { errorText, isFinal, storable } from "./job_errors.ts";
import { JobSteps } from "./job_steps.ts";
import { type JobHolder, JobWriter } from "./job_writer.ts";
import { copyRequest } from "./requester.ts";

/** Whether an error says that a settlement was repeated after it had taken effect. */
export function isAlreadySettled(
  { code, details }: Pick<ClusterError, "code"> & { details?: ClusterError["details"] },
): boolean {
  return code === "NOT_HELD" && details?.["settled"] === true;
}

/** One delivery in the process that runs it. */
export class HeldJob implements Job {
  /** See {@linkcode Delivery.id}. */
  declare readonly id: string;
  /** See {@linkcode Delivery.token}. */
  declare readonly token: string;
  /** See {@linkcode Delivery.attempt}. */
  declare readonly attempt: number;
  declare readonly body: Json;
  /** See {@linkcode Delivery.principal}. */
  declare readonly principal?: string;
  /** See {@linkcode Delivery.suspect}. */
  declare readonly suspect?: true;
  /** See {@linkcode Delivery.transactional}. */
  declare readonly transactional?: true;
  /** See {@linkcode Delivery.onePhase}. */
  declare readonly onePhase?: string;
  /** See {@linkcode Delivery.replies}. */
  declare readonly replies?: NonNullable<Delivery["replies"]>;
  /** See {@linkcode Delivery.replyQueues}. */
  declare readonly replyQueues?: string[];
  /** See {@linkcode Delivery.schedule}. */
  declare readonly schedule?: NonNullable<Delivery["schedule"]>;
  /** See {@linkcode Delivery.traceparent}. */
  declare traceparent?: string;
  /** See {@linkcode Delivery.checkpoint}. */
  declare checkpoint?: Json;
  readonly queue: string;
  /** When its run timeout ends, on this process's monotonic clock. */
  readonly deadline: Millis;
  readonly #holder: JobHolder;
  /** Made on demand: a controller costs more than the rest of a short job. */
  #controller: AbortController | undefined;
  #abortedBy: ClusterError | undefined;
  #settling: Promise<void> | undefined;
  readonly #workflow: Delivery["workflow"];
  #writer: JobWriter | undefined;
  #checkpoint: JobCheckpoint | undefined;
  #steps: JobSteps | undefined;
  /** Ends the run while its handler has not ended. */
  #end: (() => void) | undefined;

  /** Wraps a delivery. */
  constructor(holder: JobHolder, delivery: Delivery, deadline: Millis) {
    Object.assign(this, delivery);
    this.#workflow = delivery.workflow;
    this.queue = holder.queue;
    this.deadline = deadline;
    this.#holder = holder;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      checkedOnRead(this.#controller.signal, () => this.#abortedBy ?? this.#holder.checkLease());
    }
    if (this.#abortedBy !== undefined) this.#controller.abort(this.#abortedBy);
    return this.#controller.signal;
  }

  /** Why the handler was asked to stop, if it was. */
  get abortedBy(): ClusterError | undefined {
    return this.#abortedBy;
  }

  /** Asks the handler to stop. The job stays held until it has. */
  abort(reason: ClusterError): void {
    this.#abortedBy ??= reason;
    this.#controller?.abort(reason);
  }

  /** Calls a handler, and settles when it does, or when the run has ended without it. */
  untilEnded(handler: (job: HeldJob) => unknown): Promise<unknown> {
    const workflow = this.#workflow;
    return new Promise((resolve, reject) => {
      this.#end = () => {
        const ending = this.#steps?.run.ending;
        if (ending !== undefined && "failure" in ending) reject(ending.failure);
        else resolve(undefined);
      };
      const outcome =
        workflow === undefined || (workflow.records.length === 0 && workflow.next === null)
          ? handler(this)
          : this.#stepsOfRun.load(workflow).then(() => handler(this));
      Promise.resolve(outcome).then((result) => {
        resolve(result);
        this.#steps?.run.handlerMoved();
      }, (error) => {
        reject(error);
        this.#steps?.run.handlerMoved();
      });
    });
  }

  /** Runs a handler. Returns the settlement that follows, unless the handler made one itself. */
  async run(
    handler: (job: HeldJob) => unknown,
    onFailure: (error: unknown, job: HeldJob) => void,
  ): Promise<Settlement | undefined> {
    const { token } = this;
    let outcome: Settlement | undefined;
    let failure: unknown;
    try {
      outcome = this.doneWith(await handler(this));
    } catch (error) {
      failure = error;
    }
    this.#end = undefined;
    const steps = this.#steps;
    if (steps !== undefined) {
      steps.handlerEnded();
      if (steps.run.ending === undefined && this.#settling === undefined) {
        const diverged = await steps.divergence();
        if (diverged !== undefined) [outcome, failure] = [undefined, diverged];
      }
      if (outcome === undefined) await steps.run.finish();
      steps.run.close();
      const { ending } = steps.run;
      if (ending !== undefined) {
        [outcome, failure] = "failure" in ending ? [undefined, ending.failure] : [ending];
      } else if (outcome === undefined) {
        const failed = steps.failureOf(failure);
        if (failed === undefined) outcome = { token, action: "done" };
        else if (this.#settling === undefined) {
          await steps.retractFailures(failure = failed.failure);
        }
      }
      if (outcome?.action === "park") {
        await steps.saveNotes().catch((error) => [outcome, failure] = [undefined, error]);
      }
    }
    if (this.#writer !== undefined) await this.#writer.idle;
    try {
      if (this.#settling !== undefined) return void await this.#settling;
    } catch (error) {
      // The handler did not wait for its own settlement, which failed.
      [outcome, failure] = [undefined, error];
    }
    this.#settling = Promise.resolve();
    // A handler that returns after an abort may have left its work unfinished.
    const reason = this.#abortedBy;
    if (reason?.code === "TIMEOUT") failure = reason;
    else if (reason !== undefined) return { token, action: "release" };
    else if (outcome !== undefined) return outcome;
    onFailure(failure, this);
    // The engine would turn `dead` into `cancelled`, which hides that compensation has failed.
    const isDead = isFinal(failure) && this.#workflow?.cancelled !== true;
    return { token, action: isDead ? "dead" : "fail", error: errorText(failure) };
  }

  /** The settlement that stores a result. Throws `Unstorable`. */
  doneWith(result: unknown): Settlement {
    const { token } = this;
    if (result === undefined) return { token, action: "done" };
    const sent = sendableJobResult(this.queue, result);
    return storable("result", sent, () => this.#copy({ token, action: "done", result: sent }));
  }

  step<T>(name: string, action: () => T | Promise<T>, options: StepOptions = {}): Promise<T> {
    checkOptions("step", options, { attempts: true, backoffMs: true });
    return this.#stepsOfRun.step(String(name), action, options) as Promise<T>;
  }

  sleep(name: string, ms: Millis): Promise<void> {
    return this.#stepsOfRun.sleep(String(name), ms);
  }

  waitFor<T = Json>(
    name: string,
    options: WaitOptions = {},
  ): Promise<{ value: T } | null> {
    checkOptions("waitFor", options, { signal: true, timeoutMs: true });
    const { signal = name, timeoutMs } = options;
    return this.#stepsOfRun.waitFor(String(name), signal, timeoutMs) as Promise<
      { value: T } | null
    >;
  }

  children(name: string, jobs: readonly ChildJob[], extra?: unknown): Promise<ChildOutcome[]> {
    checkNoOptions("children", extra, "set them on each job");
    return this.#stepsOfRun.children(String(name), jobs as ChildJob[]);
  }

  log(message: string): Promise<void> {
    return this.#stepsOfRun.log(String(message));
  }

  async save(checkpoint: Json): Promise<void> {
    // The steps read the checkpoint when they are first used, so it is replaced before that.
    const saving = this.#checkpointOfRun.save(checkpoint);
    await this.#stepsOfRun.run.during(saving);
  }

  async progress(progress: Json): Promise<void> {
    const request = this.#writerOfRun.prepareSave({ progress });
    await this.#stepsOfRun.run.during(this.#writerOfRun.saveProgress(request));
  }

  done(result: Json = null, options: { then?: JobEffects } = {}): Promise<void> {
    checkOptions("done", options, { then: true });
    const { then } = options;
    const { queue, token } = this;
    return this.#once(async () => {
      if (then === undefined) return await this.#holder.settle(this.doneWith(result));
      const sent = sendableJobResult(queue, result);
      const request = { op: "complete", queue, token, result: sent, then } as const;
      await this.#complete(storable("result", sent, () => copyRequest(request)));
    });
  }

  /** Makes the job dead and applies `then`, or does nothing. */
  deadWith(error: unknown, then: JobEffects): Promise<void> {
    const { queue, token } = this;
    const request = copyRequest({ op: "complete", queue, token, error: errorText(error), then });
    return this.#once(() => this.#complete(request));
  }

  fail(error: unknown = "The handler failed", extra?: unknown): Promise<void> {
    checkNoOptions("fail", extra, "to choose the delay, use release({ delayMs })");
    return this.#giveUp(error, { token: this.token, action: "fail", error: errorText(error) });
  }

  release(options: { delayMs?: Millis } = {}): Promise<void> {
    checkOptions("release", options, { delayMs: true });
    const { delayMs = 0 } = options;
    return this.#giveUp(undefined, { token: this.token, action: "release", delayMs });
  }

  dead(error: unknown = "The handler rejected the job"): Promise<void> {
    const action = this.#steps?.hasFailedToCompensate === true ? "fail" : "dead";
    return this.#giveUp(error, { token: this.token, action, error: errorText(error) });
  }

  /** Settles the job in any way that the protocol has. */
  settle(settlement: Settlement): Promise<void> {
    return this.#once(async () => await this.#holder.settle(this.#copy(settlement)));
  }

  async #complete(request: QueueRequest<"complete">): Promise<void> {
    await this.#holder.requester.send(request, { traceparent: this.traceparent })
      .catch((error) => isAlreadySettled(error) || Promise.reject(error));
  }

  #giveUp(error: unknown, settlement: Settlement): Promise<void> {
    // Its write takes its turn at once, so the settlement waits for it.
    if (this.#settling === undefined) void this.#steps?.retractFailures(error);
    return this.settle(settlement);
  }

  #once(settle: () => Promise<void>): Promise<void> {
    if (this.#settling !== undefined) {
      return Promise.reject(new ClusterError("NOT_HELD", `Job ${this.id} was already settled`));
    }
    return this.#settling = (this.#writer?.idle.then(settle) ?? settle()).catch((error) => {
      this.#settling = undefined;
      throw error;
    });
  }

  get #checkpointOfRun(): JobCheckpoint {
    return this.#checkpoint ??= new JobCheckpoint(this, this.#holder, this.#writerOfRun);
  }

  get #writerOfRun(): JobWriter {
    return this.#writer ??= new JobWriter(
      this.#holder,
      this.token,
      () => this.#abortedBy !== undefined,
    );
  }

  get #stepsOfRun(): JobSteps {
    const isRecording = this.#workflow !== undefined;
    return this.#steps ??= new JobSteps(
      this,
      this.#holder,
      this.#writerOfRun,
      this.#checkpointOfRun,
      isRecording,
      this.#end,
    );
  }

  /** Validates a settlement on its own, so that a bad one cannot fail a batch. */
  #copy(settlement: Settlement): Settlement {
    return copyRequest({ op: "settle", queue: this.queue, settle: [settlement] })
      .settle[0] as Settlement;
  }
}
