import { ClusterError, isJsonObject, type Json, messageOf, type Millis } from "../../core/mod.ts";
import {
  type Delivery,
  JOB_ERROR_CHARACTERS,
  type JobEffects,
  type Settlement,
} from "../protocol/mod.ts";
import type { Job } from "./api.ts";
import { copyRequest, type Requester } from "./requester.ts";

/** What a job needs of its consumer. */
export interface JobHolder {
  /** The queue's name. */
  readonly queue: string;
  /** Sends requests. */
  readonly requester: Requester;
  /** Sends a settlement with the others of this turn, until it is confirmed or refused. */
  settle(settlement: Settlement): Promise<void>;
}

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
  #saves = 0;
  #saving: Promise<unknown> | undefined;

  /** Wraps a delivery. */
  constructor(holder: JobHolder, delivery: Delivery, deadline: Millis) {
    Object.assign(this, delivery);
    this.queue = holder.queue;
    this.deadline = deadline;
    this.#holder = holder;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#abortedBy !== undefined) this.#controller.abort(this.#abortedBy);
    return this.#controller.signal;
  }

  /** Asks the handler to stop. The job stays held until it has. */
  abort(reason: ClusterError): void {
    this.#abortedBy ??= reason;
    this.#controller?.abort(reason);
  }

  /** Runs a handler. Returns the settlement that follows, unless the handler made one itself. */
  async run(handler: (job: HeldJob) => unknown): Promise<Settlement | undefined> {
    const { token } = this;
    let outcome: Settlement;
    try {
      const result = await handler(this) as Json | undefined;
      outcome = result === undefined
        ? { token, action: "done" }
        : this.#copy({ token, action: "done", result });
    } catch (error) {
      const isRejected = isJsonObject(error) && error["code"] === "REJECT";
      outcome = { token, action: isRejected ? "dead" : "fail", error: errorText(error) };
    }
    if (this.#saving !== undefined) await this.#saving;
    try {
      if (this.#settling !== undefined) return void await this.#settling;
    } catch (error) {
      // The handler did not wait for its own settlement, which failed.
      outcome = { token, action: "fail", error: errorText(error) };
    }
    // A handler that returns after an abort may have left its work unfinished.
    const reason = this.#abortedBy;
    if (reason?.code === "TIMEOUT") outcome = { token, action: "fail", error: reason.message };
    else if (reason !== undefined) outcome = { token, action: "release" };
    this.#settling = Promise.resolve();
    return outcome;
  }

  async step<T>(name: string, action: () => T | Promise<T>): Promise<T> {
    if (!Object.hasOwn(this.#steps(), name)) {
      if (this.#abortedBy !== undefined) throw this.#abortedBy;
      const value = await action() ?? null;
      await this.save({ ...this.#steps(), [name]: value as Json });
    }
    return structuredClone(this.#steps()[name]) as T;
  }

  save(checkpoint: Json): Promise<void> {
    return this.#save({ checkpoint });
  }

  progress(progress: Json): Promise<void> {
    return this.#save({ progress });
  }

  done(result: Json = null, { then }: { then?: JobEffects } = {}): Promise<void> {
    const { queue, token, traceparent } = this;
    if (then === undefined) return this.settle({ token, action: "done", result });
    return this.#once(async () => {
      await this.#holder.requester.ask({ op: "complete", queue, token, result, then }, {
        traceparent,
      })
        .catch((error) => isAlreadySettled(error) || Promise.reject(error));
    });
  }

  fail(error: unknown = "The handler failed"): Promise<void> {
    return this.settle({ token: this.token, action: "fail", error: errorText(error) });
  }

  release({ delayMs = 0 }: { delayMs?: Millis } = {}): Promise<void> {
    return this.settle({ token: this.token, action: "release", delayMs });
  }

  dead(error: unknown = "The handler rejected the job"): Promise<void> {
    return this.settle({ token: this.token, action: "dead", error: errorText(error) });
  }

  /** Settles the job in any way that the protocol has. */
  settle(settlement: Settlement): Promise<void> {
    return this.#once(async () => await this.#holder.settle(this.#copy(settlement)));
  }

  #once(settle: () => Promise<void>): Promise<void> {
    if (this.#settling !== undefined) {
      return Promise.reject(new ClusterError("NOT_HELD", `Job ${this.id} was already settled`));
    }
    return this.#settling = (this.#saving?.then(settle) ?? settle()).catch((error) => {
      this.#settling = undefined;
      throw error;
    });
  }

  /** Saves go one after another, since the engine ignores one that was overtaken. */
  async #save(fields: { checkpoint?: Json; progress?: Json }): Promise<void> {
    const { queue, token } = this;
    const request = copyRequest({ op: "save", queue, token, version: ++this.#saves, ...fields });
    if (request.checkpoint !== undefined) this.checkpoint = structuredClone(request.checkpoint);
    const saved = Promise.resolve(this.#saving).then(() => this.#holder.requester.send(request));
    this.#saving = saved.catch(() => {});
    await saved;
  }

  #steps(): Record<string, Json> {
    const steps = this.checkpoint ?? {};
    if (isJsonObject(steps)) return steps as Record<string, Json>;
    throw new TypeError("Steps need a checkpoint that is an object");
  }

  /** Validates a settlement on its own, so that a bad one cannot fail a batch. */
  #copy(settlement: Settlement): Settlement {
    return copyRequest({ op: "settle", queue: this.queue, settle: [settlement] })
      .settle[0] as Settlement;
  }
}

function errorText(error: unknown): string {
  const stack = error instanceof Error && !(error instanceof ClusterError)
    ? error.stack
    : undefined;
  const message = messageOf(error);
  return (stack?.includes(message) ? stack : message).slice(0, JOB_ERROR_CHARACTERS);
}
