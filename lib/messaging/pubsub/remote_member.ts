import {
  ClusterError,
  EncodedJson,
  type Json,
  type NodeId,
  OUTCOME_UNKNOWN,
  RateLimit,
  type Timer,
} from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import { DeliveryQueue } from "./delivery_queue.ts";
import {
  Batch,
  type Destination,
  type EncodedEvent,
  LOSS_REPORT_MS,
  LOSS_WARNING_MS,
  type Routes,
  Sequences,
  SUBSCRIPTIONS,
  SYNC_MS,
  type Target,
} from "./fanout/mod.ts";
import { InterestSync, type SyncPartner } from "./interest_sync.ts";
import {
  DELIVER,
  type EventDelivery,
  INTEREST,
  type InterestUpdate,
  type Receipt,
  type Recipient,
} from "./messages.ts";
import type { Subscribers } from "./subscribers.ts";

/** One round of events, as a node with subscribers gets it. */
export interface Shipment {
  /** The subscriptions on that node that receive any of the events. */
  readonly targets: readonly Target<Receiver>[];
  /** All events of the round. */
  readonly events: readonly EncodedEvent[];
  /** The same events as one batch. */
  readonly whole: Batch;
  /** Present if the publisher waits. */
  readonly done: ((outcome: Receipt | ClusterError) => void) | undefined;
}

/** A node with subscribers: this one, or another member. */
export interface Receiver extends Destination {
  /** Its id. */
  readonly id: NodeId;
  /** Passes events on. */
  ship(shipment: Shipment): void;
}

/** What all remote members share. */
export interface MeshContext {
  /** This node. */
  readonly node: NodeContext;
  /** Calls members. */
  readonly calls: MemberCalls;
  /** The subscriptions on this node. */
  readonly subscribers: Subscribers;
  /** The subscriptions in the cluster. */
  readonly routes: Routes<Receiver>;
}

/** Another member: its subscriptions, and the events to and from it. */
export class RemoteMember implements Receiver, SyncPartner {
  readonly id: NodeId;
  readonly session: string;
  /** Announces this node's subscriptions to the member. */
  readonly interest: InterestSync;
  /** Events queued for the member. */
  readonly queue: DeliveryQueue;
  /** The last sequence number that each local subscription has seen from the member. */
  sequences: Sequences = new Sequences();
  isLive = true;
  readonly #name: string;
  readonly #context: MeshContext;
  readonly #targets = new Map<number, Target<Receiver>>();
  readonly #warnings = new RateLimit(1, LOSS_WARNING_MS);
  #theirSession: string | undefined;
  /** The member's previous session, whose late messages must be ignored. */
  #retiredSession: string | undefined;
  #version = -1;
  /** Whether it may have missed events without knowing. */
  #hasLosses = false;
  /** Set while a loss report is scheduled or in flight. */
  #report: Timer | undefined;
  #isClosed = false;

  /** Starts with none of the member's subscriptions. */
  constructor(context: MeshContext, id: NodeId, name: string) {
    const { node: { ports }, calls, subscribers } = context;
    this.id = id;
    this.session = ports.ids.next();
    this.#name = name;
    this.#context = context;
    this.interest = new InterestSync(ports.clock, subscribers, this);
    this.queue = new DeliveryQueue(subscribers.budget, async (text) => {
      if (!this.isLive) throw new ClusterError("UNREACHABLE", `${name} is gone`, OUTCOME_UNKNOWN);
      const body = new EncodedJson(text) as unknown as Json;
      return Object(await calls.call(id, { service: DELIVER.name, body }));
    });
  }

  get isReachable(): boolean {
    return this.isLive && this.#report === undefined;
  }

  announce(update: InterestUpdate): Promise<InterestUpdate | boolean> {
    return INTEREST.call(
      update,
      (service, body) => this.#context.calls.call(this.id, { service, body, timeoutMs: SYNC_MS }),
    );
  }

