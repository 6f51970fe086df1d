import { CALL_TIMEOUT_MAX_MS, type Millis, RenewedMap } from "../../core/mod.ts";
import type { CallNumber } from "./interface.ts";
import { CANCELLED_STREAM_MS } from "./limits.ts";

/** A call that a worker has. */
interface RunningCall {
  deadline: Millis;
  /** Nobody waits for its answer any more, and still the worker is at it. */
  isGivenUp: boolean;
}

/**
 * The calls that one worker has. A call that was given up stays until the worker answers it: before
 * that it takes no other in its place.
 */
export class RunningCalls {
  readonly #calls = new RenewedMap<CallNumber, RunningCall>();
  readonly #hungAfterMs: Millis;
  #expiresAt: Millis = Infinity;
  #hungAt: Millis = Infinity;

  /** @param hungAfterMs from the deadline of an unanswered call to when its worker is hung. */
  constructor(hungAfterMs: Millis) {
    this.#hungAfterMs = hungAfterMs;
  }

  /** How many it has. */
  get size(): number {
    return this.#calls.size;
  }

  /** No call that somebody waits for has its deadline before this. */
  get expiresAt(): Millis {
    return this.#expiresAt;
  }

  /** Before this none is without an answer for so long that its worker must be stuck. */
  get hungAt(): Millis {
    return this.#hungAt;
  }

  /** The last moment at which the worker may still be at one that somebody may wait for. */
  get latestDeadline(): Millis {
    let latest = -Infinity;
    for (const { deadline } of this.#calls.values()) latest = Math.max(latest, deadline);
    return latest;
  }

  /** Adds one that the worker is given. */
  add(call: CallNumber, deadline: Millis): void {
    const running = { deadline, isGivenUp: false };
    this.#calls.set(call, running);
    this.#note(running);
  }

  /** Takes one out that was answered; says whether it was here. */
  remove(call: CallNumber): boolean {
    return this.#calls.delete(call);
  }

  /** Gives one up; says whether somebody had waited for it until now. */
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

  /** Gives up all whose deadline has come, and says which; both times are exact afterwards. */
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

  /** Takes all out, and says for which of them somebody waits. */
  takeAll(): CallNumber[] {
    const awaited = [...this.#calls].filter(([, { isGivenUp }]) => !isGivenUp);
    this.#calls.clear();
    this.#expiresAt = this.#hungAt = Infinity;
    return awaited.map(([call]) => call);
  }

  #note({ deadline, isGivenUp }: RunningCall): void {
    if (!isGivenUp) this.#expiresAt = Math.min(this.#expiresAt, deadline);
    this.#hungAt = Math.min(this.#hungAt, deadline + this.#hungAfterMs);
  }
}
