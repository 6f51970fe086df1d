import { ClusterError, type Need } from "../../../base/core/mod.ts";
import { type Shape, shape } from "../../../base/core/shapes/mod.ts";
import { TOPIC_CHARACTERS, TOPIC_TOKENS } from "./limits.ts";

/** The prefix of the private topic on which one client is notified. No pattern matches it. */
export const CLIENT_PREFIX = "$client.";

/** An inbox that its owner has opened for one answer. Only those it asked know the id. */
const REPLY_INBOX = /\._reply-[\w-]{16,}$/;

const TOKEN = /^[^\s\p{Cc}\p{Cs}*>]+$/u;

/** What a name is used as. */
export type NameKind = "topic" | "pattern" | "group";

/**
 * Validates a topic, a pattern or a group name.
 *
 * @throws {ClusterError} `BAD_REQUEST`, quoting it.
 */
export function checkName(kind: NameKind, name: unknown): asserts name is string {
  const fault = typeof name === "string" ? faultOf(kind, name) : "expected a string";
  if (fault === undefined) return;
  const shown = typeof name === "string" ? ` ${JSON.stringify(name.slice(0, 140))}` : "";
  throw new ClusterError("BAD_REQUEST", `Invalid ${kind}${shown}: ${fault}`);
}

/** {@linkcode checkName} for a field of a request. */
export function nameShape(kind: NameKind): Shape<string> {
  return shape({ type: "string" }, (value) => checkName(kind, value));
}

function faultOf(kind: NameKind, name: string): string | undefined {
  if (name.length > TOPIC_CHARACTERS) return `the limit is ${TOPIC_CHARACTERS} characters`;
  if (name.startsWith("$") && !(kind === "topic" && name.startsWith(CLIENT_PREFIX))) {
    return 'names that start with "$" are reserved';
  }
  const tokens = name.split(".");
  if (tokens.length > TOPIC_TOKENS) return `the limit is ${TOPIC_TOKENS} tokens`;
  for (const [at, token] of tokens.entries()) {
    if (TOKEN.test(token)) continue;
    if (token === "") return "expected non-empty tokens separated by dots, like orders.new";
    if (!/[*>]/.test(token)) return "spaces and control characters are not allowed";
    if (kind !== "pattern") return "only a pattern can have the wildcards * and >";
    if (token.length > 1) return "a wildcard must be a whole token, like orders.* or orders.>";
    if (token === ">" && at < tokens.length - 1) return '">" must be the last token';
  }
  return undefined;
}

/** Whether a pattern matches a topic: `*` is one token, and a final `>` one or more. */
export function matches(pattern: string, topic: string): boolean {
  if (topic.startsWith("$")) return pattern === topic;
  const wanted = pattern.split(".");
  const tokens = topic.split(".");
  if (wanted.at(-1) === ">" ? tokens.length < wanted.length : tokens.length !== wanted.length) {
    return false;
  }
  return wanted.every((token, at) => token === "*" || token === ">" || token === tokens[at]);
}

/** The right to every topic that a pattern can match. */
export function needToSubscribe(pattern: string): Need {
  return { action: "subscribe", name: pattern };
}

/**
 * The right to publish on a topic. The right to offer a service includes notifying callers, and the
 * right to call includes answering on a reply inbox.
 */
export function needToPublish(name: string): Need {
  const need: Need = { action: "publish", name };
  if (!name.startsWith(CLIENT_PREFIX)) return need;
  const offer: Need = { action: "offer" };
  return { ...need, or: REPLY_INBOX.test(name) ? { ...offer, or: { action: "call" } } : offer };
}

/** Values by pattern, in a trie of tokens. */
export class PatternIndex<Value> {
  readonly #values = new Set<Value>();
  readonly #children = new Map<string, PatternIndex<Value>>();

  /** Adds a value. */
  add(pattern: string, value: Value): void {
    this.#update(pattern.split("."), (values) => values.add(value));
  }

  /** Removes a value. */
  delete(pattern: string, value: Value): void {
    this.#update(pattern.split("."), (values) => values.delete(value));
  }

  /** The values whose patterns match a topic. */
  match(topic: string): Value[] {
    const found: Value[] = [];
    if (this.#children.size > 0) this.#collect(topic.split("."), 0, found);
    return found;
  }

  #update([token, ...rest]: string[], change: (values: Set<Value>) => void): void {
    if (token === undefined) return change(this.#values);
    const child = this.#children.get(token) ?? new PatternIndex<Value>();
    child.#update(rest, change);
    if (child.#values.size + child.#children.size === 0) this.#children.delete(token);
    else this.#children.set(token, child);
  }

  #collect(tokens: readonly string[], at: number, found: Value[]): void {
    const token = tokens[at];
    if (token === undefined) return this.#values.forEach((value) => found.push(value));
    const exact = this.#children.get(token);
    if (exact !== undefined) exact.#collect(tokens, at + 1, found);
    if (at === 0 && token.startsWith("$")) return;
    const one = this.#children.get("*");
    if (one !== undefined) one.#collect(tokens, at + 1, found);
    const rest = this.#children.get(">");
    if (rest !== undefined) rest.#collect(tokens, tokens.length, found);
  }
}
