import { ClusterError, type Json } from "../../base/core/mod.ts";
import {
  array,
  boolean,
  either,
  matching,
  nullable,
  object,
  operation,
  reply,
  type ServiceOperation,
  type SingleService,
  singleService,
  type TypeOf,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import { inboxTopic, PUBLISH_SERVICE, SUBSCRIBE_SERVICE } from "../../base/rpc/mod.ts";
import {
  checkName,
  CLIENT_PREFIX,
  countOf,
  type EventRun,
  nameShape,
  needToPublish,
  needToSubscribe,
  REQUEST_EVENTS,
  TOPIC_CHARACTERS,
  TRANSACTIONAL_PREFIX,
} from "./fanout/mod.ts";

/** Topics and bodies are validated when they are encoded. */
const json = unchecked<Json>();
const event = object({}, { topic: json, body: json, bodies: array(json, REQUEST_EVENTS) });
const events = array(either("body", "bodies", false, event), REQUEST_EVENTS);
const tx = matching("the token of a transaction", /^[\w./-]{1,256}$/);
const publish = object({ events }, { wait: boolean, tx });
const subscription = object({}, {
  pattern: nameShape("pattern"),
  group: nullable(nameShape("group")),
  inbox: matching("a random id of 16 to 48 letters, digits and dashes", /^[\w-]{16,48}$/),
  lossy: boolean,
  transactional: boolean,
});
const subscribe = either("pattern", "inbox", true, subscription);

/** @internal The body of a publish request. */
export type PublishRequest = TypeOf<typeof publish>;
/** @internal The body of a subscribe request. */
export type SubscribeRequest = TypeOf<typeof subscribe>;

/** The operations on events. Each is a service of its own, `muster.NAME`. */
export const EVENT_OPERATIONS: {
  publish: ServiceOperation<PublishRequest, Json>;
  subscribe: ServiceOperation<SubscribeRequest, never>;
} = {
  publish: operation({
    description: "Publishes events: all of them, or none if one is invalid or forbidden.",
    request: publish,
    reply: reply("`{deliveries}`, and with `wait` also `jobs`"),
    rights: [{
      description: "`publish` on each topic",
      needs: (request) =>
        Array.from(new Set(runsOf(request).map(({ topic }) => topic)), (topic) => {
          checkName("topic", topic);
          return needToPublish(topic);
        }),
    }],
    http: "POST /publish/*topic?wait&timeout",
  }),
  subscribe: operation({
    description: "Streams the events whose topics match a pattern.",
    request: subscribe,
    reply: reply("a stream: `{subscribed}`, then events and `{lost}`"),
    rights: [{
      description: "`subscribe` on the pattern, or any `call` or `offer` for an inbox; " +
        "with `transactional`, also `transact` or any `offer`",
      needs(request) {
        const { pattern, group } = subscriptionOf(request);
        // It can abort the transaction of any publisher, which a mere reader must not.
        if (group?.startsWith(TRANSACTIONAL_PREFIX)) {
          return [needToSubscribe(pattern), { action: "transact", or: { action: "offer" } }];
        }
        if (!pattern.startsWith(CLIENT_PREFIX)) return [needToSubscribe(pattern)];
        return [{ action: "call", or: { action: "offer" } }];
      },
    }],
    http: "GET /subscribe/*pattern?group",
    waits: true,
  }),
};

/** The system service that publishes a client's events. */
export const PUBLISH: SingleService<PublishRequest, Json> = singleService(
  PUBLISH_SERVICE,
  { from: "anyone", carried: ["body.events[].body", "body.events[].bodies[]"] },
  EVENT_OPERATIONS.publish,
);

/** The system service that streams events to a client. */
export const SUBSCRIBE: SingleService<SubscribeRequest, never> = singleService(
  SUBSCRIBE_SERVICE,
  { from: "anyone" },
  EVENT_OPERATIONS.subscribe,
);

/** The events of a request. Throws `BAD_REQUEST` if there are too many. */
export function runsOf({ events, tx }: PublishRequest): EventRun[] {
  const runs = events.map(({ topic, body, bodies = [body] }) => ({ topic, bodies }) as EventRun);
  if (tx !== undefined && countOf(runs) !== 1) {
    throw new ClusterError("BAD_REQUEST", 'With "tx", "events" must have one event');
  }
  if (countOf(runs) <= REQUEST_EVENTS) return runs;
  throw new ClusterError("BAD_REQUEST", `"events" must have at most ${REQUEST_EVENTS} events`);
}

/** What a request subscribes to. Throws `BAD_REQUEST` if its options contradict each other. */
export function subscriptionOf(
  { pattern, group = null, inbox = "", lossy = false, transactional }: SubscribeRequest,
  principal?: string,
): { pattern: string; group: string | null; isLossy: boolean } {
  if (!transactional) {
    return { pattern: pattern ?? inboxTopic(inbox, principal), group, isLossy: lossy };
  }
  const longest = TOPIC_CHARACTERS - TRANSACTIONAL_PREFIX.length;
  if (pattern === undefined || group === null || group.length > longest || lossy) {
    const needs = `a "pattern" and a "group" of up to ${longest} characters, and excludes "lossy"`;
    throw new ClusterError("BAD_REQUEST", `"transactional" needs ${needs}`);
  }
  return { pattern, group: TRANSACTIONAL_PREFIX + group, isLossy: false };
}
