import { type NodeId, otherMaster, type Signal } from "../core/mod.ts";

/** What a {@linkcode MasterRole} needs to know of the cluster's leadership. */
export interface MasterStatus {
  /** Whether this node is the master. */
  readonly isLeading: boolean;
  /** The master, if one is known. */
  readonly leader: NodeId | undefined;
  /** Emitted when `isLeading` changes. */
  readonly onLeading: Signal<[isLeading: boolean]>;
}

/**
 * The work that a part does while this node is the master. It begins on demand, once in each term,
 * and is never reused: its signal aborts when the node loses leadership or stops.
 */
export class MasterRole<Work> {
  readonly #status: MasterStatus;
  readonly #start: (over: AbortSignal) => Work | Promise<Work>;
  readonly #reason: (() => Error) | undefined;
  #term: { readonly over: AbortController; readonly work: Promise<Work> } | undefined;
  #current: Work | undefined;
  #isStopped = false;

  /** `reason` makes the error with which the signal of `start` aborts. */
  constructor(
    status: MasterStatus,
    start: (over: AbortSignal) => Work | Promise<Work>,
    reason?: () => Error,
  ) {
    this.#status = status;
    this.#start = start;
    this.#reason = reason;
    status.onLeading.subscribe((isLeading) => isLeading || this.end());
  }

  /** This term's work, once it has started. */
  get current(): Work | undefined {
    return this.#current;
  }

  /** Whether this node is the master, and has not begun the work yet. */
  get isDue(): boolean {
    return this.#term === undefined && this.#status.isLeading && !this.#isStopped;
  }

  /** This term's work, or `NOT_MASTER`. After a failed start, the next call tries again. */
  begin(): Promise<Work> {
    const { isLeading, leader } = this.#status;
    if (this.#isStopped || !isLeading) return Promise.reject(otherMaster(leader));
    if (this.#term !== undefined) return this.#term.work;
    const over = new AbortController();
    const work = Promise.try(this.#start, over.signal).then((started) => {
      if (!over.signal.aborted) this.#current = started;
      return started;
    }, (error) => {
      if (!over.signal.aborted) this.end();
      throw error;
    });
    this.#term = { over, work };
    return work;
  }

  /** Ends the work. It can begin again. */
  end(): void {
    const term = this.#term;
    this.#term = this.#current = undefined;
    term?.over.abort(this.#reason?.());
  }

  /** Ends the work for good. */
  stop(): void {
    this.#isStopped = true;
    this.end();
  }
}
