import type { EncodedEvent } from "./batch.ts";
import { BATCH_DELIVERIES, CONDITIONAL_GROUPS, EVENT_BATCH_BYTES } from "./limits.ts";
import { PatternIndex } from "./topics.ts";

/** A subscription as members announce it. The id is unique within its node's process. */
export type Interest = readonly [id: number, pattern: string, group: string | null];

/** Starts the group of a subscription that joins transactions. No user's group starts with `$`. */
export const TRANSACTIONAL_PREFIX = "$tx.";

/** Whether a subscription joins the transactions of publishers. */
export function isTransactional(interest: Interest): boolean {
  return interest[2]?.startsWith(TRANSACTIONAL_PREFIX) === true;
}

/** Whether a group's name tells publishers which events its subscribers will drop. */
function isConditional(interest: Interest): boolean {
  return interest[2]?.startsWith("xatmi-if.") === true;
}

/** A node with subscribers. */
export interface Destination {
  /** Groups prefer subscribers on reachable nodes. */
  readonly isReachable: boolean;
}

/** A subscription as one publishing node sees it. */
export interface Target<Where> {
  /** Its node. */
  readonly destination: Where;
  /** Its ID, pattern and group. */
  readonly interest: Interest;
  /** Events routed to it, sent or not. Its node finds losses as gaps in this sequence. */
  sequence: number;
  /** When its group last chose it. */
  turn: number;
  /** Whether its client has gone silent. Groups prefer the others. */
  isSilent: boolean;
  /** The positions of its events in the current round. */
  picked: number[];
}

/** A batch of events and their receivers. Valid only until the next round. */
export interface Round<Where> {
  /** The events that have at least one receiver. */
  readonly events: readonly EncodedEvent[];
  /** The receivers on each node. */
  readonly targets: ReadonlyMap<Where, readonly Target<Where>[]>;
}

/** All subscriptions in the cluster. An event goes to each plain one, and to one of each group. */
export class Routes<Where extends Destination> {
  readonly #index = new PatternIndex<Target<Where>>();
  readonly #conditional = new Set<Target<Where>>();
  #turns = 0;

  /** Adds a subscription. */
  add(destination: Where, interest: Interest): Target<Where> {
    const target = { destination, interest, sequence: 0, turn: 0, isSilent: false, picked: [] };
    this.#index.add(interest[1], target);
    if (isConditional(interest)) this.#conditional.add(target);
    return target;
  }

  /** Removes a subscription. */
  delete(target: Target<Where>): void {
    this.#index.delete(target.interest[1], target);
    this.#conditional.delete(target);
  }

  /** The names of the conditional groups that get an event, if there are any. */
  conditionalGroups(topic: string): string[] | undefined {
    if (this.#conditional.size === 0) return undefined;
    const targets = this.#index.match(topic).filter((target) => this.#conditional.has(target));
    const names = new Set(targets.map(({ interest }) => interest[2] as string));
    return names.size > 0 ? [...names].slice(0, CONDITIONAL_GROUPS) : undefined;
  }

  /** Splits events into batches, and chooses the receivers of each event. */
  route(
    all: readonly EncodedEvent[],
    send: (round: Round<Where>) => void,
    isInTransaction = false,
  ): void {
    let events: EncodedEvent[] = [];
    let touched: Target<Where>[] = [];
    let bytes = 0;
    let deliveries = 0;
    const flush = (): void => {
      if (events.length === 0) return;
      try {
        send({ events, targets: Map.groupBy(touched, ({ destination }) => destination) });
      } finally {
        for (const target of touched) target.picked = [];
      }
      [events, touched, bytes, deliveries] = [[], [], 0, 0];
    };
    let topic: string | undefined;
    let groups: Target<Where>[][] = [];
    for (const event of all) {
      if (event.topic !== topic) {
        groups = this.groupsFor(topic = event.topic);
        if (isInTransaction) groups = groups.filter((group) => !joins(group));
      }
      if (groups.length === 0) continue;
      if (bytes + event.bytes > EVENT_BATCH_BYTES || deliveries >= BATCH_DELIVERIES) flush();
      for (const group of groups) {
        const target = group.length === 1 ? group[0] as Target<Where> : this.#choose(group);
        target.sequence++;
        if (target.picked.push(events.length) === 1) touched.push(target);
      }
      events.push(event);
      bytes += event.bytes;
      deliveries += groups.length;
    }
    flush();
  }

  /** The receivers that `route` leaves out of an event in a transaction, because they join it. */
  joining(topic: string): Target<Where>[] {
    return this.groupsFor(topic).filter(joins).map((group) => this.#choose(group));
  }

  /** The candidates for each delivery of an event. A plain subscription is a group of one. */
  groupsFor(topic: string): Target<Where>[][] {
    const groups = Map.groupBy(this.#index.match(topic), (target) => target.interest[2] ?? target);
    return Array.from(groups.values(), (group) => {
      if (group.length === 1) return group;
      const reachable = group.filter(({ destination }) => destination.isReachable);
      const responsive = reachable.filter(({ isSilent }) => !isSilent);
      return [responsive, reachable].find(({ length }) => length > 0) ?? group;
    });
  }

  #choose(group: readonly Target<Where>[]): Target<Where> {
    const chosen = group.reduce((best, target) => target.turn < best.turn ? target : best);
    chosen.turn = ++this.#turns;
    return chosen;
  }
}

function joins(group: readonly Target<unknown>[]): boolean {
  return group.some(({ interest }) => isTransactional(interest));
}

/** The last sequence number that each subscription has seen from one publishing node. */
export class Sequences {
  readonly #seen = new Map<number, number>();

  /**
   * Takes `count` events that end at `sequence`.
   *
   * @returns how many were lost before them. If it is negative, they were overtaken on a newer
   * connection and have been reported as lost, so they must be dropped.
   */
  advance(id: number, sequence: number, count: number): number {
    const gap = sequence - count - (this.#seen.get(id) ?? 0);
    if (gap >= 0) this.#seen.set(id, sequence);
    return gap;
  }

  /** Forgets a subscription that has ended. */
  delete(id: number): void {
    this.#seen.delete(id);
  }
}
