import { type ClusterError, type Json, sleep, utf8Bytes } from "../../../base/core/mod.ts";
import {
  BATCH_JOBS,
  JOB_BATCH_BYTES,
  JOB_LOG_BYTES,
  JOB_LOG_LINE_CHARACTERS,
  type JobWrite,
  type NewStep,
  type QueueRequest,
  RECORD_OVERHEAD_BYTES,
  RESULT_BYTES,
  type Settlement,
} from "../protocol/mod.ts";
import { storable, Unstorable } from "./job_errors.ts";
import type { RecordCache } from "./record_cache.ts";
import { copyRequest, type Requester, RETRY_PAUSE_MS } from "./requester.ts";

/** Bytes of a write beyond its steps and log. */
const TOKEN_BYTES = 128;
/** The largest checkpoint that needs no free disk space, which only `save` checks. */
const SMALL_CHECKPOINT_BYTES = 4_096;
/** The most bytes that a character takes in JSON. */
const ESCAPED_BYTES = 6;

/** What a job needs of its consumer. */
export interface JobHolder {
  /** The queue's name. */
  readonly queue: string;
  /** Sends requests. */
  readonly requester: Requester;
  /** The records that it has read. */
  readonly recordCache: RecordCache;
  /** Whether a write may have `append`. */
  readonly appends: boolean;
  /** Sends a settlement with the others of this turn, until it is confirmed or refused. */
  settle(settlement: Settlement): Promise<void>;
  /** Sends a write of at most `bytes` bytes with those of its other jobs. */
  record(write: JobWrite, bytes: number): Promise<void>;
  /** Aborts its jobs if its lease has run out. */
  checkLease(): void;
  /** Reports an error that fails no job. */
  report(error: ClusterError): void;
}

/** A write that waits for its turn, and may still grow. */
interface Draft {
  readonly steps: NewStep[];
  readonly log: string[];
  bytes: number;
  logBytes: number;
  readonly sent: Promise<void>;
  /** What its log lines share. It never rejects. */
  logged?: Promise<void>;
}

/** Sends a delivery's writes one at a time, since the engine ignores one that was overtaken. */
export class JobWriter {
  /** Resolves when everything so far has been stored or refused. */
  idle: Promise<unknown> = Promise.resolve();
  readonly #holder: JobHolder;
  readonly #token: string;
  readonly #isAborted: () => boolean;
  #version = 0;
  #draft: Draft | undefined;
  /** Whether the engine has confirmed the latest write to the checkpoint that had its turn. */
  #isConfirmed = false;

  /** Records are sent again after transient errors, until `isAborted` holds. */
  constructor(holder: JobHolder, token: string, isAborted: () => boolean) {
    this.#holder = holder;
    this.#token = token;
    this.#isAborted = isAborted;
  }

  /** Copies and validates a checkpoint or progress report. Throws `Unstorable`. */
  prepareSave(fields: { checkpoint?: Json; progress?: Json }): QueueRequest<"save"> {
    const [[what, value]] = Object.entries(fields) as [[string, Json]];
    const save = { op: "save", queue: this.#holder.queue, token: this.#token, ...fields } as const;
    return storable(what, value, () => copyRequest(save));
  }

  /** Stores a progress report that `prepareSave` returned. */
  async saveProgress(request: QueueRequest<"save">): Promise<void> {
    await this.#inTurn((version) => this.#holder.requester.send({ ...request, version }));
  }

  /** Stores a valid checkpoint of that size. A small one goes with the other jobs' writes. */
  saveCheckpoint(checkpoint: Json, bytes: number): Promise<void> {
    const { queue, requester } = this.#holder;
    return this.#inTurn(async (version) => {
      const write = { token: this.#token, version, checkpoint };
      this.#isConfirmed = false;
      if (bytes <= SMALL_CHECKPOINT_BYTES) await this.#holder.record(write, bytes + TOKEN_BYTES);
      else await requester.send({ op: "save", queue, ...write });
      this.#isConfirmed = true;
    });
  }

