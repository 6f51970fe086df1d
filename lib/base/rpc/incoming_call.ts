import type { Clock, Millis } from "../core/mod.ts";
import type { CallContext, CallFate } from "./call_context.ts";
import type { ServiceCounts } from "./service_counts.ts";

/** The bookkeeping for an incoming call that its handler does not see. */
export class IncomingCall implements CallFate {
  /** Its id on the connection. */
  readonly id: number;
  /** The service called. */
  readonly service: string;
  /** The length of its message. */
  readonly characters: number;
  /** The caller's timeout. */
  readonly timeoutMs: Millis;
  /** The handler's context, once created. */
  context: (CallContext & { readonly pipe?: unknown }) | undefined = undefined;
  /** True until a handler is called, here or on the member that serves the call. */
  isUnstarted = true;
  counts: ServiceCounts | undefined = undefined;
  /** Whether it is included in `counts.underWay`. */
  #isUnderWay = false;
  /** Whether its latency is sampled. Decided before the latency is known, to avoid bias. */
  #isTimed = false;

  /** Creates an unstarted call. */
  constructor(id: number, service: string, characters: number, timeoutMs: Millis) {
    this.id = id;
    this.service = service;
    this.characters = characters;
    this.timeoutMs = timeoutMs;
  }

  /** The arrival time. */
  get cameAt(): Millis {
    return (this.context?.deadline ?? 0) - this.timeoutMs;
  }

  /** Counts the call as in flight, because its handler did not finish synchronously. */
  begin(): void {
    const { counts } = this;
    if (counts === undefined || this.#isUnderWay) return;
    this.#isUnderWay = true;
    // The length of a stream says nothing about latency.
    this.#isTimed = this.context?.pipe === undefined && counts.isTimed(this.cameAt);
    counts.underWay++;
  }

  /** Counts the outcome, if this node served the call. `code` is set for a failure. */
  end(clock: Clock, code?: string, message?: string): void {
    const { counts, cameAt } = this;
    if (counts === undefined) return;
    if (this.#isUnderWay) counts.underWay--;
    else this.#isTimed = counts.isTimed(cameAt);
    if (code === undefined) counts.replied(cameAt);
    else counts.failed(cameAt, code, message);
    if (this.#isTimed) counts.latency.add(clock.now() - cameAt);
    this.counts = undefined;
    this.#isUnderWay = false;
  }
}

/** Counts the local end of a call that failed or was forwarded, and continues on another member. */
export function endHere(fate: CallFate, clock: Clock, code?: string, message?: string): void {
  if (fate instanceof IncomingCall) fate.end(clock, code, message);
}
