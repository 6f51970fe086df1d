import {
  type Clock,
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type Millis,
  sleep,
} from "../../../base/core/mod.ts";
import {
  type ChildOutcome,
  type Delivery,
  isNote,
  MAX_DELAY_MS,
  type QueueRequest,
  recordName,
  type StepRecord,
  type Wait,
} from "../protocol/mod.ts";
import { sendableJobResult } from "../../../base/rpc/mod.ts";
import type { StepOptions } from "./api.ts";
import { currentScope, runInScope } from "./current_scope.ts";
import type { JobCheckpoint } from "./job_checkpoint.ts";
import { fieldOf, isFinal } from "./job_errors.ts";
import { BLOCKED, JobRun } from "./job_run.ts";
import type { JobHolder, JobWriter } from "./job_writer.ts";
import { StepCalls } from "./step_calls.ts";
import { briefErrorOf, errorOfStep, stepErrorOf } from "./step_errors.ts";
import { type RecordOf, StepRecords } from "./step_records.ts";
import { type StepCall, StepScope } from "./step_scope.ts";
import { type SteppedJob, StepStore } from "./step_store.ts";
import type { WatchedPromise } from "./watched_promise.ts";

/** The pause after a step's first failure, unless it has its own. It doubles each time. */
const BACKOFF_MS = 1_000;
/** The longest such pause. */
const MAX_BACKOFF_MS = 3_600_000;
/** The fix for a handler that needs a step's own error. */
const RECOGNIZE_ERRORS = 'test the name or code of the error, not "instanceof"';

/**
 * The steps and waits of one run.
 *
 * Once the job has used a wait or `attempts`, a step either returns, throws the application's error
 * or `CANCELLED`, or never settles. In the last case `JobRun` ends the run.
 */
export class JobSteps {
  /** Decides when the run ends without its handler. */
  readonly run: JobRun;
  readonly #job: SteppedJob;
  readonly #holder: JobHolder;
  readonly #writer: JobWriter;
  readonly #checkpoint: JobCheckpoint;
  readonly #clock: Clock;
  readonly #store: StepStore;
  readonly #calls = new StepCalls((note) => this.#store.passNote(note));
  readonly #records = new StepRecords();
  /** The name of the latest record, until this run gets there. */
  #replaysUntil: string | undefined;
  #hasRunStep = false;
  #owesCancellation = false;
  #isCancelled = false;
  /** Set until an action's first `await`. */
  #isCalling = false;
  /** Set while the latest call threw `CANCELLED` after a step had failed. */
  #interrupted: { readonly name: string; readonly failed: string } | undefined;

  /** See `JobRun` for `end`. */
  constructor(
    job: SteppedJob,
    holder: JobHolder,
    writer: JobWriter,
    checkpoint: JobCheckpoint,
    isRecording: boolean,
    end: (() => void) | undefined,
  ) {
    this.#job = job;
    this.#holder = holder;
    this.#writer = writer;
    this.#checkpoint = checkpoint;
    this.run = new JobRun(job, holder, end);
    this.#clock = holder.requester.clock;
    this.#store = new StepStore(job, holder, writer, checkpoint, this.run, isRecording);
    this.#readCheckpointNotes();
  }

