import {
  ClusterError,
  encodeJson,
  onAbort,
  RateLimit,
  Signal,
  utf8Bytes,
} from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import {
  Backlog,
  Batch,
  CLIENT_PREFIX,
  countOf,
  EventBudget,
  type EventRun,
  expand,
  type Interest,
  INTEREST_BYTES,
  type Loss,
  LOSS_WARNING_MS,
  type Sequences,
  SUBSCRIPTIONS,
  TOKEN_PERCENT,
} from "./fanout/mod.ts";
import type { EventDelivery, Receipt } from "./messages.ts";

/** A number of subscriptions, and the bytes of their patterns and groups. */
interface Usage {
  readonly count: number;
  readonly bytes: number;
}

/** A subscription on this node. */
export class Subscriber {
  /** Its ID, pattern and group. */
  readonly interest: Interest;
  /** A description of its reader, for messages. */
  readonly owner: string;
  /** What it has not read yet. */
  readonly backlog: Backlog;
  /** Limits the warnings about it. */
  readonly warnings: RateLimit = new RateLimit(1, LOSS_WARNING_MS);
  /** Publishers that wait until it has room. */
  readonly waiting: Set<() => void> = new Set();
  /** Wakes its reader when events arrive or the subscription ends. */
  wake: (() => void) | undefined;
  /** Whether its client has gone silent. Tracked only in a group. */
  isSilent = false;
  /** Whether it would rather lose events than make a publisher wait. */
  isLossy = false;

  /** Has no reader yet. */
  constructor(interest: Interest, owner: string, backlog: Backlog) {
    this.interest = interest;
    this.owner = owner;
    this.backlog = backlog;
  }

  /** Its pattern for display, which hides an inbox's secret topic. */
  get shownPattern(): string {
    return this.interest[1].startsWith(CLIENT_PREFIX) ? "$client" : this.interest[1];
  }

  /** Takes what its reader gets next, if there is anything. */
  take(): Batch | Loss | undefined {
    const item = this.backlog.take();
    if (this.waiting.size > 0 && !this.backlog.isCongested) this.waiting.forEach((go) => go());
    return item;
  }
}

/** The subscriptions on this node. */
export class Subscribers {
  /** By id. */
  readonly all: Map<number, Subscriber> = new Map();
  /** Emitted when a subscription is added, removed or changed. */
  readonly onChange: Signal<[id: number]> = new Signal();
  /** Events delivered, dropped for slow subscribers, and lost in transit. */
  readonly counts = { delivered: 0, slow: 0, transit: 0 };
  /** The budget that the backlogs share with the queues to other members. */
  readonly budget: EventBudget = new EventBudget();
  /** The number of changes so far. */
  version = 0;
  readonly #node: NodeContext;
  readonly #usageByPrincipal = new Map<string, Usage>();
  #bytes = 0;

  /** Has none yet. */
  constructor(node: NodeContext) {
    this.#node = node;
  }

