import { ClusterError, isInDoubt } from "../../core/mod.ts";
import type { EnqueuedJob, NewJob } from "../protocol/mod.ts";

/** Puts in one request: enough to share its cost, and few enough to overlap with the next. */
const SHARED_JOBS = 32;
/** Characters of those puts, unless the first alone is larger: far below a frame. */
const SHARED_CHARACTERS = 65_536;

/** Enqueues all of the jobs or none. */
type PutMany = (queue: string, jobs: NewJob[]) => Promise<EnqueuedJob[]>;

interface Batch {
  readonly queue: string;
  readonly jobs: NewJob[];
  readonly reply: PromiseWithResolvers<EnqueuedJob[]>;
  characters: number;
}

/** Sends the consecutive single puts that a program makes in one turn as one request. */
export class PutBatcher {
  readonly #putMany: PutMany;
  #open: Batch | undefined;

  constructor(putMany: PutMany) {
    this.#putMany = putMany;
  }

  /** Enqueues a valid job. It succeeds or is refused as if it had been sent alone. */
  async put(queue: string, job: NewJob): Promise<EnqueuedJob> {
    const batch = this.#batchFor(queue, JSON.stringify(job).length);
    const index = batch.jobs.push(job) - 1;
    try {
      return (await batch.reply.promise)[index] as EnqueuedJob;
    } catch (error) {
      const isRefused = error instanceof ClusterError && !error.retryable && !isInDoubt(error);
      if (!isRefused || batch.jobs.length === 1) throw error;
      // A queue without room for all of them may have room for this one.
      return (await this.#putMany(queue, [job]))[0] as EnqueuedJob;
    }
  }

  /** Sends the waiting puts, so that a later request does not overtake them. */
  flush(): void {
    const batch = this.#open;
    this.#open = undefined;
    batch?.reply.resolve(this.#putMany(batch.queue, batch.jobs));
  }

  #batchFor(queue: string, characters: number): Batch {
    let batch = this.#open;
    if (
      batch?.queue !== queue || batch.jobs.length >= SHARED_JOBS ||
      batch.characters + characters > SHARED_CHARACTERS
    ) {
      this.flush();
      batch = this.#open = { queue, jobs: [], reply: Promise.withResolvers(), characters: 0 };
      queueMicrotask(() => this.flush());
    }
    batch.characters += characters;
    return batch;
  }
}
