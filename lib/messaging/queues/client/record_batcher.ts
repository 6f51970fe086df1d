import { ClusterError } from "../../../base/core/mod.ts";
import { BATCH_JOBS, JOB_BATCH_BYTES, type JobWrite } from "../protocol/mod.ts";
import { inMicrotask } from "./microtask.ts";
import type { Requester } from "./requester.ts";

/** Requests in flight: with one, jobs split into two sets that wait for each other's requests. */
const MAX_REQUESTS = 2;

interface Pending {
  readonly write: JobWrite;
  readonly bytes: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Sends the writes of one consumer's jobs together, so that many steps cost one log entry. */
export class RecordBatcher {
  readonly #queue: string;
  readonly #requester: Requester;
  readonly #signal: AbortSignal;
  readonly #pending: Pending[] = [];
  #requests = 0;
  #isScheduled = false;

  /** Gives up when `signal` is aborted. */
  constructor(queue: string, requester: Requester, signal: AbortSignal) {
    this.#queue = queue;
    this.#requester = requester;
    this.#signal = signal;
  }

  /** Sends a valid write of at most `bytes` bytes, with the others that wait. */
  send(write: JobWrite, bytes: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ write, bytes, resolve, reject });
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#requests === MAX_REQUESTS || this.#pending.length === 0) return;
    this.#isScheduled = true;
    inMicrotask(() => void this.#sendBatch());
  }

  async #sendBatch(): Promise<void> {
    let bytes = 0;
    const count = this.#pending.findIndex((each, at) =>
      (bytes += each.bytes) > JOB_BATCH_BYTES && at > 0 || at === BATCH_JOBS
    );
    const batch = this.#pending.splice(0, count < 0 ? Infinity : count);
    this.#requests++;
    this.#isScheduled = false;
    this.#schedule();
    try {
      const writes = batch.map(({ write }) => write);
      const { refused } = await this.#requester.send({ op: "record", queue: this.#queue, writes }, {
        signal: this.#signal,
      });
      for (const { write, resolve, reject } of batch) {
        const error = refused[write.token];
        if (error === undefined) resolve();
        else reject(ClusterError.from(error));
      }
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    this.#requests--;
    this.#schedule();
  }
}
