import {
  ClusterError,
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type JsonObject,
} from "../../base/core/mod.ts";
import {
  countOf,
  type EventRun,
  type Interest,
  REQUEST_EVENTS,
  SUBSCRIPTIONS,
  TOPIC_CHARACTERS,
} from "./fanout/mod.ts";

/** The system service by which members exchange their subscriptions. */
export const INTEREST_SERVICE = "muster.events-interest";
/** The system service that carries events between members. */
export const DELIVER_SERVICE = "muster.events-deliver";
/** The system service that answers once the given subscribers have room. */
export const ROOM_SERVICE = "muster.events-room";
/** The system service that takes a {@linkcode TransactionEvent} at the subscriber's member. */
export const TX_EVENT_SERVICE = "muster.events-tx";
/** The system service that takes an {@linkcode EventOutcome} from that subscriber. */
export const OUTCOME_SERVICE = "muster.events-done";

/** An event for one subscription that joins its transaction. */
export interface TransactionEvent {
  /** The subscription's id. */
  readonly id: number;
  /** Its group. */
  readonly group: string;
  /** The event's topic. */
  readonly topic: string;
  /** Its body. */
  readonly body: Json;
  /** The transaction's token. */
  readonly tx: string;
}

/** What a subscriber has made of such an event. */
export interface EventOutcome {
  /** The secret that came with it. */
  readonly receipt: string;
  /** Why it failed, if it did. */
  readonly error?: string;
}

/** A node's subscriptions: all of them, or with `since` the changes after that version. */
export interface InterestUpdate {
  /** Changes when the sender restarts or forgets the receiver; sequences then start again. */
  readonly session: string;
  /** The number of changes so far. */
  readonly version: number;
  /** The version that the receiver has acknowledged. */
  readonly since?: number;
  /** New subscriptions. */
  readonly added: readonly Interest[];
  /** The ids of those that have ended. */
  readonly removed: readonly number[];
  /** The ids of those in `added` whose client is silent. */
  readonly silent?: readonly number[];
}

/** A subscription, the sequence number of its last event, and its events unless it gets all. */
export type Recipient = readonly [id: number, sequence: number, positions?: readonly number[]];

/** Events for the subscribers of one member. */
export interface EventDelivery {
  /** The sender's session, and the receiver's. */
  readonly sessions: readonly [string, string];
  /** The receiving subscriptions, each with its events. */
  readonly to: readonly Recipient[];
  /** Whether the publisher waits. */
  readonly wait: boolean;
  /** The length of `events` as JSON. */
  readonly characters: number;
  /** None if it only reports losses. */
  readonly events: readonly EventRun[];
}

/** What became of a delivery. */
export interface Receipt {
  /** The subscriptions that a waiting publisher has to wait for. */
  congested?: number[];
  /** A subscriber that lost the events. */
  dropped?: string;
  /** The sessions do not match: the subscriptions are gone. */
  stale?: true;
}

function isArrayOf(value: unknown, most: number, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.length <= most && value.every((item) => isItem(item));
}

function isName(value: unknown): boolean {
  return isNonEmptyString(value, TOPIC_CHARACTERS);
}

/** Reads what a member says of its subscriptions. */
export function parseInterest(body: unknown): InterestUpdate {
  const { session, version, since = 0, added, removed, silent = [] } = Object(body) as JsonObject;
  const isInterest = (item: unknown): boolean =>
    Array.isArray(item) && item.length === 3 && isInteger(item[0]) && isName(item[1]) &&
    (item[2] === null || isName(item[2]));
  if (
    isName(session) && isInteger(version) && isInteger(since) &&
    isArrayOf(added, SUBSCRIPTIONS, isInterest) && isArrayOf(removed, SUBSCRIPTIONS, isInteger) &&
    isArrayOf(silent, SUBSCRIPTIONS, isInteger)
  ) return body as InterestUpdate;
  throw new ClusterError("BAD_REQUEST", "Malformed list of subscriptions");
}

/** Reads events from a member. */
export function parseDelivery(body: unknown): EventDelivery {
  const { sessions, to, wait, characters, events } = Object(body) as JsonObject;
  const isRun = (item: unknown): boolean =>
    isJsonObject(item) && isName(item["topic"]) && Array.isArray(item["bodies"]);
  const count = isArrayOf(events, REQUEST_EVENTS, isRun) ? countOf(events as EventRun[]) : NaN;
  const isRecipient = (item: unknown): boolean =>
    Array.isArray(item) && isInteger(item[0]) && isInteger(item[1]) &&
    (item.length === 2 || isArrayOf(item[2], count, (at) => isInteger(at, 0, count - 1)));
  if (
    isArrayOf(sessions, 2, isName) && typeof wait === "boolean" && isInteger(characters) &&
    count <= REQUEST_EVENTS && isArrayOf(to, SUBSCRIPTIONS, isRecipient)
  ) return body as EventDelivery;
  throw new ClusterError("BAD_REQUEST", "Malformed delivery of events");
}

/** Reads the subscription ids of a request for room. */
export function parseRoom(body: unknown): number[] {
  const { ids } = Object(body) as JsonObject;
  if (isArrayOf(ids, SUBSCRIPTIONS, isInteger)) return ids as number[];
  throw new ClusterError("BAD_REQUEST", '"ids" must be an array of subscription ids');
}

/** Reads an event in a transaction from a member. */
export function parseTransactionEvent(body: unknown): TransactionEvent {
  const { id, group, topic, tx } = Object(body) as JsonObject;
  if (isInteger(id) && isName(group) && isName(topic) && typeof tx === "string") {
    return body as TransactionEvent;
  }
  throw new ClusterError("BAD_REQUEST", "Malformed event in a transaction");
}

/** Reads a subscriber's answer. */
export function parseOutcome(body: unknown): EventOutcome {
  const { receipt, error = "" } = Object(body) as JsonObject;
  if (isName(receipt) && typeof error === "string") return body as EventOutcome;
  throw new ClusterError("BAD_REQUEST", 'Expected a "receipt", and an optional string "error"');
}
