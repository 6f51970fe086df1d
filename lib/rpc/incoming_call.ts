import type { Clock, Millis } from "../core/mod.ts";
import type { CallContext, CallFate } from "./call_context.ts";
import type { ServiceCounts } from "./service_counts.ts";

/** A call of the other side, from its coming to its answer: what its handler does not see of it. */
export class IncomingCall implements CallFate {
  /** Its number on the link. */
  readonly id: number;
  /** What is called. */
  readonly service: string;
  /** How long its text was. */
  readonly characters: number;
  /** How long its caller waits. */
  readonly timeoutMs: Millis;
  /** What its handler sees of it; `undefined` until that is known. */
  context: (CallContext & { readonly pipe?: unknown }) | undefined = undefined;
  /** True of every refusal until a handler is called, here or by the member that serves it. */
  isUnstarted = true;
  counts: ServiceCounts | undefined = undefined;
  /** Whether it goes on after the turn in which its handler was called. */
  #isUnderWay = false;
  /** Whether it is counted how long it takes: decided before that is known. */
  #isTimed = false;

  /** A call that has not been started. */
  constructor(id: number, service: string, characters: number, timeoutMs: Millis) {
    this.id = id;
    this.service = service;
    this.characters = characters;
    this.timeoutMs = timeoutMs;
  }

  /** When it came. */
  get cameAt(): Millis {
    return (this.context?.deadline ?? 0) - this.timeoutMs;
  }

  /** Its handler was called, and has not ended in the same turn. */
  begin(): void {
    const { counts } = this;
    if (counts === undefined || this.#isUnderWay) return;
    this.#isUnderWay = true;
    // The length of a stream says nothing about latency.
    this.#isTimed = this.context?.pipe === undefined && counts.isTimed(this.cameAt);
    counts.underWay++;
  }

  /**
   * Counts its end, if this node served it.
   *
   * @param code of what it failed with, if it did.
   */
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

/** A call has failed here or was forwarded, and goes on at another member: here it is over. */
export function endHere(fate: CallFate, clock: Clock, code?: string, message?: string): void {
  if (fate instanceof IncomingCall) fate.end(clock, code, message);
}
