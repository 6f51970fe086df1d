import {
  type Clock,
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type Millis,
  sleep,
} from "../../core/mod.ts";
import {
  BATCH_JOBS,
  type ChildOutcome,
  type Delivery,
  MAX_DELAY_MS,
  type NewStep,
  type QueueRequest,
  recordName,
  STEP_NAME_CHARACTERS,
  type StepRecord,
  type Wait,
} from "../protocol/mod.ts";
import { sendableJobResult } from "../../rpc/mod.ts";
import type { StepOptions } from "./api.ts";
import { errorOfStep, isFinal, stepErrorOf, storable, Unstorable } from "./job_errors.ts";
import { BLOCKED, JobRun, type RunningJob } from "./job_run.ts";
import type { JobHolder, JobWriter } from "./job_writer.ts";
import { StepKeys } from "./step_keys.ts";
import { type RecordOf, StepRecords } from "./step_records.ts";

/** The pause after a step's first failure, unless it has its own. It doubles each time. */
const BACKOFF_MS = 1_000;
/** The longest such pause. */
const MAX_BACKOFF_MS = 3_600_000;
/** Characters of an error's message in a backoff: many steps may fail at once. */
const BACKOFF_ERROR_CHARACTERS = 256;
/** The delay of a job whose children found no room. */
const NO_ROOM_DELAY_MS = 5_000;

/** What steps need of their job. */
export interface SteppedJob extends RunningJob, Pick<Delivery, "traceparent" | "checkpoint"> {
  /** Why the run should stop, if it should. */
  readonly abortedBy: ClusterError | undefined;
  /** Replaces the checkpoint. */
  save(checkpoint: Json): Promise<void>;
}

/**
 * The steps and waits of one run.
 *
 * Steps go to the checkpoint, as in version 0.2.0, until the job needs records. Until the job uses
 * a wait or `attempts`, a step also throws when the run is aborted or it cannot be stored, but then
 * no later step runs, so a handler cannot compensate for either.
 *
 * From then on, a step either returns, throws the application's error or `CANCELLED`, or never
 * settles. In the last case `JobRun` ends the run.
 */
export class JobSteps {
  /** Decides when the run ends without its handler. */
  readonly run: JobRun;
  readonly #job: SteppedJob;
  readonly #holder: JobHolder;
  readonly #writer: JobWriter;
  readonly #clock: Clock;
  readonly #keys = new StepKeys();
  readonly #records = new StepRecords();
  /** The keys in the checkpoint that this run has passed, in order. */
  readonly #passed: string[] = [];
  #isRecording: boolean;
  /** Until a wait or `attempts`: history alone must not change what a handler of 0.2.0 sees. */
  #isPlain = true;
  /** The name of the latest record, until this run gets there. */
  #replaysUntil: string | undefined;
  #hasRunStep = false;
  #owesCancellation = false;
  #isCalling = false;
  /** Why a step of a plain run could not be stored. */
  #refusal: unknown;

  /** See `JobRun` for `end`. */
  constructor(
    job: SteppedJob,
    holder: JobHolder,
    writer: JobWriter,
    isRecording: boolean,
    end: (() => void) | undefined,
  ) {
    this.#job = job;
    this.#holder = holder;
    this.#writer = writer;
    this.run = new JobRun(job, holder, end);
    this.#clock = holder.requester.clock;
    this.#isRecording = isRecording;
  }

  /** Whether a step or wait has thrown `CANCELLED`, in this run or an earlier one. */
  get isCompensating(): boolean {
    return this.#records.hasCancellation;
  }

