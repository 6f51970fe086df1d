import { type ClusterError, isJsonObject, type Json } from "../../../base/core/mod.ts";
import {
  BATCH_JOBS,
  type Delivery,
  type NewStep,
  NUMBERED_STEP,
  recordName,
  STEP_NAME_CHARACTERS,
  STEPS_MARK,
} from "../protocol/mod.ts";
import type { JobCheckpoint } from "./job_checkpoint.ts";
import { storable, Unstorable } from "./job_errors.ts";
import { BLOCKED, type JobRun, type RunningJob } from "./job_run.ts";
import type { JobHolder, JobWriter } from "./job_writer.ts";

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
 * Stores the steps of one run, and decides what an error of storage does to the run.
 *
 * Steps go to the checkpoint until the job needs records. In a plain run, a
 * step throws when the run is aborted or it cannot be stored, but then no later step runs, so a
 * handler cannot compensate for either.
 */
export class StepStore {
  /** Whether new steps go to records. */
  isRecording: boolean;
  /** Until a wait or `attempts`: history alone must not change which errors a handler sees. */
  isPlain = true;
  /** Why a step of a plain run could not be stored. */
  refusal: unknown;
  readonly #job: SteppedJob;
  readonly #holder: JobHolder;
  readonly #writer: JobWriter;
  readonly #checkpoint: JobCheckpoint;
  readonly #run: JobRun;
  /** The keys in the checkpoint that this run has passed, in order. */
  readonly #passed: string[] = [];

  constructor(
    job: SteppedJob,
    holder: JobHolder,
    writer: JobWriter,
    checkpoint: JobCheckpoint,
    run: JobRun,
    isRecording: boolean,
  ) {
    this.#job = job;
    this.#holder = holder;
    this.#writer = writer;
    this.#checkpoint = checkpoint;
    this.#run = run;
    this.isRecording = isRecording;
  }

