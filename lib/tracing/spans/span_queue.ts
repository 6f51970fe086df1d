import type { Machine, Millis } from "../../core/mod.ts";
import { BATCH_MS, SPANS_PER_BATCH, SPANS_WAITING } from "./limits.ts";
import type { Span } from "./span.ts";

/**
 * What became of a message to the collector: it took it, it will never take it, or it may take it
 * later.
 */
export type BatchFate = "taken" | "refused" | "unanswered";

/** What the queue is told. */
export type SpanInput =
  /** The time of `nextDeadline()` has come (harmless at any other time). */
  | { type: "tick" }
  /** A span has ended. */
  | { type: "span"; span: Span }
  /** The message that was sent last has had its answer, or will have none. */
  | { type: "answered"; fate: BatchFate; rejected?: number; pauseMs?: Millis }
  /** The node goes: what waits is sent without a pause, until something is not taken. */
  | { type: "end" };

/** What the queue wants done. */
export type SpanEffect =
  /** Send these to the collector, and tell what became of them. */
  | { type: "send"; spans: readonly Span[] }
  /** After `end`: nothing will be sent any more. */
  | { type: "ended" };

/**
 * Spans on their way to a collector: one message at a time, once a second at most. Those that a
 * silent collector has not taken stay for the next message; when there is no room left, the newest
 * are dropped and counted.
 */
export class SpanQueue implements Machine<SpanInput, SpanEffect> {
  /** Spans that the collector has taken. */
  sent = 0;
  /** Spans that were lost: there was no room, or the collector refused them. */
  dropped = 0;
  /** The oldest first; those of the message that is under way, too. */
  readonly #waiting: Span[] = [];
  /** How many of the first are in the message that is under way; 0: there is none. */
  #underWay = 0;
  /** When the next message may go. */
  #dueAt: Millis = -Infinity;
  /** The collector asked for no export before this time. */
  #pausedUntil: Millis = -Infinity;
  #isEnding = false;

  /** How many wait for the collector. */
  get waiting(): number {
    return this.#waiting.length;
  }

  handle(now: Millis, input: SpanInput): SpanEffect[] {
    switch (input.type) {
      case "tick":
        return now >= this.#dueAt ? this.#send(now) : [];
      case "span":
        this.#add(now, input.span);
        return [];
      case "answered":
        if (input.pauseMs) this.#pausedUntil = now + input.pauseMs;
        this.#dueAt = Math.max(this.#dueAt, this.#pausedUntil);
        return this.#answered(now, input.fate, input.rejected);
      case "end":
        this.#isEnding = true;
        return now < this.#pausedUntil ? [{ type: "ended" }] : this.#send(now);
    }
  }

  nextDeadline(): Millis | undefined {
    return this.#underWay > 0 || this.#waiting.length === 0 ? undefined : this.#dueAt;
  }

  #add(now: Millis, span: Span): void {
    if (this.#waiting.length >= SPANS_WAITING) {
      this.dropped++;
      return;
    }
    // What ends with it, or soon after, goes with it.
    if (this.#waiting.length === 0) this.#dueAt = Math.max(this.#dueAt, now + BATCH_MS);
    this.#waiting.push(span);
  }

  #send(now: Millis): SpanEffect[] {
    if (this.#underWay > 0) return [];
    if (this.#waiting.length === 0) return this.#isEnding ? [{ type: "ended" }] : [];
    const spans = this.#waiting.slice(0, SPANS_PER_BATCH);
    this.#underWay = spans.length;
    this.#dueAt = now + BATCH_MS;
    return [{ type: "send", spans }];
  }

  #answered(now: Millis, fate: BatchFate, rejected = 0): SpanEffect[] {
    const count = this.#underWay;
    this.#underWay = 0;
    if (fate !== "unanswered") this.#waiting.splice(0, count);
    if (fate === "taken") this.sent += count - rejected;
    this.dropped += fate === "refused" ? count : rejected;
    if (!this.#isEnding) return [];
    return fate === "taken" ? this.#send(now) : [{ type: "ended" }];
  }
}
