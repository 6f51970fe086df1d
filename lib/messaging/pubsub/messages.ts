import {
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type JsonObject,
  type Millis,
} from "../../base/core/mod.ts";
import {
  array,
  expect,
  integer,
  nonEmptyString,
  openObject,
  reply,
  type SingleService,
  singleService,
  string,
  type TypeOf,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import {
  countOf,
  type EventRun,
  type Interest,
  REQUEST_EVENTS,
  SUBSCRIPTIONS,
  TOPIC_CHARACTERS,
} from "./fanout/mod.ts";

const name = nonEmptyString(TOPIC_CHARACTERS);
const natural = integer(0);
const ids = array(natural, SUBSCRIPTIONS);
const interest = expect<Interest>(
  "an array of [id, pattern, group]",
  (item) =>
    Array.isArray(item) && item.length === 3 && isInteger(item[0]) && isName(item[1]) &&
    (item[2] === null || isName(item[2])),
);
const interestUpdate = openObject({
  // It changes when the sender restarts or forgets the receiver; sequences then start again.
  session: name,
  // The number of changes so far.
  version: natural,
  added: array(interest, SUBSCRIPTIONS),
  removed: ids,
  // The ids of those in `added` whose client is silent.
  silent: ids,
}, {
  // The version that the receiver has acknowledged.
  since: natural,
});
const transactionEvent = openObject({
  id: natural,
  group: name,
  topic: name,
  body: unchecked<Json>(),
  tx: string,
});
const eventOutcome = openObject({ receipt: name }, { error: string });

/** A node's subscriptions: all of them, or with `since` the changes after that version. */
export type InterestUpdate = TypeOf<typeof interestUpdate>;

/** An event for the subscription `id` of a `group`, which joins the transaction `tx`. */
export type TransactionEvent = TypeOf<typeof transactionEvent>;

/** What a subscriber has made of such an event. `receipt` is the secret that came with it. */
export type EventOutcome = TypeOf<typeof eventOutcome>;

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

/** Exchanges subscriptions. The reply to a full update is the member's own. */
export const INTEREST: SingleService<InterestUpdate, InterestUpdate | boolean> = singleService(
  "muster.events-interest",
  { from: "member" },
  { request: interestUpdate, reply: reply() },
);

/** Carries events between members. */
export const DELIVER: SingleService<EventDelivery, Receipt> = singleService(
  "muster.events-deliver",
  { from: "member", carried: ["body.events[].bodies[]"] },
  { request: expect("a delivery of events", isDelivery), reply: reply() },
);

/** Answers once the given subscribers have room. The RPC layer reads `waitMs`. */
export const ROOM: SingleService<{ ids: number[]; waitMs?: Millis }, void> = singleService(
  "muster.events-room",
  { from: "member" },
  { request: openObject({ ids }), reply: reply() },
);

/** Takes an event in a transaction to the subscriber's member. */
export const TX_EVENT: SingleService<TransactionEvent, null> = singleService(
  "muster.events-tx",
  { from: "member" },
  { request: transactionEvent, reply: reply() },
);

/** Takes that subscriber's answer. */
export const OUTCOME: SingleService<EventOutcome, null> = singleService(
  "muster.events-done",
  { from: "anyone" },
  { request: eventOutcome, reply: reply(), rights: ["subscribe"] },
);

function isArrayOf(value: unknown, most: number, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.length <= most && value.every((item) => isItem(item));
}

function isName(value: unknown): boolean {
  return isNonEmptyString(value, TOPIC_CHARACTERS);
}

function isDelivery(body: unknown): boolean {
  const { sessions, to, wait, characters, events } = Object(body) as JsonObject;
  const isRun = (item: unknown): boolean =>
    isJsonObject(item) && isName(item["topic"]) && Array.isArray(item["bodies"]);
  const count = isArrayOf(events, REQUEST_EVENTS, isRun) ? countOf(events as EventRun[]) : NaN;
  const isRecipient = (item: unknown): boolean =>
    Array.isArray(item) && isInteger(item[0]) && isInteger(item[1]) &&
    (item.length === 2 || isArrayOf(item[2], count, (at) => isInteger(at, 0, count - 1)));
  return isArrayOf(sessions, 2, isName) && typeof wait === "boolean" && isInteger(characters) &&
    count <= REQUEST_EVENTS && isArrayOf(to, SUBSCRIPTIONS, isRecipient);
}
