import { CALL_TIMEOUT_MS, type Clock, type ClusterError, type Json, onAbort } from "../core/mod.ts";
import { cancelled, type OutgoingRequest, settleWith, timedOut } from "./outgoing_call.ts";

/** A call that waits for a connection, or for room on one. It can time out or be cancelled. */
export class QueuedCall {
  /** Resolves to the reply's body. */
  readonly reply: Promise<Json>;
  readonly #clock: Clock;
  readonly #request: OutgoingRequest;
  readonly #deadline: number;
  readonly #outcome = Promise.withResolvers<Json>();
  readonly #release: () => void;
  #isOver = false;

  /** `over` is called when the wait ends, for any reason. */
  constructor(clock: Clock, request: OutgoingRequest, over: () => void = () => {}) {
    const { service, signal = request.parent?.signal, timeoutMs = CALL_TIMEOUT_MS } = request;
    this.reply = this.#outcome.promise;
    this.#clock = clock;
    this.#request = request;
    this.#deadline = clock.now() + timeoutMs;
    const timer = clock.setTimer(timeoutMs, () => this.fail(this.#late()));
    const cancel = () => this.fail(cancelled(service, signal, false));
    const stopListening = onAbort(signal, cancel);
    this.#release = () => {
      this.#isOver = true;
      timer.cancel();
      stopListening();
      over();
    };
    if (signal?.aborted) cancel();
  }

  /** Sends the call with its remaining time, unless it has already failed. */
  send(call: (request: OutgoingRequest) => Promise<Json>): void {
    if (this.#isOver) return;
    const leftMs = Math.ceil(this.#deadline - this.#clock.now());
    // The timer may be late if the process was suspended.
    if (leftMs <= 0) return this.fail(this.#late());
    this.#release();
    settleWith(this.#outcome, call({ ...this.#request, timeoutMs: leftMs }));
  }

  /** Fails the call as unstarted. */
  fail(error: ClusterError): void {
    if (this.#isOver) return;
    this.#release();
    const { follower } = this.#request;
    if (follower === undefined) return this.#outcome.reject(error);
    const now = this.#clock.now();
    const deadline = this.#deadline;
    const how = { isUnstarted: true, isAnswered: false, sentAt: now, deadline };
    settleWith(this.#outcome, follower.failed(this.#request, { error, ...how }));
  }

  #late(): ClusterError {
    const { service, timeoutMs = CALL_TIMEOUT_MS } = this.#request;
    return timedOut(service, timeoutMs, undefined);
  }
}
