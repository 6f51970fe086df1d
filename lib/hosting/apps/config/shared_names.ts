/** Finds the cluster-wide names that two applications both use, also through patterns. */
import { posix } from "node:path";
import { siteHosts } from "../../../base/core/mod.ts";
import { isSystemService } from "../../../base/rpc/mod.ts";
import { type Application, type AppProgram, programsOf } from "./application.ts";

/** A name, or a pattern of names. */
interface Use {
  /** Its namespace, as messages call it. */
  readonly kind: string;
  /** Describes and identifies it. */
  readonly text: string;
  /** The segments of a topic or path, or else the whole name. A final `*` makes one a prefix. */
  readonly segments: readonly string[];
  /** Whether any further segments may follow. */
  readonly isOpen: boolean;
}

/** The namespace of each action that takes a name in `allow`. */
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

/** The cluster's own events and services cannot be renamed. */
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
    yield { ...named("volume source", source), segments, isOpen: true };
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
  // With other tags or another address, only the members can tell whether two ports collide.
  const place = JSON.stringify([http.port, http.bind, on]);
  yield { ...named("port", place), text: `every host name at port ${http.port}` };
}

function ruleUse(rule: string): Use | undefined {
  const [action = "", pattern = ""] = rule.split(/:(.*)/s);
  const kind = ACTION_KINDS[action];
  if (kind === undefined) return undefined;
  const use = kind === "topic" ? topic(pattern) : named(kind, pattern);
  // In a rule, only `.*` stands for a single segment.
  const isOpen = use.isOpen || /(?<!\.)\*$/.test(pattern);
  return { ...use, isOpen, text: `the rule ${JSON.stringify(rule)}` };
}

function named(kind: string, name: string): Use {
  return { kind, text: `the ${kind} ${JSON.stringify(name)}`, segments: [name], isOpen: false };
}

function topic(pattern: string): Use {
  const segments = pattern.split(".");
  const isOpen = segments.at(-1) === ">";
  const use = named("topic", pattern);
  return { ...use, segments: isOpen ? segments.with(-1, "*") : segments, isOpen };
}

function overlap(one: Use, other: Use): boolean {
  if (one.segments.length > other.segments.length) return overlap(other, one);
  if (one.segments.length < other.segments.length && !one.isOpen) return false;
  return one.segments.every((segment, at) => {
    const rival = other.segments[at] as string;
    return covers(segment, rival) || covers(rival, segment);
  });
}

function covers(pattern: string, segment: string): boolean {
  return pattern.endsWith("*") ? segment.startsWith(pattern.slice(0, -1)) : pattern === segment;
}