  /** Returns `false` if the update builds on a version that this node lacks. */
  learn({ session, version, since, added, removed, silent }: InterestUpdate): boolean {
    if (!this.#adopt(session) || (since ?? -1) > this.#version) return false;
    if (version <= this.#version) return true;
    this.#version = version;
    const kept = new Set(added.map(([id]) => id));
    this.#remove(
      since === undefined ? this.#targets.keys().filter((id) => !kept.has(id)) : removed,
    );
    for (const interest of added) {
      if (this.#targets.has(interest[0]) || this.#targets.size >= SUBSCRIPTIONS) continue;
      this.#targets.set(interest[0], this.#context.routes.add(this, interest));
    }
    const silentIds = new Set(silent);
    for (const id of kept) {
      const target = this.#targets.get(id);
      if (target !== undefined) target.isSilent = silentIds.has(id);
    }
    return true;
  }

  /** Receives events from the member. */
  receive(delivery: EventDelivery): Receipt {
    const [theirs, ours] = delivery.sessions;
    if (ours !== this.session || !this.#adopt(theirs)) return { stale: true };
    return this.#context.subscribers.receive(delivery, this.sequences);
  }

  ship({ targets, events, whole, done }: Shipment): void {
    const isAwaited = done !== undefined;
    if (!this.isLive || !this.queue.hasRoom(isAwaited)) {
      this.#lose("it is too slow");
      return done?.(this.isLive ? { dropped: `Member ${this.#name}` } : {});
    }
    const wanted = targets.some(({ picked }) => picked.length === events.length)
      ? undefined
      : [...new Set(targets.flatMap(({ picked }) => picked))].sort((a, b) => a - b);
    const batch = wanted ? Batch.of(wanted.map((at) => events[at] as EncodedEvent)) : whole;
    const moved = wanted && new Map(wanted.map((from, to) => [from, to]));
    const to = targets.map(({ interest: [id], sequence, picked }): Recipient =>
      picked.length === batch.count
        ? [id, sequence]
        : [id, sequence, picked.map((at) => moved?.get(at) ?? at)]
    );
    this.#send(to, batch.text, isAwaited, done);
  }

  /** Schedules sending the current sequence numbers, in case no later event reveals the gap. */
  reportLosses(): void {
    if (!this.#hasLosses || !this.isLive) return;
    this.#report ??= this.#context.node.ports.clock.setTimer(LOSS_REPORT_MS, () => {
      this.#hasLosses = false;
      const to = Array.from(
        this.#targets,
        ([id, { sequence }]): Recipient => [id, sequence],
      );
      this.#send(to, "[]", false, () => {
        this.#report = undefined;
        this.reportLosses();
      });
    });
  }

  /** Called when either node is no longer a member. */
  close(): void {
    this.isLive = false;
    this.#isClosed = true;
    this.#report?.cancel();
    this.interest.stop();
    this.#remove(this.#targets.keys());
  }

  #send(to: Recipient[], events: string, wait: boolean, done: Shipment["done"]): void {
    const sessions = [this.session, this.#theirSession];
    const head = JSON.stringify({ sessions, to, wait, characters: events.length });
    this.queue.add(`${head.slice(0, -1)},"events":${events}}`, (outcome) => {
      if (outcome instanceof ClusterError) this.#lose(outcome.message);
      else if (outcome.stale === true) {
        this.interest.invalidate();
        void this.interest.sync();
      }
      done?.(outcome);
    });
  }

  #lose(reason: string): void {
    const { ports, events } = this.#context.node;
    this.#hasLosses = true;
    this.reportLosses();
    if (!this.isLive || !this.#warnings.take(ports.clock.now())) return;
    const message = `Subscribers on ${this.#name} may be losing events: ${reason}`;
    events.emit({ event: "warning", code: "UNREACHABLE", message });
  }

  #adopt(session: string): boolean {
    if (this.#isClosed || session === this.#retiredSession) return false;
    if (session === this.#theirSession) return true;
    this.#retiredSession = this.#theirSession;
    this.#theirSession = session;
    this.#version = -1;
    this.sequences = new Sequences();
    this.#remove(this.#targets.keys());
    return true;
  }

  #remove(ids: Iterable<number>): void {
    for (const id of ids) {
      const target = this.#targets.get(id);
      if (target !== undefined) this.#context.routes.delete(target);
      this.#targets.delete(id);
    }
  }
}