  /** Stores the new notes. After an abort there are none to keep: it may have caused a failure. */
  async saveNotes(unsaved: Map<string, Json>): Promise<void> {
    const notes = [...unsaved];
    if (notes.length === 0 || (this.#job.abortedBy ?? this.refusal) !== undefined) return;
    unsaved.clear();
    const withNotes = (saved: Record<string, Json>) => {
      const changed = { ...saved };
      for (const [name, value] of notes) {
        if (value === null) delete changed[NUMBERED_STEP + name];
        else changed[NUMBERED_STEP + name] = value;
      }
      return changed;
    };
    const added = notes.some(([, value]) => value === null) ? undefined : withNotes({});
    if (!this.isRecording && await this.#save(withNotes, added)) {
      return void this.#passed.push(...notes.map(([name]) => NUMBERED_STEP + name));
    }
    this.movePassed();
    const steps = notes
      .map(([name, value]) => this.#writer.prepareStep({ type: "step", name, value }));
    await Promise.all(steps.map((step) => this.#writer.append(step)));
  }

  /** Adds a step to the checkpoint. Returns `false` if it needs a record instead. */
  saveValue(key: string, value: Json): Promise<boolean> {
    const withStep = (saved: Record<string, Json>) =>
      storable("checkpoint", value, () => ({ ...saved, [key]: value, [STEPS_MARK]: true }));
    const { value: saved } = this.#checkpoint;
    const isMarked = isJsonObject(saved) && saved[STEPS_MARK] === true;
    return this.#save(
      withStep,
      isMarked && typeof value !== "function" ? { [key]: value } : undefined,
    );
  }

  /** Changes the checkpoint, unless that is full. `added` is for a change that only sets keys. */
  async #save(
    change: (saved: Record<string, Json>) => Json,
    added: Record<string, Json> | undefined,
  ): Promise<boolean> {
    try {
      await this.#writer.persist(async () => {
        const extended = added && this.#checkpoint.extend(added);
        // A write that has failed may yet arrive, so only the whole checkpoint can follow it.
        added = undefined;
        if (extended === undefined || !await this.#run.during(extended)) {
          await this.#job.save(change(this.saved()));
        }
      });
      return true;
    } catch (error) {
      if (!(error instanceof Unstorable)) this.refusal ??= error;
      const isFull = error instanceof Unstorable && error.code === "TOO_LARGE";
      if (!isFull) throw error;
      this.startRecording();
      return false;
    }
  }

  /** The steps and notes in the checkpoint, by key. */
  saved(): Record<string, Json> {
    const steps = this.#checkpoint.value ?? {};
    if (isJsonObject(steps)) return steps as Record<string, Json>;
    if (this.isRecording) return {};
    throw new TypeError("Steps need a checkpoint that is an object");
  }

  /** Marks a note to be moved to a record, if it is in the checkpoint. */
  passNote(name: string): void {
    const key = NUMBERED_STEP + name;
    if (Object.hasOwn(this.saved(), key)) this.#passed.push(key);
  }

  /** Returns a copy of a step's value in the checkpoint, and marks it to be moved to a record. */
  pass(key: string): Json {
    const value = structuredClone(this.saved()[key]) as Json;
    this.#passed.push(key);
    return value;
  }

  startRecording(): void {
    this.isRecording = true;
    this.movePassed();
  }

  /** Moves the steps that this run has passed from the checkpoint to records, in their order. */
  movePassed(): void {
    while (this.#passed.length > 0 && !this.#run.isClosed) {
      const rest = { ...this.saved() };
      const steps = this.#passed.splice(0, BATCH_JOBS).flatMap((key): NewStep[] => {
        const step = { type: "step", name: recordName(key), value: rest[key] as Json } as const;
        if (!Object.hasOwn(rest, key) || step.name.length > STEP_NAME_CHARACTERS) return [];
        delete rest[key];
        return [step];
      });
      if (steps.length === 0) continue;
      delete rest[STEPS_MARK];
      this.#job.checkpoint = rest;
      const move = () => this.#writer.move(steps, structuredClone(rest));
      this.#run.track(() => this.guard(move)).catch(() => {});
    }
  }

  /** Stores a record, and returns it as a replay would read it. */
  append<Step extends NewStep>(step: Step): Promise<Step> {
    this.movePassed();
    return this.guard(async () => {
      const copy = this.#writer.prepareStep(step);
      await this.#writer.append(copy);
      return structuredClone(copy);
    });
  }

  /** An error of storage ends the run. Only the handler of a plain run sees it. */
  async guard<T>(send: () => Promise<T>): Promise<T> {
    if (this.#run.isClosed) throw BLOCKED;
    try {
      return await send();
    } catch (thrown) {
      const error = thrown as ClusterError;
      const { token } = this.#job;
      const isLimit = error.code === "TOO_LARGE";
      const isInvalid = error instanceof Unstorable;
      const failure = isLimit && !isInvalid ? new Unstorable("step", error) : error;
      if (this.isPlain) {
        if (isLimit || !isInvalid) this.refusal ??= failure;
        throw failure;
      }
      if (error.code === "QUEUE_FULL") {
        this.#holder.report(error);
        this.#run.stop({ token, action: "release", delayMs: NO_ROOM_DELAY_MS });
      } else if (error.code === "CANCELLED" || error.code === "NOT_HELD") {
        this.#run.stop({ token, action: "release" });
      } else this.#run.stop({ failure });
      throw BLOCKED;
    }
  }

  /** Throws `BLOCKED` if nothing more may be stored, so that no action may begin. */
  checkLive(): void {
    if (this.#job.abortedBy !== undefined) {
      this.#run.stop({ token: this.#job.token, action: "release" });
    } else if (this.refusal !== undefined) this.#run.stop({ failure: this.refusal });
    if (this.#run.ending !== undefined || this.#run.isClosed) throw BLOCKED;
  }
}