  /** Adds a subscription until `signal` is aborted, or throws `TOO_MANY`. */
  add(
    pattern: string,
    group: string | null,
    owner: string,
    signal: AbortSignal,
    principal?: string,
  ): Subscriber {
    signal.throwIfAborted();
    const bytes = utf8Bytes(JSON.stringify([pattern, group]));
    const checkRoom = (used: Usage, share: number, who: string): void => {
      const [maxCount, maxBytes] = [SUBSCRIPTIONS * share, INTEREST_BYTES * share];
      if (used.count < maxCount && used.bytes + bytes <= maxBytes) return;
      const limit = `at most ${maxCount} subscriptions, with ${maxBytes} bytes of patterns`;
      throw new ClusterError("TOO_MANY", `Cannot subscribe to "${pattern}": ${who} ${limit}`);
    };
    checkRoom({ count: this.all.size, bytes: this.#bytes }, 1, "a node takes");
    const own = principal === undefined ? undefined : this.#usageByPrincipal.get(principal);
    if (own !== undefined) checkRoom(own, TOKEN_PERCENT / 100, "on each node, one token can have");
    const id = ++this.version;
    const backlog = new Backlog(this.budget, (count) => this.#tooSlow(subscriber, count));
    const subscriber: Subscriber = new Subscriber([id, pattern, group], owner, backlog);
    this.all.set(id, subscriber);
    this.#addUsage(principal, 1, bytes);
    this.onChange.emit(id);
    onAbort(signal, () => {
      this.all.delete(id);
      this.#addUsage(principal, -1, -bytes);
      this.version++;
      subscriber.backlog.release();
      subscriber.waiting.forEach((go) => go());
      subscriber.wake?.();
      this.onChange.emit(id);
    });
    return subscriber;
  }

  /** Makes a group skip a subscriber, or choose it again. The subscriber keeps its backlog. */
  setSilent(subscriber: Subscriber, isSilent: boolean): void {
    if (subscriber.isSilent === isSilent) return;
    subscriber.isSilent = isSilent;
    this.version++;
    this.onChange.emit(subscriber.interest[0]);
  }

  #addUsage(principal: string | undefined, count: number, bytes: number): void {
    this.#bytes += bytes;
    if (principal === undefined) return;
    const used = this.#usageByPrincipal.get(principal) ?? { count: 0, bytes: 0 };
    const total = { count: used.count + count, bytes: used.bytes + bytes };
    if (total.count === 0) this.#usageByPrincipal.delete(principal);
    else this.#usageByPrincipal.set(principal, total);
  }

  /** Gives a batch to a subscriber, and notes in the receipt what its publisher must know. */
  give(id: number, batch: Batch, waits: boolean, receipt: Receipt): void {
    const subscriber = this.all.get(id);
    if (subscriber === undefined) return;
    const isAwaited = waits && !subscriber.isLossy;
    if (subscriber.backlog.add(batch, isAwaited)) this.counts.delivered += batch.count;
    else {
      this.#tooSlow(subscriber, batch.count);
      if (isAwaited) receipt.dropped = this.describe(subscriber);
    }
    subscriber.wake?.();
    if (isAwaited && subscriber.backlog.isCongested) (receipt.congested ??= []).push(id);
  }

  #tooSlow(subscriber: Subscriber, lost: number): void {
    this.counts.slow += lost;
    if (!subscriber.warnings.take(this.#node.ports.clock.now())) return;
    const message = `${this.describe(subscriber)} is too slow, and is losing events`;
    this.#node.events.emit({ event: "warning", code: "OVERLOADED", message });
  }

  /** Takes events from another member. */
  receive(
    { to, events, wait, characters }: EventDelivery,
    sequences: Sequences,
  ): Receipt {
    const receipt: Receipt = {};
    const count = countOf(events);
    let singles: EventRun[] | undefined;
    // Several subscribers each parse their own copy, so none sees another's changes to a body.
    let whole = to.length === 1 ? new Batch(events, count, characters) : undefined;
    for (const [id, sequence, positions] of to) {
      const subscriber = this.all.get(id);
      if (subscriber === undefined) continue;
      const gap = sequences.advance(id, sequence, positions?.length ?? count);
      if (gap > 0) {
        this.counts.transit += gap;
        subscriber.backlog.lose(gap);
        subscriber.wake?.();
      }
      if (gap < 0) receipt.dropped = this.describe(subscriber);
      else if (count > 0) {
        if (positions !== undefined) {
          singles ??= expand(events).map(({ body, ...run }) => ({ ...run, bodies: [body] }));
        }
        const batch = positions === undefined
          ? whole ??= encoded(events)
          : encoded(positions.map((at) => singles?.[at] as EventRun));
        this.give(id, batch, wait, receipt);
      }
    }
    return receipt;
  }

  /** Resolves when each of these subscribers has had room or has ended, or on `signal`. */
  async room(ids: readonly number[], signal: AbortSignal): Promise<void> {
    for (const id of ids) {
      const subscriber = this.all.get(id);
      if (subscriber?.backlog.isCongested !== true || signal.aborted) continue;
      const { promise, resolve } = Promise.withResolvers<void>();
      const stopListening = onAbort(signal, resolve);
      subscriber.waiting.add(resolve);
      await promise;
      subscriber.waiting.delete(resolve);
      stopListening();
    }
  }

  /** Names a subscriber, at the start of a sentence. */
  describe({ shownPattern, owner }: Subscriber): string {
    return `The subscriber to "${shownPattern}" (${owner}) on ${this.#node.self.name}`;
  }
}

function encoded(runs: readonly EventRun[]): Batch {
  const text = encodeJson(runs);
  return new Batch(text, countOf(runs), text.length);
}