  /** Reads all records of the job, before its handler starts. */
  async load({ records, next, cancelled }: NonNullable<Delivery["workflow"]>): Promise<void> {
    const { queue, requester } = this.#holder;
    this.#records.add(records);
    while (next !== null) {
      const request = { op: "steps", queue, id: this.#job.id, from: next } as const;
      ({ records, next } = await this.#writer.persist(() => requester.send(request)));
      this.#records.add(records);
    }
    this.#isPlain = !this.#records.hasWaits;
    this.#replaysUntil = this.#records.lastName;
    this.#owesCancellation = cancelled === true && !this.#records.hasCancellation;
  }

  /** See `Job.step`. */
  step(name: string, action: () => unknown, options: StepOptions): Promise<unknown> {
    return this.run.unlessBlocked(this.#step(name, action, options));
  }

  /** See `Job.sleep`. */
  sleep(name: string, ms: Millis): Promise<void> {
    return this.#wait(
      "sleep",
      name,
      () => {},
      (name) => ({ type: "sleep", name, ms: duration("ms", ms) }),
    );
  }

  /** See `Job.waitFor`. */
  waitFor(
    name: string,
    signal: string,
    timeoutMs: Millis | undefined,
  ): Promise<{ value: Json } | null> {
    return this.#wait(
      "wait",
      name,
      ([outcome]) => outcome?.type === "signal" ? { value: outcome.value } : null,
      (name) => ({
        type: "wait",
        name,
        signal,
        ...timeoutMs !== undefined && { timeoutMs: duration("timeoutMs", timeoutMs) },
      }),
    );
  }

  /** See `Job.children`. */
  children(name: string, jobs: QueueRequest<"spawn">["jobs"]): Promise<ChildOutcome[]> {
    const outcomeOf = (record: StepRecord): ChildOutcome => {
      const { type: _, index: __, at: ___, late: ____, ...outcome } = record as RecordOf<"child">;
      return outcome;
    };
    if (Array.isArray(jobs) && jobs.length === 0) return Promise.resolve([]);
    return this.#wait("children", name, (records) => records.map(outcomeOf), async (name) => {
      const index = await this.#store(() => this.#writer.spawn(name, jobs, this.#job.traceparent));
      return { type: "recorded", index };
    });
  }

  /** See `Job.log`. */
  log(message: string): void {
    const isReplaying = this.#replaysUntil !== undefined && !this.#hasRunStep;
    if (!isReplaying && !this.run.isClosed) this.#writer.log(message);
  }

  /** The handler has ended, so the run no longer parks. */
  handlerEnded(): void {
    this.run.handlerEnded();
    if (this.#isRecording) this.#movePassed();
  }

  async #step(
    name: string,
    action: () => unknown,
    { attempts, backoffMs = BACKOFF_MS }: StepOptions,
  ): Promise<unknown> {
    if (attempts !== undefined) {
      if (!isInteger(attempts, 1)) {
        throw new RangeError(`Invalid attempts ${attempts}: expected a positive integer`);
      }
      backoffMs = duration("backoffMs", backoffMs);
      this.#isPlain = false;
      this.#startRecording();
    }
    const key = this.#keys.take(name);
    const recorded = recordName(key);
    const { main, backoffs = [] } = this.#recall(recorded, "step") ?? {};
    if (main?.type === "step") return valueOf(main);
    if (Object.hasOwn(this.#saved(), key)) return this.#pass(key);
    // Before the end of the replay, this step has thrown in an earlier run and was caught.
    if (this.#owesCancellation && this.#replaysUntil === undefined) {
      return await this.#cancel(recorded);
    }
    const pause = backoffs.at(-1);
    if (pause !== undefined && this.#records.outcomesOf(pause) === undefined) {
      if (this.#owesCancellation) return await this.#cancel(recorded);
      this.#block({ type: "recorded", index: pause.index });
    }
    return await this.run.track(async () => {
      const startedAt = this.#clock.now();
      const attempt = backoffs.length + 1;
      let outcome: Pick<RecordOf<"step">, "value" | "error">;
      try {
        outcome = {
          value: sendableJobResult(this.#holder.queue, await this.#call(action) ?? null, "step"),
        };
        // No earlier run got this value, so this run may never reach the latest record.
        if (this.#owesCancellation) this.#replaysUntil = undefined;
        if (!this.#isRecording && await this.#save(key, outcome.value as Json)) {
          return this.#pass(key);
        }
      } catch (thrown) {
        if (!this.#isPlain) this.#checkLive();
        if (attempts === undefined) {
          this.#keys.giveBack(name, key);
          throw thrown;
        }
        outcome = { error: stepErrorOf(thrown) };
        if (attempt < attempts && !isFinal(thrown)) {
          const { stack: _, message, ...rest } = stepErrorOf(thrown);
          const error = { ...rest, message: message.slice(0, BACKOFF_ERROR_CHARACTERS) };
          const ms = Math.min(
            backoffMs * 2 ** Math.min(attempt - 1, 40),
            Math.max(backoffMs, MAX_BACKOFF_MS),
          );
          this.#block({ type: "backoff", name: recorded, ms, error });
        }
      }
      const durationMs = Math.round(this.#clock.now() - startedAt);
      const step = { type: "step", name: recorded, ...outcome, durationMs } as const;
      const stored = await this.#append(attempt > 1 ? { ...step, attempts: attempt } : step)
        .catch((error) => {
          if (error !== BLOCKED) this.#keys.giveBack(name, key);
          throw error;
        });
      return valueOf(stored);
    });
  }

  #call(action: () => unknown): unknown {
    this.#holder.checkLease();
    const interruption = this.#job.abortedBy ?? this.#refusal;
    if (!this.#isPlain) this.#checkLive();
    else if (interruption !== undefined) throw interruption;
    this.#hasRunStep = this.#isCalling = true;
    try {
      return action();
    } finally {
      this.#isCalling = false;
    }
  }

  /** Saves a step in the checkpoint, unless that is full and the engine has records. */
  async #save(key: string, value: Json): Promise<boolean> {
    try {
      await this.#writer.persist(() =>
        this.#job.save(storable("checkpoint", value, () => ({ ...this.#saved(), [key]: value })))
      );
      return true;
    } catch (error) {
      if (!(error instanceof Unstorable)) this.#refusal ??= error;
      const isFull = error instanceof Unstorable && error.code === "TOO_LARGE";
      if (!isFull || !this.#holder.hasWorkflows) throw error;
      this.#startRecording();
      return false;
    }
  }

  #saved(): Record<string, Json> {
    const steps = this.#job.checkpoint ?? {};
    if (isJsonObject(steps)) return steps as Record<string, Json>;
    if (this.#isRecording) return {};
    throw new TypeError("Steps need a checkpoint that is an object");
  }

  #pass(key: string): Json {
    const value = structuredClone(this.#saved()[key]) as Json;
    this.#passed.push(key);
    return value;
  }

  #startRecording(): void {
    this.#isRecording = true;
    this.#movePassed();
  }

  /** Moves the steps that this run has passed from the checkpoint to records, in their order. */
  #movePassed(): void {
    while (this.#passed.length > 0 && !this.run.isClosed) {
      const rest = { ...this.#saved() };
      const steps = this.#passed.splice(0, BATCH_JOBS).flatMap((key): NewStep[] => {
        const step = { type: "step", name: recordName(key), value: rest[key] as Json } as const;
        if (!Object.hasOwn(rest, key) || step.name.length > STEP_NAME_CHARACTERS) return [];
        delete rest[key];
        return [step];
      });
      if (steps.length === 0) continue;
      this.#job.checkpoint = rest;
      const move = () => this.#writer.move(steps, structuredClone(rest));
      this.run.track(() => this.#store(move)).catch(() => {});
    }
  }

  /** A wait that is never awaited must not end the process when it is cancelled. */
  #wait<T>(
    type: "sleep" | "wait" | "children",
    name: string,
    read: (outcomes: StepRecord[]) => T,
    begin: (name: string) => Wait | Promise<Wait>,
  ): Promise<T> {
    const isAwaited = (): boolean => promise.isAwaited;
    const run = async (): Promise<T> => {
      if (this.#isCalling) throw new TypeError(`A step cannot wait: move "${name}" out of it`);
      this.#isPlain = false;
      this.#startRecording();
      const recorded = recordName(this.#keys.take(name));
      const { main } = this.#recall(recorded, type) ?? {};
      const outcomes = main && this.#records.outcomesOf(main);
      const isLate = this.#owesCancellation && outcomes?.some((outcome) => "late" in outcome);
      if (outcomes !== undefined && !isLate) return read(outcomes);
      if (this.#owesCancellation) {
        await this.#untilAwaited(isAwaited);
        return await this.#cancel(recorded);
      }
      this.#checkLive();
      if (main !== undefined) this.#block({ type: "recorded", index: main.index }, isAwaited);
      return await this.run.track(async () => this.#block(await begin(recorded), isAwaited));
    };
    const promise = this.run.unlessBlocked(run());
    promise.ignoreRejection();
    return promise;
  }

  /** Lets the replay decide its races: a loser would swallow the cancellation. */
  async #untilAwaited(isAwaited: () => boolean): Promise<void> {
    await this.run.track(() => sleep(this.#clock, 0));
    while (!isAwaited()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const unsubscribe = this.run.watch.onAwaited.subscribe(resolve);
      await promise;
      unsubscribe();
    }
  }

  /** What earlier runs recorded under a name. Throws if that was a cancellation. */
  #recall(name: string, type: StepRecord["type"]): ReturnType<StepRecords["named"]> {
    this.run.handlerMoved();
    const known = this.#records.named(name);
    if (name === this.#replaysUntil) this.#replaysUntil = undefined;
    if (known?.isCancelled) throw cancellation();
    if (known?.main === undefined || known.main.type === type) return known;
    const message = `"${name}" is recorded as ${known.main.type}, not as ${type}: rename it`;
    this.run.stop({ failure: new TypeError(message) });
    throw BLOCKED;
  }

  /** Until this is stored, concurrent steps and waits are cancelled too. */
  #cancel(name: string): Promise<never> {
    this.#checkLive();
    return this.run.track(async () => {
      await this.#append({ type: "cancelled", name });
      this.#owesCancellation = false;
      this.#hasRunStep = this.#records.hasCancellation = true;
      throw cancellation();
    });
  }

  #append<Step extends NewStep>(step: Step): Promise<Step> {
    this.#movePassed();
    return this.#store(async () => {
      const copy = this.#writer.prepareStep(step);
      await this.#writer.append(copy);
      return structuredClone(copy);
    });
  }

  /** An error of storage ends the run. Only the handler of a plain run sees it. */
  async #store<T>(send: () => Promise<T>): Promise<T> {
    if (this.run.isClosed) throw BLOCKED;
    try {
      return await send();
    } catch (thrown) {
      const error = thrown as ClusterError;
      const { token } = this.#job;
      const isLimit = error.code === "TOO_LARGE";
      const isInvalid = error instanceof Unstorable;
      const failure = isLimit && !isInvalid ? new Unstorable("step", error) : error;
      if (this.#isPlain) {
        if (isLimit || !isInvalid) this.#refusal ??= failure;
        throw failure;
      }
      if (error.code === "QUEUE_FULL") {
        this.#holder.report(error);
        this.run.stop({ token, action: "release", delayMs: NO_ROOM_DELAY_MS });
      } else if (error.code === "CANCELLED" || error.code === "NOT_HELD") {
        this.run.stop({ token, action: "release" });
      } else this.run.stop({ failure });
      throw BLOCKED;
    }
  }

  #checkLive(): void {
    if (this.#job.abortedBy !== undefined) {
      this.run.stop({ token: this.#job.token, action: "release" });
    } else if (this.#refusal !== undefined) this.run.stop({ failure: this.#refusal });
    if (this.run.ending !== undefined || this.run.isClosed) throw BLOCKED;
  }

  #block(wait: Wait, isAwaited = (): boolean => true): never {
    this.#movePassed();
    this.run.block(wait, isAwaited);
    throw BLOCKED;
  }
}

function cancellation(): ClusterError {
  return new ClusterError("CANCELLED", "The job was cancelled");
}

function valueOf({ value = null, error }: Pick<RecordOf<"step">, "value" | "error">): Json {
  if (error !== undefined) throw errorOfStep(error);
  return value;
}

/** A time that has passed already counts as 0, so that `deadline - Date.now()` is valid. */
function duration(name: string, ms: Millis): Millis {
  if (typeof ms === "number" && ms <= MAX_DELAY_MS) return Math.max(0, Math.ceil(ms));
  throw new RangeError(`Invalid ${name} ${ms}: expected at most ${MAX_DELAY_MS} (366 days)`);
}