  /** Reads all records of the job, before its handler starts. */
  async load({ records, next, cancelled }: NonNullable<Delivery["workflow"]>): Promise<void> {
    const { queue, requester, recordCache } = this.#holder;
    const { id } = this.#job;
    const fetch = (from: number) =>
      this.#writer.persist(() => requester.send({ op: "steps", queue, id, from }));
    if (next === 0) [records, next] = [await recordCache.read(id, fetch), null];
    this.#records.add(records);
    while (next !== null) {
      ({ records, next } = await fetch(next));
      this.#records.add(records);
    }
    this.#readCheckpointNotes();
    for (const { record: { name, value = null, index }, nextWork } of this.#records.notes) {
      const precedesWait = index < this.#records.lastWaitIndex;
      this.#calls.notes.add(name, { value, precedesWait, nextWork });
    }
    this.#isCancelled = cancelled === true;
    this.#store.isPlain = !this.#records.hasWaits;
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
      if (this.#calls.notes.unsaved.size > 0) await this.#store.guard(() => this.saveNotes());
      const index = await this.#store.guard(() =>
        this.#writer.spawn(name, jobs, this.#job.traceparent)
      );
      return { type: "recorded", index };
    });
  }

  /** See `Job.log`. */
  log(message: string): Promise<void> {
    const isReplaying = this.#replaysUntil !== undefined && !this.#hasRunStep;
    if (isReplaying || this.run.isClosed) return Promise.resolve();
    return this.run.during(this.#writer.log(message));
  }

  /** The handler has ended, so the run no longer parks. */
  handlerEnded(): void {
    this.run.handlerEnded();
    if (this.#store.isRecording) this.#store.movePassed();
  }

  /** Whether a cancelled job's latest step has failed, so that it has not compensated. */
  get hasFailedToCompensate(): boolean {
    return this.#isCancelled && this.#calls.root.hasJustFailed;
  }

  /** What a handler that throws `thrown` fails with; `undefined` if it ends as cancelled. */
  failureOf(thrown: unknown): { failure: unknown } | undefined {
    if (!this.#records.hasCancellation || fieldOf(thrown, "code") !== "CANCELLED") {
      return { failure: thrown };
    }
    if (this.#interrupted === undefined) return undefined;
    const { name, failed } = this.#interrupted;
    const message = `Cancelled at "${name}" after step "${failed}" had failed, so compensation ` +
      "may be unfinished; to continue it: " +
      `muster queue retry ${this.#holder.queue} ${this.#job.id} --from ${name}`;
    return { failure: new ClusterError("CANCELLED", message) };
  }

  /**
   * Returns the failure of a handler that has left its earlier path after a replayed error, as when
   * the copy failed `instanceof`. From the next attempt on, that step runs again instead.
   */
  async divergence(): Promise<Error | undefined> {
    if (this.#calls.divergence.unfollowed === undefined) return undefined;
    await sleep(this.#clock, 0); // Another branch of the replay may be behind.
    const call = this.#calls.divergence.unfollowed as StepCall | undefined;
    if (call === undefined) return undefined;
    this.#calls.divergence.rerun(call);
    await this.saveNotes().catch((error) => this.#holder.report(error));
    return new TypeError(
      `The replay took another path after the saved error of step "${call.name}", so that step ` +
        `will run again: ${RECOGNIZE_ERRORS}`,
    );
  }

  /** Ends a run that has diverged, before it begins anything new. */
  async #checkPath(): Promise<void> {
    const failure = await this.divergence();
    if (failure === undefined) return;
    this.#store.refusal ??= failure;
    if (this.#store.isPlain) throw failure;
    this.#store.checkLive();
  }

  /** The handler gives up this attempt, so the next one retries the steps that it failed on. */
  async retractFailures(error: unknown): Promise<void> {
    if (this.run.ending !== undefined) return;
    if (!this.#isCancelled) {
      this.#calls.failures.retract(this.#calls.root, error, this.#replaysUntil !== undefined);
    } else if (this.#interrupted === undefined) {
      this.#calls.failures.retractLatest(this.#calls.root);
    }
    // If this is lost, the next attempt fails in the same way and tries again.
    await this.saveNotes().catch((error) => this.#holder.report(error));
  }

  /** See `StepStore.saveNotes`. */
  saveNotes(): Promise<void> {
    return this.#store.saveNotes(this.#calls.notes.unsaved);
  }

  #readCheckpointNotes(): void {
    if (!isJsonObject(this.#checkpoint.value)) return;
    const precedesWait = this.#records.lastWaitIndex >= 0;
    for (const [key, value] of Object.entries(this.#store.saved())) {
      const name = recordName(key);
      if (isNote(name)) this.#calls.notes.add(name, { value, precedesWait, isInCheckpoint: true });
    }
  }

  get #scope(): StepScope {
    const scope = currentScope();
    return scope?.owner === this.#calls ? scope : this.#calls.root;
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
      this.#store.isPlain = false;
      this.#store.startRecording();
    }
    const call = this.#calls.begin(name, this.#scope);
    const { recorded, slot: { key }, scope: { outer } } = call;
    const { main, backoffs = [] } = this.#recall(call, "step") ?? {};
    if (main?.type === "step" || Object.hasOwn(this.#store.saved(), key)) {
      const outcome = main?.type === "step" ? main : { value: this.#store.pass(key) };
      // An earlier version saved this inner step without a note.
      if (outer !== undefined && this.#calls.notes.unsaved.size > 0) {
        await this.run.track(() => this.#store.guard(() => this.saveNotes()));
      }
      return this.#valueOf(call, outcome);
    }
    if (this.#calls.divergence.unfollowed !== undefined) {
      await this.run.track(() => this.#checkPath());
    }
    const pause = backoffs.at(-1);
    const isPausing = pause !== undefined && this.#records.outcomesOf(pause) === undefined;
    const handlesFailure = call.followsFailure ||
      (backoffs.length > 0 && call.scope.failures.length > 0);
    // Before the end of the replay, this step has thrown in an earlier run and was caught.
    const isDue = isPausing || this.#replaysUntil === undefined;
    if (this.#owesCancellation && isDue && !handlesFailure && outer === undefined) {
      return await this.#cancel(call, "step");
    }
    if (isPausing) this.#block({ type: "recorded", index: pause.index });
    return await this.run.track(async () => {
      if (this.#calls.notes.unsaved.size > 0) await this.#store.guard(() => this.saveNotes());
      const startedAt = this.#clock.now();
      const attempt = backoffs.length + 1;
      const scope = new StepScope(this.#calls, call);
      let outcome: Pick<RecordOf<"step">, "value" | "error">;
      try {
        const returned = await this.#call(scope, action) ?? null;
        const value = sendableJobResult(this.#holder.queue, returned, "step");
        outcome = { value };
        // No earlier run got this value, so this run may never reach the latest record.
        if (this.#owesCancellation) this.#replaysUntil = undefined;
        if (!this.#store.isRecording && await this.#store.saveValue(key, value)) {
          return this.#valueOf(call, { value: this.#store.pass(key) });
        }
      } catch (thrown) {
        if (!this.#store.isPlain) this.#store.checkLive();
        this.#calls.failures.retract(scope, thrown, false);
        if (attempts === undefined) {
          this.#calls.failures.save(call, thrown);
          throw thrown;
        }
        if (attempt < attempts && !isFinal(thrown)) {
          if (outer !== undefined && call.scope.isRunning) {
            // The pause would keep the outer step running for ever.
            const failure = cannotWait(call.scope, `"${name}", which needs a retry,`);
            this.run.stop({ failure: Object.assign(failure, { cause: thrown }) });
            throw failure;
          }
          const ms = Math.min(
            backoffMs * 2 ** Math.min(attempt - 1, 40),
            Math.max(backoffMs, MAX_BACKOFF_MS),
          );
          this.#block({ type: "backoff", name: recorded, ms, error: briefErrorOf(thrown) });
        }
        outcome = { error: stepErrorOf(thrown) };
      }
      const durationMs = Math.round(this.#clock.now() - startedAt);
      const step = { type: "step", name: recorded, ...outcome, durationMs } as const;
      const stored = await this.#store.append(attempt > 1 ? { ...step, attempts: attempt } : step)
        .catch((error) => {
          if (error !== BLOCKED) this.#calls.failures.save(call, error);
          throw error;
        });
      return this.#valueOf(call, stored);
    });
  }

  #valueOf(
    call: StepCall,
    { value = null, error }: Pick<RecordOf<"step">, "value" | "error">,
  ): Json {
    if (error === undefined) {
      call.scope.returned(call);
      if (this.#calls.divergence.claimWarning(call)) this.#warnOfDivergence(call);
      return value;
    }
    const thrown = errorOfStep(error);
    call.scope.failed(call, thrown);
    throw thrown;
  }

  #warnOfDivergence({ name }: StepCall): void {
    const message = `Step "${name}" of job ${this.#job.id} in queue ${this.#holder.queue} has ` +
      "succeeded, but an earlier run caught its error and did other work. Check whether work was " +
      `done twice. The handler did not recognize the saved error: ${RECOGNIZE_ERRORS}`;
    this.#holder.report(new ClusterError("BAD_REQUEST", message, { details: { diverged: name } }));
  }

  #call(scope: StepScope, action: () => unknown): Promise<unknown> {
    this.#holder.checkLease();
    const interruption = this.#job.abortedBy ?? this.#store.refusal;
    if (!this.#store.isPlain) this.#store.checkLive();
    else if (interruption !== undefined) throw interruption;
    this.#hasRunStep = true;
    this.#isCalling = true;
    const result = runInScope(scope, action);
    this.#isCalling = false;
    return result;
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
      const scope = this.#scope;
      const isInside = scope.outer !== undefined && scope.isRunning;
      if (isInside && this.#isCalling) throw cannotWait(scope, `"${name}"`);
      this.#store.isPlain = false;
      this.#store.startRecording();
      const call = this.#calls.begin(name, isInside ? scope : this.#calls.root);
      const { recorded } = call;
      const { main } = this.#recall(call, type) ?? {};
      const outcomes = main && this.#records.outcomesOf(main);
      const isLate = this.#owesCancellation && outcomes?.some((outcome) => "late" in outcome);
      if (outcomes !== undefined && !isLate) {
        if (type !== "sleep") call.scope.waited(call);
        return read(outcomes);
      }
      if (isInside) await this.#untilOutside(call, () => promise);
      if (this.#calls.divergence.unfollowed !== undefined) {
        await this.run.track(() => this.#checkPath());
      }
      if (this.#owesCancellation) {
        await this.#untilAwaited(isAwaited);
        return await this.#cancel(call, type);
      }
      this.#store.checkLive();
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
    while (!isAwaited()) await this.#nextAwait();
  }

  /** Holds a wait back until the action that began it has ended. Fails if that depends on it. */
  async #untilOutside(
    { scope, name }: StepCall,
    wait: () => WatchedPromise<unknown>,
  ): Promise<void> {
    await this.run.track(() => sleep(this.#clock, 0));
    const error = cannotWait(scope, `"${name}"`);
    // A combinator may yet settle without it.
    if (scope.isRunning && !wait().isRequired) {
      this.#holder.report(new ClusterError("BAD_REQUEST", error.message));
    }
    scope.onEnded = () => this.run.watch.onAwaited.emit();
    for (; scope.isRunning; await this.#nextAwait()) {
      if (!wait().isRequired) continue;
      this.run.stop({ failure: error });
      throw error;
    }
  }

  async #nextAwait(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const unsubscribe = this.run.watch.onAwaited.subscribe(resolve);
    await promise;
    unsubscribe();
  }

  /** What earlier runs recorded under a name. Throws if that was a cancellation. */
  #recall(call: StepCall, type: StepRecord["type"]): ReturnType<StepRecords["named"]> {
    this.run.handlerMoved();
    if (type === "step") {
      this.#interrupted = undefined;
      this.#calls.failures.replay(call);
    }
    const name = call.recorded;
    const known = this.#records.named(name);
    if (name === this.#replaysUntil) this.#replaysUntil = undefined;
    if (known?.isCancelled) throw this.#cancellation(call, type);
    if (known?.main === undefined || known.main.type === type) return known;
    const message = `"${name}" is recorded as ${known.main.type}, not as ${type}: rename it`;
    this.run.stop({ failure: new TypeError(message) });
    throw BLOCKED;
  }

  /** Until this is stored, concurrent steps and waits are cancelled too. */
  #cancel(call: StepCall, type: StepRecord["type"]): Promise<never> {
    this.#store.checkLive();
    return this.run.track(async () => {
      await this.#store.append({ type: "cancelled", name: call.recorded });
      this.#owesCancellation = false;
      this.#hasRunStep = this.#records.hasCancellation = true;
      throw this.#cancellation(call, type);
    });
  }

  #cancellation({ recorded }: StepCall, type: StepRecord["type"]): ClusterError {
    // A wait after the failure of a step without `attempts` usually follows an optional step.
    const failure = this.#calls.root.failures
      .findLast(({ note }) => type === "step" || note === undefined);
    this.#interrupted = failure && { name: recorded, failed: failure.call.recorded };
    return new ClusterError("CANCELLED", "The job was cancelled");
  }

  #block(wait: Wait, isAwaited = (): boolean => true): never {
    this.#store.movePassed();
    this.run.block(wait, isAwaited);
    throw BLOCKED;
  }
}

function cannotWait({ outer }: StepScope, what: string): TypeError {
  return new TypeError(`A step cannot wait: move ${what} out of "${outer?.name}"`);
}

/** A time that has passed already counts as 0, so that `deadline - Date.now()` is valid. */
function duration(name: string, ms: Millis): Millis {
  if (typeof ms === "number" && ms <= MAX_DELAY_MS) return Math.max(0, Math.ceil(ms));
  throw new RangeError(`Invalid ${name} ${ms}: expected at most ${MAX_DELAY_MS} (366 days)`);
}
