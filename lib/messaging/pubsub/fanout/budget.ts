import { BACKLOG_CHARACTERS, NODE_BACKLOG_CHARACTERS } from "./limits.ts";

/** What shedding frees: room for the longest burst of a receiver that keeps up. */
const HEADROOM = BACKLOG_CHARACTERS;

/** Holds events for one receiver: a subscriber, or another member. */
export interface EventHolder {
  /** The weight of the events that it may drop. */
  readonly sheddable: number;
  /** Drops the newest events down to `level`, and keeps that limit until it has caught up. */
  shed(level: number): void;
}

/**
 * The memory budget for all of a node's buffered events. When it is full, the longest queues are
 * cut to a common level, so only the receivers that are furthest behind lose events.
 */
export class EventBudget {
  /** The weight of the events that may be dropped. */
  sheddable = 0;
  /** The weight of the events that may not be dropped, because their publisher waits instead. */
  awaited = 0;
  /** The backlogs and delivery queues that share the budget. */
  readonly holders: Set<EventHolder> = new Set();
  /** The least weight since the last shedding. Every holder keeps one batch, so it may be high. */
  #lowest = 0;

  /** The weight of all waiting events. */
  get characters(): number {
    return this.sheddable + this.awaited;
  }

  /** Counts sheddable events that a holder has taken in or, if negative, given up. */
  grow(characters: number): void {
    this.sheddable += characters;
    this.#lowest = Math.min(this.#lowest, this.sheddable);
    if (characters <= 0 || this.sheddable <= NODE_BACKLOG_CHARACTERS) return;
    if (this.sheddable < this.#lowest + HEADROOM) return;
    const longestFirst = [...this.holders].sort((a, b) => b.sheddable - a.sheddable);
    let rest = this.sheddable;
    let [cut, level] = [0, 0];
    for (const holder of longestFirst) {
      rest -= holder.sheddable;
      level = (NODE_BACKLOG_CHARACTERS - HEADROOM - rest) / ++cut;
      if (level >= (longestFirst[cut]?.sheddable ?? 0)) break;
    }
    for (const holder of longestFirst.slice(0, cut)) holder.shed(level);
    this.#lowest = this.sheddable;
  }
}
