import { type ClusterError, SESSION_RESULTS } from "../../../base/core/mod.ts";
import type { CallerDeadline } from "./caller_deadline.ts";
import { Doubt } from "./doubt.ts";
import type { Outcome, RequestId } from "../store/mod.ts";
import { SESSION_COMMANDS } from "./limits.ts";

/** What `NumberedCommands` needs from its engine. */
export interface SessionOwner {
  /** Opens a session and returns its id. */
  openSession(): Promise<number>;
  /** Whether a caller tries again after `openSession` failed with `error`. Default: no. */
  shouldRetryOpen?(caller: CallerDeadline, error: unknown): boolean;
  /** The error for a caller that times out waiting for an id. `failure`: of the last open. */
  timeoutError(caller: CallerDeadline, failure: unknown): ClusterError;
}

/** Numbers an engine's commands within a session, which the first command opens. */
export class NumberedCommands {
  readonly #owner: SessionOwner;
  #session: Promise<RequestIds> | undefined;
  /** Set once the session is open. */
  #requestIds: RequestIds | undefined;

  /** Does not open the session yet. */
  constructor(owner: SessionOwner) {
    this.#owner = owner;
  }

  /**
   * Executes a command under a new id. Retries once with another id if the state no longer knows
   * the first, as when the session expired during a partition.
   *
   * @param send retries until there is a reply, and records lost replies in `doubt`.
   * @throws {ClusterError} with `outcome: "unknown"` if the command may have been applied.
   */
  async run(
    caller: CallerDeadline,
    send: (id: RequestId, doubt: Doubt) => Promise<Outcome>,
  ): Promise<Outcome> {
    for (let isFirst = true;; isFirst = false) {
      const opened = this.#requestIds;
      const now = opened?.takeNow();
      const { requestIds, id } = opened !== undefined && now !== undefined
        ? { requestIds: opened, id: now }
        : await this.#takeId(caller);
      const doubt = new Doubt();
      try {
        const outcome = await send(id, doubt);
        const isExpired = !outcome.ok && outcome.error.code === "SESSION_EXPIRED";
        if (isExpired && this.#requestIds === requestIds) this.#forget();
        if (doubt.judge(outcome) || !isFirst) return outcome;
      } catch (error) {
        throw doubt.explain(error);
      } finally {
        requestIds.release(id);
      }
    }
  }

  /** Detaches the open session, if any, and returns its id. The next command opens a new one. */
  leave(): number | undefined {
    const session = this.#requestIds?.session;
    if (session !== undefined) this.#forget();
    return session;
  }

  /**
   * Waits for the session and an id. If the caller gives up, the id is released for others.
   *
   * All callers share one request for a session, which may time out before some of them do.
   */
  async #takeId(caller: CallerDeadline): Promise<{ requestIds: RequestIds; id: RequestId }> {
    let failure: unknown;
    while (true) {
      const session = this.#session ??= this.#open();
      const taking = session.then(async (requestIds) => ({
        requestIds,
        id: await requestIds.take(),
      }));
      try {
        const taken = await caller.wait(taking);
        if (taken !== undefined) return taken;
      } catch (error) {
        if (!this.#owner.shouldRetryOpen?.(caller, error)) throw error;
        failure = error;
        continue;
      }
      taking.then(({ requestIds, id }) => requestIds.release(id), () => {});
      caller.check();
      throw this.#owner.timeoutError(caller, failure);
    }
  }

  async #open(): Promise<RequestIds> {
    try {
      return this.#requestIds = new RequestIds(await this.#owner.openSession());
    } catch (error) {
      this.#forget();
      throw error;
    }
  }

  #forget(): void {
    this.#session = undefined;
    this.#requestIds = undefined;
  }
}

/**
 * Issues the sequence numbers of one session.
 *
 * At most `SESSION_COMMANDS` commands are in flight, with sequences less than `SESSION_RESULTS`
 * apart, since the state discards older results. Further commands wait.
 */
export class RequestIds {
  readonly session: number;
  #last = 0;
  /** The sequences in flight, oldest first. */
  readonly #inUse = new Set<number>();
  readonly #waiting: Array<(id: RequestId) => void> = [];

  constructor(session: number) {
    this.session = session;
  }

  /** A new id, if one is available without waiting. */
  takeNow(): RequestId | undefined {
    return this.#waiting.length === 0 && !this.#isFull ? this.#make() : undefined;
  }

  /** Waits for a new id, in FIFO order. */
  take(): Promise<RequestId> {
    const now = this.takeNow();
    if (now !== undefined) return Promise.resolve(now);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Marks a command as finished, which makes room for another. */
  release(id: RequestId): void {
    this.#inUse.delete(id.sequence);
    while (this.#waiting.length > 0 && !this.#isFull) this.#waiting.shift()?.(this.#make());
  }

  get #isFull(): boolean {
    const { size } = this.#inUse;
    return size >= SESSION_COMMANDS || this.#last + 1 - this.#oldest >= SESSION_RESULTS;
  }

  /** The oldest sequence in flight, or the next one if there is none. */
  get #oldest(): number {
    // Avoids allocating an iterator for clients that send one command at a time.
    if (this.#inUse.size === 0) return this.#last + 1;
    const [oldest = this.#last] = this.#inUse;
    return oldest;
  }

  #make(): RequestId {
    const acknowledged = this.#oldest;
    const sequence = ++this.#last;
    this.#inUse.add(sequence);
    return { session: this.session, sequence, acknowledged };
  }
}
