import { ClusterError } from "../../../base/core/mod.ts";
import type { MasterLog } from "../../../cluster/state/mod.ts";
import { PUBLISHED_BYTES, PUBLISHED_JOBS } from "../protocol/mod.ts";

/** Bytes that a stored payload takes beyond its text. */
const BLOB_OVERHEAD_BYTES = 64;

/** What commands add to the queues, at most. */
export interface Growth {
  /** The number of jobs. */
  jobs: number;
  /** The size of their payloads. */
  bytes: number;
}

/**
 * Counts what the commands in flight will add. The table does not show it yet, so without this each
 * of many concurrent commands would be checked against the same free room.
 */
export class Admission {
  /** The sum over the commands in flight. */
  readonly pending: Growth = { jobs: 0, bytes: 0 };
  /** The commands in flight that may take away any amount of room, such as a change of limits. */
  unsized = 0;
  readonly #log: Pick<MasterLog, "checkRoom">;
  readonly #unsavedBytes: () => number;

  /** `unsavedBytes` returns the bytes of applied jobs that are not on disk yet. */
  constructor(log: Pick<MasterLog, "checkRoom">, unsavedBytes: () => number) {
    this.#log = log;
    this.#unsavedBytes = unsavedBytes;
  }

  /** Whether `checkFanOut` refuses everything until earlier jobs are applied and on disk. */
  get isBacklogged(): boolean {
    const { jobs, bytes } = this.pending;
    return jobs >= PUBLISHED_JOBS || bytes + this.#unsavedBytes() >= PUBLISHED_BYTES / 2;
  }

  /** Counts a command until it has been applied or has failed. */
  track<T>({ jobs, bytes }: Growth, proposal: Promise<T>): Promise<T> {
    const { pending } = this;
    pending.jobs += jobs;
    pending.bytes += bytes;
    return proposal.finally(() => {
      pending.jobs -= jobs;
      pending.bytes -= bytes;
    });
  }

  /** Counts a command whose effect on the room is not known. */
  trackUnsized<T>(proposal: Promise<T>): Promise<T> {
    this.unsized++;
    return proposal.finally(() => this.unsized--);
  }

  /**
   * Checks that a command which is far smaller than its effect may be proposed now. The log limits
   * only the size of the commands in flight.
   *
   * @throws {ClusterError} `OVERLOADED` until earlier ones are applied and on disk, or `NO_SPACE`.
   */
  checkFanOut({ jobs, bytes }: Growth): void {
    if (this.isBacklogged) {
      throw new ClusterError("OVERLOADED", "Earlier jobs are still being stored");
    }
    const { pending } = this;
    this.#log.checkRoom(pending.bytes + bytes + (pending.jobs + jobs) * BLOB_OVERHEAD_BYTES);
  }
}
