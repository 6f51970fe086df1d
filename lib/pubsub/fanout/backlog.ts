import { Batch, type Loss } from "./batch.ts";
import { Fifo } from "./fifo.ts";
import { BACKLOG_CHARACTERS, CONGESTED_CHARACTERS, NODE_BACKLOG_CHARACTERS } from "./limits.ts";

/** What the backlogs of one node share. */
export interface BacklogBudget {
  /** How many there are. */
  backlogs: number;
  /** Their weight together. */
  characters: number;
}

/** The events that one subscriber has not read yet, with a count in place of those it lost. */
export class Backlog {
  /** Events accepted. */
  accepted = 0;
  /** Events lost, here or on their way here. */
  lost = 0;
  /** The weight of what waits. */
  characters = 0;
  readonly #budget: BacklogBudget;
  readonly #items = new Fifo<Batch | Loss>();
  /** Events lost after the last item. */
  #gap = 0;

  /** Counts against the budget until it is released. */
  constructor(budget: BacklogBudget) {
    this.#budget = budget;
    budget.backlogs++;
  }

  /** Whether a publisher that can wait should. */
  get isCongested(): boolean {
    return this.characters >= Math.min(CONGESTED_CHARACTERS, this.#limit);
  }

  get #limit(): number {
    const { characters, backlogs } = this.#budget;
    if (characters < NODE_BACKLOG_CHARACTERS) return BACKLOG_CHARACTERS;
    return Math.min(BACKLOG_CHARACTERS, NODE_BACKLOG_CHARACTERS / backlogs);
  }

  /**
   * Queues a batch, or counts it as lost and returns `false`.
   *
   * @param isAwaited whether its publisher waits for room afterwards. Such events have a reserve,
   * which other publishers cannot fill.
   */
  add(batch: Batch, isAwaited: boolean): boolean {
    if (this.characters >= this.#limit * (isAwaited ? 2 : 1)) {
      this.lose(batch.count);
      return false;
    }
    if (this.#gap > 0) this.#items.push(this.#takeGap());
    this.#items.push(batch);
    this.accepted += batch.count;
    this.#grow(batch.weight);
    return true;
  }

  /** Counts events that will never arrive. */
  lose(count: number): void {
    this.#gap += count;
    this.lost += count;
  }

  /** Takes what the subscriber gets next, if there is anything. */
  take(): Batch | Loss | undefined {
    const item = this.#items.shift();
    if (item instanceof Batch) this.#grow(-item.weight);
    return item ?? (this.#gap > 0 ? this.#takeGap() : undefined);
  }

  /** Drops everything. Call it once. */
  release(): void {
    while (this.take() !== undefined);
    this.#budget.backlogs--;
  }

  #takeGap(): Loss {
    const lost = this.#gap;
    this.#gap = 0;
    return { lost };
  }

  #grow(characters: number): void {
    this.characters += characters;
    this.#budget.characters += characters;
  }
}
