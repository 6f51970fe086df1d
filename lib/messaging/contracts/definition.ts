import { isJsonObject } from "../../base/core/mod.ts";
import { checkName } from "../pubsub/fanout/mod.ts";
import type { Schema } from "./schema.ts";

/** The schemas of a service. */
export interface ServiceDefinition {
  /** Its request. Default: it takes none. */
  readonly body?: Schema;
  /** What its handler returns. Default: `unknown`. */
  readonly reply?: Schema;
  /** What its handler yields, if it streams. */
  readonly chunk?: Schema;
  /** What a stream's caller sends to `context.incoming`. */
  readonly incoming?: Schema;
}

/** The schemas of a queue. */
export interface QueueDefinition {
  /** Its jobs. Default: they have no body. */
  readonly body?: Schema;
  /** What its handler returns. Default: `unknown`. */
  readonly result?: Schema;
  /** The values of its jobs' signals, by name. */
  readonly signals?: Readonly<Record<string, Schema>>;
}

/** What an application declares, by name. */
export interface Definition {
  /** Its services. */
  readonly services: Readonly<Record<string, ServiceDefinition>>;
  /** Its queues. */
  readonly queues: Readonly<Record<string, QueueDefinition>>;
  /** The bodies of its events, by topic or by pattern. No two may match the same topic. */
  readonly topics: Readonly<Record<string, Schema>>;
}

/** Checks a definition and fills in its sections, or throws a `TypeError` that names the field. */
export function readDefinition(given: Partial<Definition>): Definition {
  entriesOf(given, "the definition", ["services", "queues", "topics"]);
  const { services = {}, queues = {}, topics = {} } = given;
  for (const [name, service] of entriesOf(services, "services")) {
    checkSchemas(service, `services.${name}`, ["body", "reply", "chunk", "incoming"]);
  }
  for (const [name, queue] of entriesOf(queues, "queues")) {
    entriesOf(queue, `queues.${name}`, ["body", "result", "signals"]);
    const { signals = {}, ...schemas } = queue as QueueDefinition;
    checkSchemas(schemas, `queues.${name}`);
    checkSchemas(signals, `queues.${name}.signals`);
  }
  checkSchemas(topics, "topics");
  const patterns = Object.keys(topics);
  for (const pattern of patterns) {
    checkName("pattern", pattern);
    const other = patterns.find((each) => each !== pattern && overlaps(each, pattern));
    if (other !== undefined) {
      throw new TypeError(`Invalid contract: "${pattern}" and "${other}" match the same topics`);
    }
  }
  return { services, queues, topics };
}

function entriesOf(value: unknown, place: string, known?: string[]): [string, unknown][] {
  const isObject = isJsonObject(value) && !("~standard" in value);
  const unknown = Object.keys(isObject ? value : {}).find((key) => known?.includes(key) === false);
  if (isObject && unknown === undefined) return Object.entries(value);
  const fields = known === undefined ? "" : ` with the fields ${known.join(", ")}`;
  const extra = unknown === undefined ? "" : `, not "${unknown}"`;
  throw new TypeError(`Invalid contract: ${place} must be an object${fields}${extra}`);
}

function checkSchemas(value: unknown, place: string, known?: string[]): void {
  for (const [name, schema] of entriesOf(value, place, known)) {
    if (typeof (schema as Schema | undefined)?.["~standard"]?.validate === "function") continue;
    throw new TypeError(
      `Invalid contract: ${place}.${name} must be a Standard Schema validator or typeOnly<T>()`,
    );
  }
}

/** Looks a name up, or throws a `TypeError` that lists the declared ones. */
export function declared<Value>(
  kind: string,
  section: Readonly<Record<string, Value>>,
  name: string,
): Value {
  if (Object.hasOwn(section, name)) return section[name] as Value;
  const names = Object.keys(section).join(", ") || "none";
  throw new TypeError(`The contract has no ${kind} "${name}": it declares ${names}`);
}

/** The first declared topic that a topic or pattern matches, or else that name itself. */
export function topicOf({ topics }: Definition, name: string): string {
  if (Object.hasOwn(topics, name)) return name;
  return Object.keys(topics).find((pattern) => overlaps(pattern, name)) ?? name;
}

/** Whether some topic matches both patterns. */
function overlaps(left: string, right: string): boolean {
  const [ours, theirs] = [left.split("."), right.split(".")];
  for (const [at, token] of ours.entries()) {
    const other = theirs[at];
    if (other === undefined) return false;
    if (token === ">" || other === ">") return true;
    if (token !== other && token !== "*" && other !== "*") return false;
  }
  return ours.length === theirs.length;
}
