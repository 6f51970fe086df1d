import { ClusterError, firstWords, messageOf, type Millis, retry } from "../../../base/core/mod.ts";
import type { Activity } from "../../procedures/mod.ts";
import {
  FIRST_RETRY_MS,
  LINE_CHARACTERS,
  LONGEST_RETRY_MS,
  STEP_RETRY_MS,
  STEPS_AT_ONCE,
} from "../limits.ts";
import type { OperationRecord, StepRecord } from "../operation_table.ts";
import { type Action, isRestoring } from "../protocol/mod.ts";
import { canBeCut, NotBegun, perform } from "./actions.ts";
import { changeRecord, endPauses, isHalfRestored } from "./pauses.ts";
import { type MasterDependencies, StepSession } from "./step_session.ts";
import { keepUploads } from "./uploads.ts";

/**
 * Runs the steps of one *operation* (a project's deploy, rollback or restore) until it ends or this
 * node is no longer the master (`over`). Each step's state is stored, so the next master resumes.
 */
export class OperationRun {
  /** The progress that a step has last reported, for followers. It is not stored. */
  activity: Activity | undefined;
  readonly #dependencies: MasterDependencies;
  readonly #number: number;
  /** Until then any failure may come from the loss of the earlier master, and is retried. */
  readonly #retriesAllUntil: Millis;
  readonly #canceled = new AbortController();
  #changed = new AbortController();
  #progressedAt: Millis;
  #writes: Promise<unknown> = Promise.resolve();

  /** `isInherited` says that another master has begun it. */
  constructor(dependencies: MasterDependencies, number: number, isInherited: boolean) {
    this.#dependencies = dependencies;
    this.#number = number;
    this.#progressedAt = this.#now;
    this.#retriesAllUntil = this.#now + (isInherited ? STEP_RETRY_MS : 0);
    if (this.#operation.canceled) this.cancel();
  }

  /** Aborts with the next change of the operation. */
  get nextChange(): AbortSignal {
    return this.#changed.signal;
  }

  /** The time since it last changed, or a step showed something new, on this master. */
  get idleMs(): Millis {
    return Math.round(this.#now - this.#progressedAt);
  }

  get #now(): Millis {
    return this.#dependencies.node.ports.clock.now();
  }

  get #operation(): OperationRecord {
    return this.#dependencies.table.copy.operations.get(this.#number) as OperationRecord;
  }

  /** Ends the steps that can be cut short. The cancellation must be stored already. */
  cancel(): void {
    this.#canceled.abort(new ClusterError("CANCELLED", "The operation was canceled"));
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const { over, node: { events, ports: { clock } } } = this.#dependencies;
    const shouldRetry = (error: unknown): boolean => {
      const message = `An operation on a project cannot proceed: ${messageOf(error)}`;
      if (!(error instanceof ClusterError)) {
        events.emit({ event: "warning", code: "HANDLER_FAILED", message });
      }
      return this.#operation?.endedAt === null;
    };
    const attempt = async (): Promise<void> => {
      over.throwIfAborted();
      await this.#runSteps();
      await this.#end();
    };
    const options = { pauseMs: FIRST_RETRY_MS, signals: [over], shouldRetry };
    await retry(clock, attempt, options).catch(() => {});
  }