  /** Appends keys to the checkpoint. Returns `false` instead if the write before it has failed. */
  extendCheckpoint(append: Record<string, Json>, bytes: number): Promise<boolean> {
    return this.#inTurn(async (version) => {
      if (!this.#isConfirmed) return false;
      this.#isConfirmed = false;
      await this.#holder.record({ token: this.#token, version, append }, bytes + TOKEN_BYTES);
      return this.#isConfirmed = true;
    });
  }

  /** Copies and validates a record. Throws `Unstorable`. */
  prepareStep<Step extends NewStep>(step: Step): Step {
    const writes = [{ token: this.#token, version: 1, steps: [step] }];
    const request = { op: "record" as const, queue: this.#holder.queue, writes };
    const value = "value" in step ? step.value : null;
    return storable("step", value, () => copyRequest(request)).writes[0]?.steps[0] as Step;
  }

  /** Stores what `prepareStep` returned, together with whatever else waits. */
  append(step: NewStep): Promise<void> {
    const bytes = utf8Bytes(JSON.stringify(step));
    const { steps = [], bytes: before = 0 } = this.#draft ?? {};
    if (steps.length === BATCH_JOBS || before + bytes > JOB_BATCH_BYTES) this.#draft = undefined;
    const draft = this.#open();
    draft.steps.push(step);
    draft.bytes += bytes;
    return draft.sent;
  }

  /** Stores records of steps together with a checkpoint that no longer has them. */
  move(steps: NewStep[], checkpoint: Json): Promise<void> {
    const bytes = utf8Bytes(JSON.stringify(steps)) + RESULT_BYTES;
    this.#draft = undefined;
    return this.#inTurn((version) => this.#write({ version, steps, checkpoint }, bytes));
  }

  /** Adds a line to the job's log. Of those that wait, only as many as the log keeps are sent. */
  log(message: string): Promise<void> {
    const draft = this.#open();
    const line = message.slice(0, JOB_LOG_LINE_CHARACTERS);
    draft.log.push(line);
    draft.logBytes += line.length + RECORD_OVERHEAD_BYTES;
    while (draft.logBytes > JOB_LOG_BYTES) {
      draft.logBytes -= (draft.log.shift() as string).length + RECORD_OVERHEAD_BYTES;
    }
    return draft.logged ??= draft.sent.catch((error) => this.#holder.report(error));
  }

  /** Enqueues children, and returns the index of their record. Throws `Unstorable`. */
  async spawn(
    name: string,
    jobs: QueueRequest<"spawn">["jobs"],
    traceparent: string | undefined,
  ): Promise<number> {
    const { queue, requester } = this.#holder;
    const spawn = { op: "spawn", queue, token: this.#token, version: 1, name, jobs } as const;
    const request = storable("children", jobs, () => copyRequest(spawn));
    const { index } = await this.#inTurn((version) =>
      this.persist(() => requester.send({ ...request, version }, { traceparent }))
    );
    return index;
  }

  /** Repeats a request through an outage: giving up would make the next run repeat a step. */
  async persist<Reply>(send: () => Promise<Reply>): Promise<Reply> {
    while (true) {
      try {
        return await send();
      } catch (thrown) {
        if (thrown instanceof Unstorable) throw thrown;
        const error = thrown as ClusterError;
        if (!error.retryable || this.#isAborted()) throw error;
        await sleep(this.#holder.requester.clock, RETRY_PAUSE_MS);
      }
    }
  }

  #open(): Draft {
    if (this.#draft !== undefined) return this.#draft;
    const sent = this.#inTurn((version) => {
      const { steps, log, bytes, logBytes } = draft;
      if (this.#draft === draft) this.#draft = undefined;
      const fields = { version, ...steps.length > 0 && { steps }, ...log.length > 0 && { log } };
      return this.#write(fields, bytes + ESCAPED_BYTES * logBytes);
    });
    const draft: Draft = { steps: [], log: [], bytes: 0, logBytes: 0, sent };
    return this.#draft = draft;
  }

  #write(fields: Omit<JobWrite, "token">, bytes: number): Promise<void> {
    const write = { token: this.#token, ...fields };
    return this.persist(() => this.#holder.record(write, bytes + TOKEN_BYTES));
  }

  #inTurn<Reply>(send: (version: number) => Promise<Reply>): Promise<Reply> {
    const version = ++this.#version;
    const sent = this.idle.then(() => send(version));
    this.idle = sent.catch(() => {});
    return sent;
  }
}
