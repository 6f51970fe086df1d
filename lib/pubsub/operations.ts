import { ClusterError, isJsonObject, type JsonObject } from "../core/mod.ts";
import {
  array,
  boolean,
  either,
  fieldsOf,
  nullable,
  object,
  operation,
  reply,
  type ServiceOperation,
  shape,
  string,
} from "../core/shapes/mod.ts";
import {
  checkName,
  CLIENT_PREFIX,
  countOf,
  type EventRun,
  needToPublish,
  needToSubscribe,
  REQUEST_EVENTS,
} from "./fanout/mod.ts";

const json = shape({}, () => {});
const event = object({ topic: string }, { body: json, bodies: array(json, REQUEST_EVENTS) });
const publish = object({ events: array(event, REQUEST_EVENTS) }, { wait: boolean });
const subscribe = either(
  "pattern",
  "inbox",
  true,
  object({}, { pattern: string, group: nullable(string), inbox: string }),
);
const EVENT_FIELDS = Object.keys(fieldsOf(event));
const PUBLISH_FIELDS = Object.keys(fieldsOf(publish));
const SUBSCRIBE_FIELDS = Object.keys(fieldsOf(subscribe));

/** The operations on events. Each is a service of its own, `muster.NAME`. */
export const EVENT_OPERATIONS: Record<"publish" | "subscribe", ServiceOperation> = {
  publish: operation({
    description: "Publishes events: all of them, or none if one is invalid or forbidden.",
    request: shape(publish.schema as JsonObject, (body) => parsePublish(body)),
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
    request: shape(subscribe.schema as JsonObject, (body) => parseSubscribe(body)),
    reply: reply("a stream: `{subscribed}`, then events and `{lost}`"),
    rights: [{
      description: "`subscribe` on the pattern, or any `call` for an inbox",
      needs(body) {
        const { pattern } = parseSubscribe(body);
        return [pattern.startsWith(CLIENT_PREFIX) ? { action: "call" } : needToSubscribe(pattern)];
      },
    }],
    http: "GET /subscribe/*pattern?group",
    waits: true,
  }),
};

/** Checks only the names of the fields: the parsers below word their own errors. */
function knownFields(what: string, value: unknown, known: readonly string[]): JsonObject {
  const expected = `expected an object with the fields ${known.join(", ")}`;
  if (!isJsonObject(value)) throw new ClusterError("BAD_REQUEST", `Invalid ${what}: ${expected}`);
  for (const field in value) {
    if (known.includes(field)) continue;
    const shown = JSON.stringify(field.slice(0, 64));
    throw new ClusterError("BAD_REQUEST", `Unknown field ${shown} in the ${what}: ${expected}`);
  }
  return value;
}

/** Reads a publish request. Its topics and bodies are validated when they are encoded. */
export function parsePublish(body: unknown): { runs: EventRun[]; wait: boolean } {
  const { events, wait = false } = knownFields("publish request", body, PUBLISH_FIELDS);
  if (typeof wait !== "boolean") throw new ClusterError("BAD_REQUEST", '"wait" must be a boolean');
  const runs = Array.isArray(events) && events.length <= REQUEST_EVENTS && events.map(runOf);
  if (runs && countOf(runs) <= REQUEST_EVENTS) return { runs, wait };
  const reason = `"events" must be an array of at most ${REQUEST_EVENTS} events`;
  throw new ClusterError("BAD_REQUEST", reason);
}

function runOf(event: unknown): EventRun {
  const { topic, body, bodies } = knownFields("event", event, EVENT_FIELDS);
  if (bodies === undefined) return { topic, bodies: [body] } as EventRun;
  if (Array.isArray(bodies) && body === undefined) return { topic, bodies } as EventRun;
  throw new ClusterError("BAD_REQUEST", 'An event has either a "body" or an array of "bodies"');
}

/** Reads a subscribe request. An inbox's topic names its principal, so no other can read it. */
export function parseSubscribe(
  body: unknown,
  principal = "-",
): { pattern: string; group: string | null } {
  const fields = knownFields("subscribe request", body, SUBSCRIBE_FIELDS);
  const { pattern, group = null, inbox } = fields;
  if (group !== null) checkName("group", group);
  if (inbox === undefined) {
    checkName("pattern", pattern);
    return { pattern, group };
  }
  if (pattern === undefined && typeof inbox === "string" && /^[\w-]{16,48}$/.test(inbox)) {
    return { pattern: `${CLIENT_PREFIX}${principal}.${inbox}`, group };
  }
  const rule = 'a random id of 16 to 48 letters, digits and dashes, given instead of "pattern"';
  throw new ClusterError("BAD_REQUEST", `"inbox" must be ${rule}`);
}