  async #runSteps(): Promise<void> {
    const { over } = this.#dependencies;
    using uploads = keepUploads(this.#dependencies, () => this.#operation, this.#canceled.signal);
    // Once several members have the uploads, the loss of one does not fail a later step.
    if (this.#operation.steps.every(({ state }) => state === "pending")) {
      this.activity = { step: "copying the files" };
      await uploads.copied;
      this.activity = undefined;
    }
    const active = new Map<number, Promise<unknown>>();
    while (true) {
      over.throwIfAborted();
      for (const index of dueSteps(this.#operation, new Set(active.keys()))) {
        active.set(index, this.#runStep(index).finally(() => active.delete(index)));
      }
      if (active.size === 0) return;
      await Promise.race(active.values());
    }
  }

  /** Resolves once its outcome is stored, or this node is no longer the master. */
  async #runStep(index: number): Promise<void> {
    const { over } = this.#dependencies;
    const { type } = this.#operation.steps[index] as StepRecord;
    const signal = canBeCut(type) ? AbortSignal.any([over, this.#canceled.signal]) : over;
    let shown: Activity | undefined;
    const session = new StepSession(this.#dependencies, this.#number, index, signal, {
      save: (fields) => this.#write(fields, index),
      show: (activity) => {
        const hasProgressed = activity?.step !== shown?.step || activity?.bytes !== shown?.bytes;
        if (hasProgressed) this.#progressedAt = this.#now;
        this.activity = shown = activity;
      },
    });
    const outcome = await this.#attempt(session).then(
      (): Partial<StepRecord> => ({ state: "done", error: null }),
      (error): Partial<StepRecord> =>
        signal.aborted || error instanceof NotBegun
          ? { state: "pending" }
          : { state: "failed", error: errorData(error) },
    );
    this.activity = undefined;
    await this.#write(outcome, index).catch(() => {});
  }

  /** Retries a step for `STEP_RETRY_MS`, or without limit while the data is half restored. */
  async #attempt(session: StepSession): Promise<void> {
    const { apps, node: { ports: { clock } } } = this.#dependencies;
    const { signal, operation: { project } } = session;
    let giveUpAt: Millis | undefined;
    const shouldRetry = (thrown: unknown): boolean => {
      const error = ClusterError.from(thrown);
      if (error.code === "ROLLOUT_FAILED" || thrown instanceof NotBegun) return false;
      giveUpAt ??= clock.now() + STEP_RETRY_MS;
      if (clock.now() < (error.retryable ? giveUpAt : this.#retriesAllUntil)) {
        session.say(`Trying again after: ${error.message}`);
        return true;
      }
      if (!isRestoring(session.step) || !isHalfRestored(project, apps.records)) return false;
      const failures = (session.step.failures ?? 0) + 1;
      session.save({ failures, error: errorData(error) }).catch(() => {});
      return true;
    };
    const once = async (): Promise<void> => {
      signal.throwIfAborted();
      await session.save({ state: "running" });
      await perform(session, session.step.action as Action);
    };
    const pauses = { pauseMs: FIRST_RETRY_MS, longestPauseMs: LONGEST_RETRY_MS };
    await retry(clock, once, { ...pauses, signals: [signal], shouldRetry });
  }

  async #end(): Promise<void> {
    const { apps, node: { ports: { clock } } } = this.#dependencies;
    const { driver } = await apps.onMaster();
    const { project, steps, needs, restore, canceled } = this.#operation;
    const mayServe = canceled?.halfRestored === "serve" ||
      steps.every((step) => !isRestoring(step) || step.state === "done");
    // Only a restore, which needs an admin, may end the pause of a restore.
    await endPauses(driver, project, restore !== undefined && mayServe);
    for (const [app, wanted] of Object.entries(needs)) {
      const isUnfinished = steps.some((step) => step.app === app && step.state !== "done");
      if (isUnfinished || apps.records.get(app)?.project !== project) continue;
      await changeRecord(driver, project, app, (record) => ({ ...record, needs: wanted }));
    }
    await this.#write({ endedAt: Math.floor(clock.wallTime()) });
  }

  /** Writes in the order of the calls. It fails only once this node is no longer the master. */
  #write(fields: Partial<OperationRecord> | Partial<StepRecord>, step?: number): Promise<void> {
    const { table, over, node: { ports: { clock } } } = this.#dependencies;
    const change = { number: this.#number, fields, ...step !== undefined && { step } };
    const propose = async (): Promise<void> => {
      over.throwIfAborted();
      // The leader must apply exactly what the others decode, without `undefined`.
      await table.propose({ type: "operations-update", ...JSON.parse(JSON.stringify(change)) });
      this.#progressedAt = this.#now;
      this.#changed.abort();
      this.#changed = new AbortController();
    };
    const options = { pauseMs: FIRST_RETRY_MS, signals: [over], shouldRetry: () => true };
    const written = this.#writes.then(() => retry(clock, propose, options));
    this.#writes = written.catch(() => {});
    return written;
  }
}

/**
 * The positions of the steps to begin now. After a failure or a cancellation, only those that an
 * earlier master has begun go on.
 */
function dueSteps({ steps, canceled }: OperationRecord, active: ReadonlySet<number>): number[] {
  const isStopping = canceled !== undefined || steps.some(({ state }) => state === "failed");
  const indexesOf = (matches: (step: StepRecord) => boolean): number[] =>
    steps.flatMap((step, index) => !active.has(index) && matches(step) ? index : []);
  const begun = indexesOf(({ state }) => state === "running");
  const ready = indexesOf(({ state, after }) =>
    !isStopping && state === "pending" && after.every((each) => steps[each]?.state === "done")
  );
  return [...begun, ...ready].slice(0, Math.max(begun.length, STEPS_AT_ONCE - active.size));
}

function errorData(thrown: unknown): NonNullable<StepRecord["error"]> {
  const data = ClusterError.from(thrown).toJSON();
  return { ...data, message: firstWords(data.message, LINE_CHARACTERS) };
}
