import { type Clock, ClusterError, encodedLength, type Millis } from "../../../base/core/mod.ts";
import {
  type EnqueuedJob,
  type NewJob,
  putAlone,
  type QueueReply,
  type QueueRequest,
} from "../protocol/mod.ts";
import { inMicrotask } from "./microtask.ts";

/** Puts in one request: enough to share its cost, and few enough to overlap with the next. */
const SHARED_JOBS = 32;
/** Characters of those puts, unless the first alone is larger: far below a frame. */
const SHARED_CHARACTERS = 65_536;
/** A put with more characters than this never shares a request. */
export const LONE_CHARACTERS = 32_768;
/** The longest that puts wait to learn whether jobs with ids may share a request. */
const PROBE_MS = 1_000;

/** What the batcher needs of its requester. */
export interface PutSender {
  /** The clock of this process. */
  readonly clock: Pick<Clock, "now">;
  /** The time that each put has. */
  readonly timeoutMs: Millis;
  /** A new request id. */
  nextId(): string;
  /** Sends a request, and retries it. */
  send(request: QueueRequest<"put">, timeoutMs: Millis): Promise<QueueReply<"put">>;
}

interface Batch {
  readonly queue: string;
  readonly giveUpAt: Millis;
  readonly jobs: NewJob[];
  readonly replies: PromiseWithResolvers<EnqueuedJob>[];
  characters: number;
}

/**
 * Sends the consecutive single puts that a program makes in one turn as one request, in which the
 * engine enqueues or refuses each on its own.
 */
export class PutBatcher {
  readonly #sender: PutSender;
  /** In order. They wait for the end of their turn, or for the probe. */
  #waiting: Batch[] = [];
  /** The last of those, until its turn ends. */
  #open: Batch | undefined;
  /** Whether the engine lets jobs with deduplication ids share a request, once it has said. */
  #withIds: boolean | undefined;
  #isProbing = false;
  /** Puts wait only for the first probe. */
  #hasProbed = false;

  constructor(sender: PutSender) {
    this.#sender = sender;
  }

  /** Enqueues a valid job. */
  put(queue: string, job: NewJob): Promise<EnqueuedJob> {
    const batch = this.#batchFor(queue, job);
    const reply = Promise.withResolvers<EnqueuedJob>();
    batch.jobs.push(job);
    batch.replies.push(reply);
    return reply.promise;
  }

  /** Sends the waiting puts, so that a later request does not overtake them. */
  flush(): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#open = undefined;
    for (const batch of waiting) {
      const isShared = batch.jobs.length > 1 && (this.#withIds || !hasIds(batch));
      if (isShared) void this.#sendTogether(batch);
      else this.#sendSingly(batch);
    }
  }

  #batchFor(queue: string, job: NewJob): Batch {
    const length = encodedLength(job);
    const characters = length > LONE_CHARACTERS ? Infinity : length;
    let batch = this.#open;
    if (
      batch?.queue !== queue || batch.jobs.length >= SHARED_JOBS ||
      batch.characters + characters > SHARED_CHARACTERS
    ) {
      this.#close();
      const giveUpAt = this.#sender.clock.now() + this.#sender.timeoutMs;
      batch = this.#open = { queue, giveUpAt, jobs: [], replies: [], characters: 0 };
      this.#waiting.push(batch);
      inMicrotask(() => this.#close());
    }
    batch.characters += characters;
    return batch;
  }

  #close(): void {
    const batch = this.#open;
    this.#open = undefined;
    if (batch === undefined) return;
    const needsProbe = this.#withIds === undefined && batch.jobs.length > 1 && hasIds(batch);
    if (needsProbe && !this.#isProbing) void this.#probe(batch.queue);
    if (this.#hasProbed || !this.#isProbing) this.flush();
  }

  async #probe(queue: string): Promise<void> {
    const sender = this.#sender;
    this.#isProbing = true;
    try {
      const { withIds } = await sender.send(
        { op: "put", queue, jobs: [], each: true },
        Math.ceil(Math.min(PROBE_MS, sender.timeoutMs / 4)),
      );
      this.#withIds = withIds;
    } catch {
      // The puts meet the same error on their own.
    }
    this.#isProbing = false;
    this.#hasProbed = true;
    this.flush();
  }

  async #sendTogether(batch: Batch): Promise<void> {
    const { replies } = batch;
    try {
      const { jobs, refused = {} } = await this.#send(batch, {
        ...this.#requestOf(batch),
        each: true,
      });
      let next = 0;
      for (const [index, { resolve, reject }] of replies.entries()) {
        if (index in refused) reject(ClusterError.from(refused[index]));
        else resolve(jobs[next++] as EnqueuedJob);
      }
    } catch (error) {
      for (const { reject } of replies) reject(error);
    }
  }

  #sendSingly(batch: Batch): void {
    const request = this.#requestOf(batch);
    for (const [index, { resolve, reject }] of batch.replies.entries()) {
      this.#send(batch, putAlone(request, index))
        .then(({ jobs }) => resolve(jobs[0] as EnqueuedJob), reject);
    }
  }

  #requestOf({ queue, jobs }: Batch): QueueRequest<"put"> {
    return { op: "put", queue, jobs, requestId: this.#sender.nextId() };
  }

  #send({ giveUpAt }: Batch, request: QueueRequest<"put">): Promise<QueueReply<"put">> {
    const sender = this.#sender;
    return sender.send(request, Math.max(1, Math.ceil(giveUpAt - sender.clock.now())));
  }
}

function hasIds({ jobs }: Batch): boolean {
  return jobs.some(({ id }) => id !== undefined);
}
