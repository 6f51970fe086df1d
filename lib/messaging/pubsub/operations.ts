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
  shape,
  type TypeOf,
} from "../../base/core/shapes/mod.ts";
import { inboxTopic } from "../../base/rpc/mod.ts";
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
const json = shape<Json>({}, () => {});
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

/** The operations on events. Each is a service of its own, `muster.NAME`. */
export const EVENT_OPERATIONS: Record<"publish" | "subscribe", ServiceOperation> = {
  publish: operation({
    description: "Publishes events: all of them, or none if one is invalid or forbidden.",
    request: publish,
    reply: reply("`{deliveries}`, and with `wait` also `jobs`"),
    rights: [{
      description: "`publish` on each topic",
      needs: (body) =>
        Array.from(new Set(parsePublish(body).runs.map(({ topic }) => topic)), (topic) => {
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
      needs(body) {
        const { pattern, group } = parseSubscribe(body);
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

/** Reads a publish request. */
export function parsePublish(request: unknown): { runs: EventRun[]; wait: boolean; tx?: string } {
  publish(request, "publish");
  const { events, wait = false, tx } = request as TypeOf<typeof publish>;
  const runs = events.map(({ topic, body, bodies = [body] }) => ({ topic, bodies }) as EventRun);
  if (tx !== undefined && countOf(runs) !== 1) {
    throw new ClusterError("BAD_REQUEST", 'With "tx", "events" must have one event');
  }
  if (countOf(runs) <= REQUEST_EVENTS) return { runs, wait, ...tx && { tx } };
  throw new ClusterError("BAD_REQUEST", `"events" must have at most ${REQUEST_EVENTS} events`);
}

/** Reads a subscribe request. */
export function parseSubscribe(
  request: unknown,
  principal?: string,
): { pattern: string; group: string | null; isLossy: boolean } {
  subscribe(request, "subscribe");
  const { pattern, group = null, inbox = "", lossy = false, transactional } = request as TypeOf<
    typeof subscribe
  >;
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
