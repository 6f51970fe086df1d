import { Fifo } from "../../../base/core/mod.ts";
import { Batch, type Loss } from "./batch.ts";
import type { EventBudget, EventHolder } from "./budget.ts";
import {
  BACKLOG_CHARACTERS,
  CONGESTED_CHARACTERS,
  NODE_BACKLOG_CHARACTERS,
  SUBSCRIPTIONS,
} from "./limits.ts";

/** A batch whose publisher waits for room, and so counts on its delivery. */
interface Awaited {
  readonly awaited: Batch;
}

/** The events that one subscriber has not read yet, with a count in place of those it lost. */
export class Backlog implements EventHolder {
  /** Events accepted. */
  accepted = 0;
  /** Events lost, here or on their way here. */
  lost = 0;
  sheddable = 0;
  #awaited = 0;
  #limit = BACKLOG_CHARACTERS;
  readonly #budget: EventBudget;
  readonly #onShed: (count: number) => void;
  readonly #items = new Fifo<Batch | Awaited | Loss>();
  /** Events lost after the last item. */
  #gap = 0;

  /** Counts against the budget until it is released. `onShed` gets the number of dropped events. */
  constructor(budget: EventBudget, onShed: (count: number) => void = () => {}) {
    this.#budget = budget;
    this.#onShed = onShed;
    budget.holders.add(this);
  }

  /** The total weight of the buffered events. */
  get characters(): number {
    return this.sheddable + this.#awaited;
  }

  /** Whether `publishAndWait` should wait for this subscriber. */
  get isCongested(): boolean {
    return this.characters >= Math.min(CONGESTED_CHARACTERS, this.#reserve / 2);
  }

  /**
   * The room for awaited events. It shrinks as the node's fills, so backlogs cannot exhaust that.
   */
  get #reserve(): number {
    const free = NODE_BACKLOG_CHARACTERS - this.#budget.awaited;
    return Math.max(NODE_BACKLOG_CHARACTERS / SUBSCRIPTIONS, free / 4);
  }

  /**
   * Queues a batch, or counts it as lost and returns `false`.
   *
   * @param isAwaited whether its publisher waits for room afterwards. Such events have a reserve,
   * which other publishers cannot fill.
   */
  add(batch: Batch, isAwaited: boolean): boolean {
    if (isAwaited ? this.#awaited >= this.#reserve : this.characters >= this.#limit) {
      this.lose(batch.count);
      return false;
    }
    this.#push(isAwaited ? { awaited: batch } : batch);
    this.accepted += batch.count;
    this.#grow(batch.weight, isAwaited);
    return true;
  }

  shed(level: number): void {
    this.#limit = level;
    const lastGap = this.#takeGap();
    let [seen, freed, count] = [0, 0, 0];
    for (const item of [...this.#items.takeAll(), lastGap]) {
      if ("lost" in item) this.#gap += item.lost ?? 0;
      else if (item instanceof Batch && seen >= level) {
        this.lose(item.count);
        count += item.count;
        freed += item.weight;
      } else {
        if (item instanceof Batch) seen += item.weight;
        this.#push(item);
      }
    }
    this.accepted -= count;
    this.#grow(-freed, false);
    if (count > 0) this.#onShed(count);
  }

  /** Counts events that will never arrive. */
  lose(count: number): void {
    this.#gap += count;
    this.lost += count;
  }

  /** Takes what the subscriber gets next, if there is anything. */
  take(): Batch | Loss | undefined {
    const item = this.#items.shift();
    if (item === undefined) return this.#gap > 0 ? this.#takeGap() : undefined;
    if ("lost" in item) return item;
    const batch = item instanceof Batch ? item : item.awaited;
    this.#grow(-batch.weight, batch !== item);
    if (this.characters === 0) this.#limit = BACKLOG_CHARACTERS;
    return batch;
  }

  /** Drops everything. */
  release(): void {
    while (this.take() !== undefined);
    this.#budget.holders.delete(this);
  }

  #push(item: Batch | Awaited): void {
    if (this.#gap > 0) this.#items.push(this.#takeGap());
    this.#items.push(item);
  }

  #takeGap(): Loss {
    const lost = this.#gap;
    this.#gap = 0;
    return { lost };
  }

  #grow(characters: number, isAwaited: boolean): void {
    if (isAwaited) {
      this.#awaited += characters;
      this.#budget.awaited += characters;
    } else {
      this.sheddable += characters;
      this.#budget.grow(characters);
    }
  }
}
