import { CALL_TIMEOUT_MAX_MS, type Millis, RenewedMap } from "../../../base/core/mod.ts";
import type { CallNumber } from "./interface.ts";
import { CANCELLED_STREAM_MS } from "./limits.ts";

interface RunningCall {
  deadline: Millis;
  readonly givenAt: Millis;
  readonly service: string | undefined;
  /** Until then the worker may take, however early the deadline is. `Infinity` until its turn. */
  finishAt: Millis;
  /** The caller has stopped waiting, but the worker has not answered yet. */
  isGivenUp: boolean;
  /** How long the node was stalled during the call. The worker gets that time, the caller not. */
  excusedMs: Millis;
}

/**
 * One worker's calls in flight. An abandoned call takes up capacity until the worker answers it.
 */
export class RunningCalls {
  /** How long the worker says that a call may take, if it runs abandoned calls to their end. */
  finishMs: Millis = 0;
  readonly #calls = new RenewedMap<CallNumber, RunningCall>();
  readonly #hungAfterMs: Millis;
  #expiresAt: Millis = Infinity;
  #hungAt: Millis = Infinity;
  /** False only if no call waits for its turn, which spares most replies a scan. */
  #mayWait = false;

  constructor(hungAfterMs: Millis) {
    this.#hungAfterMs = hungAfterMs;
  }

  get size(): number {
    return this.#calls.size;
  }

  /** A lower bound on the deadlines of the calls that are not abandoned. */
  get expiresAt(): Millis {
    return this.#expiresAt;
  }

  /** A lower bound on when an unanswered call makes the worker count as hung. */
  get hungAt(): Millis {
    return this.#hungAt;
  }

  get latestDeadline(): Millis {
    let latest = -Infinity;
    for (const { deadline, excusedMs } of this.#calls.values()) {
      latest = Math.max(latest, deadline + excusedMs);
    }
    return latest;
  }

  /** How many of its calls it was given before `time`. */
  countBefore(time: Millis): number {
    let count = 0;
    for (const { givenAt } of this.#calls.values()) count += Number(givenAt < time);
    return count;
  }

  add(
    call: CallNumber,
    deadline: Millis,
    now: Millis = -Infinity,
    service?: string,
    isAhead = false,
  ): void {
    const running = {
      deadline,
      givenAt: now,
      service,
      finishAt: isAhead ? Infinity : now + this.finishMs,
      isGivenUp: false,
      excusedMs: 0,
    };
    this.#mayWait ||= isAhead;
    this.#calls.set(call, running);
    this.#note(running);
  }

  /** Moves a call to the front. Those that then have none of the `slots` wait for their turn. */
  putFirst(first: CallNumber, slots: number): void {
    let before = 1;
    for (const [call, running] of [...this.#calls]) {
      if (call === first) continue;
      if (before >= slots) running.finishAt = Infinity;
      before++;
      this.#calls.delete(call);
      this.#calls.set(call, running);
    }
    this.#mayWait = true;
  }

  /** Starts the clocks of the waiting calls that now have one of the `slots`. */
  startNext(now: Millis, slots: number): void {
    if (!this.#mayWait) return;
    this.#mayWait = this.#calls.size > slots;
    let before = 0;
    for (const next of this.#calls.values()) {
      if (before >= slots) return;
      before++;
      if (next.finishAt !== Infinity) continue;
      next.finishAt = now + this.finishMs;
      this.#note(next);
    }
  }

  get(call: CallNumber): Readonly<RunningCall> | undefined {
    return this.#calls.get(call);
  }

  remove(call: CallNumber): boolean {
    return this.#calls.delete(call);
  }

  /** Abandons a call, and returns whether its caller was still waiting. */
  giveUp(call: CallNumber): boolean {
    const running = this.#calls.get(call);
    if (running === undefined || running.isGivenUp) return false;
    running.isGivenUp = true;
    return true;
  }

  /** Gives a cancelled stream a deadline, so that a worker that ignores it counts as hung. */
  limitStream(call: CallNumber, now: Millis): void {
    const running = this.#calls.get(call);
    if (running === undefined || running.deadline <= now + CALL_TIMEOUT_MAX_MS) return;
    running.deadline = now + CANCELLED_STREAM_MS;
    this.#note(running);
  }

  /** See `Program.excuse`. */
  excuse(stalledMs: Millis): void {
    for (const running of this.#calls.values()) running.excusedMs += stalledMs;
  }

  /** Abandons and returns the expired calls. Both lower bounds are exact afterwards. */
  expire(now: Millis): CallNumber[] {
    const expired: CallNumber[] = [];
    this.#expiresAt = this.#hungAt = Infinity;
    for (const [call, running] of this.#calls) {
      if (!running.isGivenUp && running.deadline <= now) {
        running.isGivenUp = true;
        expired.push(call);
      }
      this.#note(running);
    }
    return expired;
  }

  /** Removes all calls, and returns those that were not abandoned. */
  takeAll(): CallNumber[] {
    const awaited = [...this.#calls].filter(([, { isGivenUp }]) => !isGivenUp);
    this.#calls.clear();
    this.#expiresAt = this.#hungAt = Infinity;
    return awaited.map(([call]) => call);
  }

  #note({ deadline, finishAt, isGivenUp, excusedMs }: RunningCall): void {
    if (!isGivenUp) this.#expiresAt = Math.min(this.#expiresAt, deadline);
    const hungAt = Math.max(deadline, finishAt) + excusedMs + this.#hungAfterMs;
    this.#hungAt = Math.min(this.#hungAt, hungAt);
  }
}
