import {
  ClusterError,
  copyToSend,
  DRAIN_MS,
  type ErrorCode,
  isClusterError,
  isJsonObject,
  type Json,
  messageOf,
  type Millis,
  sleep,
  stackOf,
} from "../../core/mod.ts";
import {
  type Delivery,
  JOB_ERROR_CHARACTERS,
  type JobEffects,
  type Settlement,
} from "../protocol/mod.ts";
import type { Job } from "./api.ts";
import { copyRequest, type Requester } from "./requester.ts";
import { StepKeys } from "./step_keys.ts";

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

/** A result or checkpoint that would be refused again, so that its job is dead at once. */
export class Unstorable extends ClusterError {
  /** Keeps the code of the refusal. */
  constructor(what: string, cause: ClusterError) {
    const { code, message, details } = cause;
    super(code as ErrorCode, `The ${what} cannot be stored: ${message}`, {
      cause,
      ...details && { details },
    });
  }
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
  #stepKeys: StepKeys | undefined;
  #runningSteps: Set<Promise<void>> | undefined;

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
      if (this.#runningSteps?.size) await this.#finishSteps(this.#runningSteps);
    }
    if (this.#saving !== undefined) await this.#saving;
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
    return { token, action: isFinal(failure) ? "dead" : "fail", error: errorText(failure) };
  }

  /** The settlement that stores a result. Throws {@linkcode Unstorable}. */
  doneWith(result: unknown): Settlement {
    const { token } = this;
    if (result === undefined) return { token, action: "done" };
    const settlement = { token, action: "done", result: result as Json } as const;
    return storable("result", result, () => this.#copy(settlement));
  }

  async step<T>(name: string, action: () => T | Promise<T>): Promise<T> {
    const keys = this.#stepKeys ??= new StepKeys();
    const key = keys.take(String(name));
    if (!Object.hasOwn(this.#steps(), key)) {
      const running = this.#runStep(key, action);
      (this.#runningSteps ??= new Set()).add(running);
      try {
        await running;
      } catch (error) {
        keys.giveBack(String(name), key);
        throw error;
      } finally {
        this.#runningSteps.delete(running);
      }
    }
    return structuredClone(this.#steps()[key]) as T;
  }

  save(checkpoint: Json): Promise<void> {
    return this.#save({ checkpoint });
  }

  progress(progress: Json): Promise<void> {
    return this.#save({ progress });
  }

  done(result: Json = null, { then }: { then?: JobEffects } = {}): Promise<void> {
    const { queue, token, traceparent } = this;
    return this.#once(async () => {
      if (then === undefined) return await this.#holder.settle(this.doneWith(result));
      const request = { op: "complete", queue, token, result, then } as const;
      const copy = storable("result", result, () => copyRequest(request));
      await this.#holder.requester.send(copy, { traceparent })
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
    const [[what, value]] = Object.entries(fields) as [[string, Json]];
    const save = { op: "save", queue, token, version: ++this.#saves, ...fields } as const;
    const request = storable(what, value, () => copyRequest(save));
    if (request.checkpoint !== undefined) this.checkpoint = structuredClone(request.checkpoint);
    const saved = Promise.resolve(this.#saving).then(() => this.#holder.requester.send(request));
    this.#saving = saved.catch(() => {});
    await saved;
  }

  async #runStep(key: string, action: () => unknown): Promise<void> {
    if (this.#abortedBy !== undefined) throw this.#abortedBy;
    const value = await action() ?? null;
    const steps = this.#steps();
    await this.save(storable("checkpoint", value, () => ({ ...steps, [key]: value as Json })));
  }

  /** When one of several concurrent steps fails, the next attempt must not repeat the others. */
  async #finishSteps(steps: Iterable<Promise<void>>): Promise<void> {
    const finished = new AbortController();
    void Promise.allSettled(steps).then(() => finished.abort());
    await sleep(this.#holder.requester.clock, DRAIN_MS, finished.signal, this.signal);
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

/** Returns the copy of a request that carries `value`, or throws {@linkcode Unstorable}. */
function storable<Copy>(what: string, value: unknown, copy: () => Copy): Copy {
  try {
    // As a field of a request, a function would be omitted like a method.
    if (typeof value === "function") copyToSend(value);
    return copy();
  } catch (error) {
    throw new Unstorable(what, error as ClusterError);
  }
}

/** Whether an error rules out further attempts. */
function isFinal(error: unknown): boolean {
  try {
    return error instanceof Unstorable || (isJsonObject(error) && error["code"] === "REJECT");
  } catch {
    return false;
  }
}

function errorText(error: unknown): string {
  const text = isClusterError(error) ? messageOf(error) : stackOf(error);
  return text.slice(0, JOB_ERROR_CHARACTERS);
}
