/**
 * Finds the cluster-wide names that two applications both use, such as services, queues, topics and
 * host names, including overlaps through wildcards. It keeps an environment like staging from
 * taking the work of production.
 */
import { posix } from "node:path";
import { siteHosts } from "../../routes/mod.ts";
import { isSystemService } from "../../../base/rpc/mod.ts";
import { writtenTags } from "../placement/mod.ts";
import type { Application } from "./application.ts";
import { type AppProgram, programsOf } from "./app_programs.ts";

/** An application's use of a name, or of a pattern of names. */
interface Use {
  /** The namespace, like `queue` or `host`. Only uses of the same kind can overlap. */
  readonly kind: string;
  /**
   * The description for messages, like `the queue "mail"`. Equal descriptions mean the same use.
   */
  readonly text: string;
  /**
   * The segments of a topic or path, or else the whole name. A segment that ends in `*` is a
   * prefix.
   */
  readonly segments: readonly string[];
  /** Whether it also matches names with more segments, as the topic pattern `orders.>` does. */
  readonly matchesDeeper: boolean;
}

/** The namespace that each action refers to in a program's permissions, like `call:order`. */
const ACTION_KINDS: Readonly<Record<string, string>> = {
  call: "service",
  offer: "service",
  enqueue: "queue",
  consume: "queue",
  publish: "topic",
  subscribe: "topic",
  read: "key",
  write: "key",
  lock: "lock",
};

/** Describes each name or pattern of `application` that overlaps one of `other`. */
export function sharedNames(application: Application, other: Application): string[] {
  const theirs = Map.groupBy(distinctUses(other), ({ kind }) => kind);
  return distinctUses(application).flatMap((use) => {
    const rivals = theirs.get(use.kind)?.filter((each) => overlap(use, each)) ?? [];
    if (rivals[0] === undefined) return [];
    if (rivals.some(({ text }) => text === use.text)) return use.text;
    return `${use.text} (${other.name} has ${rivals[0].text})`;
  });
}

function distinctUses(application: Application): Use[] {
  const byText = new Map(usesOf(application).map((use) => [use.text, use]));
  return [...byText.values()].filter((use) => !isBuiltIn(use));
}

/**
 * Whether this is one of the cluster's own topics or services. Nobody can rename those to avoid
 * sharing.
 */
function isBuiltIn({ kind, segments: [name = ""] }: Use): boolean {
  return (kind === "topic" && name.startsWith("$")) ||
    (kind === "service" && isSystemService(name));
}

function* usesOf(application: Application): Generator<Use> {
  for (const program of programsOf(application)) yield* programUses(program);
  for (const [name, { to, topics, onePhase }] of Object.entries(application.queues)) {
    yield named("queue", name);
    if (to) yield named("service", to);
    if (onePhase) yield named("resource", onePhase);
    yield* (topics ?? []).map(topic);
  }
  for (const [name, { queue }] of Object.entries(application.schedules)) {
    yield named("schedule", name);
    yield named("queue", queue);
  }
  for (const { source } of Object.values(application.volumes ?? {})) {
    if (source === undefined) continue;
    const segments = posix.normalize(source).split("/").filter(Boolean);
    yield { ...named("volume source", source), segments, matchesDeeper: true };
  }
}

function* programUses({ plan, on }: AppProgram): Generator<Use> {
  const { services, allow = [], features = {}, http } = plan;
  yield* services.map((service) => named("service", service));
  yield* allow.flatMap((rule) => ruleUse(rule) ?? []);
  for (const { subscribe = [], cache } of Object.values(features)) {
    yield* subscribe.map((each) => topic(typeof each === "string" ? each : each.pattern));
    yield* (cache?.on ?? []).map(topic);
  }
  if (http === undefined) return;
  // The proxy prefers an exact name to a wildcard, so those two do not compete.
  yield* siteHosts(http).map((host) => named("host", host));
  if (http.hosts !== undefined || http.port === 0) return;
  // A program without `hosts` takes its whole port. That is a certain collision only with the same
  // address and the same member tags (`on`). The members detect the other cases at run time.
  const place = JSON.stringify([http.port, http.bind, writtenTags(on)]);
  yield { ...named("port", place), text: `every host name at port ${http.port}` };
}

/** The names that a permission in `allow`, like `publish:orders.*`, refers to. */
function ruleUse(rule: string): Use | undefined {
  const [action = "", pattern = ""] = rule.split(/:(.*)/s);
  const kind = ACTION_KINDS[action];
  if (kind === undefined) return undefined;
  const use = kind === "topic" ? topic(pattern) : named(kind, pattern);
  // In a rule, a final `.*` matches one segment, but any other final `*` matches all the rest.
  const matchesDeeper = use.matchesDeeper || /(?<!\.)\*$/.test(pattern);
  return { ...use, matchesDeeper, text: `the rule ${JSON.stringify(rule)}` };
}

function named(kind: string, name: string): Use {
  return {
    kind,
    text: `the ${kind} ${JSON.stringify(name)}`,
    segments: [name],
    matchesDeeper: false,
  };
}

function topic(pattern: string): Use {
  const segments = pattern.split(".");
  const matchesDeeper = segments.at(-1) === ">";
  const use = named("topic", pattern);
  return { ...use, segments: matchesDeeper ? segments.with(-1, "*") : segments, matchesDeeper };
}

function overlap(one: Use, other: Use): boolean {
  if (one.segments.length > other.segments.length) return overlap(other, one);
  if (one.segments.length < other.segments.length && !one.matchesDeeper) return false;
  return one.segments.every((segment, at) => {
    const rival = other.segments[at] as string;
    return covers(segment, rival) || covers(rival, segment);
  });
}

function covers(pattern: string, segment: string): boolean {
  return pattern.endsWith("*") ? segment.startsWith(pattern.slice(0, -1)) : pattern === segment;
}
