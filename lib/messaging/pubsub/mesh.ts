import {
  ClusterError,
  type Millis,
  type NodeId,
  OUTCOME_UNKNOWN,
  sleep,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import { isLive, type MemberEvent } from "../../cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import { Batch, type EncodedEvent, Routes, SYNC_MS, type Target } from "./fanout/mod.ts";
import { type Receipt, ROOM, type TransactionEvent, TX_EVENT } from "./messages.ts";
import { type MeshContext, type Receiver, RemoteMember, type Shipment } from "./remote_member.ts";
import { Subscribers } from "./subscribers.ts";
import { TransactionEvents } from "./transaction_events.ts";

/** Sends events straight to the members that have subscribers, this node included. */
export class Mesh implements MeshContext, Receiver {
  readonly id: NodeId;
  readonly isReachable = true;
  readonly node: NodeContext;
  readonly calls: MemberCalls;
  readonly subscribers: Subscribers;
  /** The events that subscribers on this node work on in transactions. */
  readonly inTransactions: TransactionEvents;
  readonly routes: Routes<Receiver> = new Routes();
  readonly #membership: MembershipService;
  readonly #members = new Map<NodeId, RemoteMember>();
  readonly #local = new Map<number, Target<Receiver>>();
  #started: Promise<void> | undefined;

  /** Only answers other members until it is started. */
  constructor(node: NodeContext, membership: MembershipService, calls: MemberCalls) {
    this.id = node.id;
    this.node = node;
    this.calls = calls;
    this.subscribers = new Subscribers(node);
    this.inTransactions = new TransactionEvents(node, this.subscribers);
    this.#membership = membership;
    this.subscribers.onChange.subscribe((id) => this.#subscriptionChanged(id));
    membership.onChange.subscribe((event) => this.#memberChanged(event));
  }

  /** Whether this node has ever published or subscribed. */
  get isStarted(): boolean {
    return this.#started !== undefined;
  }

  /** Resolves once this node has exchanged subscriptions with every reachable member. */
  start(): Promise<void> {
    this.#membership.checkMember();
    if (this.#started !== undefined) return this.#started;
    for (const { id } of this.#membership.members()) this.#find(id);
    return this.#started = this.sync();
  }

  /** Resolves when every reachable member knows this node's subscriptions. */
  async sync(): Promise<void> {
    const all = Promise.all(this.#members.values().map(({ interest }) => interest.sync()));
    const synced = new AbortController();
    void all.then(() => synced.abort());
    await sleep(this.node.ports.clock, SYNC_MS, synced.signal);
  }

  /** The member behind a call. Throws `NOT_READY` while this node could not send it events. */
  caller(id: NodeId | undefined): RemoteMember {
    const member = id === undefined ? undefined : this.#find(id);
    if (member !== undefined) return member;
    throw new ClusterError("NOT_READY", `${this.node.self.name} does not know the caller yet`);
  }

  /**
   * Sends events to their subscribers.
   *
   * @param waitUntil the deadline of a publisher that waits.
   * @param signal aborted when that publisher stops waiting.
   * @returns the number of deliveries, and the promises that such a publisher awaits.
   */
  send(
    all: readonly EncodedEvent[],
    waitUntil?: Millis,
    signal?: AbortSignal,
    isInTransaction = false,
  ): { deliveries: number; waits: Promise<void>[] } {
    const waits: Promise<void>[] = [];
    let deliveries = 0;
    this.routes.route(all, ({ events, targets: byNode }) => {
      const whole = Batch.of(events);
      for (const [receiver, targets] of byNode) {
        for (const { picked } of targets) deliveries += picked.length;
        const ship = (done?: Shipment["done"]): void =>
          receiver.ship({ targets, events, whole, done });
        if (waitUntil === undefined) ship();
        else waits.push(this.#room(receiver.id, new Promise(ship), waitUntil, signal));
      }
    }, isInTransaction);
    return { deliveries, waits };
  }

  /** Resolves to the number of subscribers that join an event's transaction, once all are done. */
  async sendInTransaction(
    event: Omit<TransactionEvent, "id" | "group">,
    timeoutMs: Millis,
    signal: AbortSignal,
  ): Promise<number> {
    const calls = this.routes.joining(event.topic).map(({ destination, interest: [id, , group] }) =>
      TX_EVENT.call(
        { ...event, id, group: group as string },
        (service, body) => this.calls.call(destination.id, { service, body, timeoutMs, signal }),
      )
    );
    return (await Promise.all(calls)).length;
  }

  ship({ targets, events, whole, done }: Shipment): void {
    const receipt: Receipt = {};
    for (const { interest: [id], picked } of targets) {
      const batch = picked.length === events.length
        ? whole
        : Batch.of(picked.map((at) => events[at] as EncodedEvent));
      this.subscribers.give(id, batch, done !== undefined, receipt);
    }
    done?.(receipt);
  }

  /** Resolves when the events so far have left this node. It waits at most `SYNC_MS`. */
  async delivered(): Promise<void> {
    const busy = this.#members.values().filter(({ queue }) => queue.isBusy).toArray();
    if (busy.length === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.node.ports.clock.setTimer(SYNC_MS, resolve);
    await Promise.race([promise, Promise.all(busy.map(({ queue }) => queue.delivered()))]);
    timer.cancel();
  }

  /** Resolves when no event waits for another member. */
  async emptied(): Promise<void> {
    await Promise.all(this.#members.values().map(({ queue }) => queue.emptied()));
  }

  /** Sends nothing more. */
  stop(): void {
    for (const member of this.#members.values()) member.close();
    this.#members.clear();
  }

  /** Waits for room in a separate call: a delayed receipt would stall the other subscribers. */
  async #room(
    id: NodeId,
    shipped: Promise<Receipt | ClusterError>,
    until: Millis,
    signal?: AbortSignal,
  ): Promise<void> {
    const outcome = await shipped;
    if (outcome instanceof ClusterError) {
      const reason = `A subscriber may have lost the event: ${outcome.message}`;
      throw new ClusterError("UNREACHABLE", reason, OUTCOME_UNKNOWN);
    }
    if (outcome.dropped !== undefined) {
      throw new ClusterError("OVERLOADED", `${outcome.dropped} lost the event`, OUTCOME_UNKNOWN);
    }
    if (outcome.congested === undefined) return;
    const waitMs = Math.max(1, Math.ceil(until - this.node.ports.clock.now()));
    await ROOM.call(
      { ids: outcome.congested, waitMs },
      (service, body) => this.calls.call(id, { service, body, timeoutMs: waitMs, signal }),
    );
  }

  #find(id: NodeId): RemoteMember | undefined {
    if (this.#members.has(id) || id === this.id) return this.#members.get(id);
    const record = this.#membership.record(id);
    if (record === undefined || !isLive(record.state) || this.node.phase === "stopped") return;
    this.#members.set(id, new RemoteMember(this, id, record.name));
    return this.#members.get(id);
  }

  #subscriptionChanged(id: number): void {
    const subscriber = this.subscribers.all.get(id);
    const target = this.#local.get(id);
    if (subscriber === undefined) {
      this.routes.delete(target as Target<Receiver>);
      this.#local.delete(id);
    } else if (target !== undefined) target.isSilent = subscriber.isSilent;
    else this.#local.set(id, this.routes.add(this, subscriber.interest));
    for (const { interest, sequences } of this.#members.values()) {
      if (subscriber === undefined) sequences.delete(id);
      interest.invalidate(id);
      void interest.sync();
    }
  }

  #memberChanged({ type, member: { id, state } }: MemberEvent): void {
    const member = this.isStarted ? this.#find(id) : this.#members.get(id);
    if (member === undefined) return;
    if (type === "left" || type === "removed" || type === "forgotten") {
      member.close();
      return void this.#members.delete(id);
    }
    // A dead member may only be cut off, so what its subscribers miss is still counted.
    member.isLive = isLive(state);
    member.reportLosses();
    if (type === "alive") member.interest.invalidate();
    if (this.isStarted) void member.interest.sync();
  }
}
