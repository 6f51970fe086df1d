import type { Machine, Millis } from "../../../base/core/mod.ts";
import { BATCH_MS, SPANS_PER_BATCH, SPANS_WAITING } from "./limits.ts";
import type { Span } from "./span.ts";

/** An export's outcome: accepted, permanently refused, or to be retried. */
export type BatchFate = "taken" | "refused" | "unanswered";

/** The queue's inputs. */
export type SpanInput =
  /** The time of `nextDeadline()` has come (harmless at any other time). */
  | { type: "tick" }
  /** A span has ended. */
  | { type: "span"; span: Span }
  /** The last export has finished or failed. */
  | { type: "answered"; fate: BatchFate; rejected?: number; pauseMs?: Millis }
  /** The node is stopping: export without pauses, until one export fails. */
  | { type: "end" };

/** The queue's effects. */
export type SpanEffect =
  /** Export these spans, and report the outcome with `answered`. */
  | { type: "send"; spans: readonly Span[] }
  /** After `end`: nothing will be sent any more. */
  | { type: "ended" };

/**
 * Batches spans for export: one request at a time, at most one a second. Unanswered spans are
 * retried. When the queue is full, new spans are dropped and counted.
 */
export class SpanQueue implements Machine<SpanInput, SpanEffect> {
  /** Spans that the collector has accepted. */
  sent = 0;
  /** Spans that were lost: there was no room, or the collector refused them. */
  dropped = 0;
  /** Oldest first, including the batch in flight. */
  readonly #waiting: Span[] = [];
  /** The size of the batch in flight; 0 if there is none. */
  #underWay = 0;
  /** When the next export may start. */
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
    // Wait, so that related spans share the batch.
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
