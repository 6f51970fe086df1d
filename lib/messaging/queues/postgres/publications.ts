import { ClusterError, utf8Bytes } from "../../../base/core/mod.ts";
import { matches, PatternIndex } from "../../pubsub/fanout/mod.ts";
import { checkPublication, MAX_QUEUES } from "../protocol/mod.ts";

/** The patterns that queues are bound to. */
export interface Bindings {
  /** By queue. */
  readonly bound: Record<string, string[]>;
  /** Those of queues that are still in the embedded engine. */
  readonly unmigrated: readonly string[];
}

/** Patterns that cover all bindings. */
export function coveringPatterns({ bound, unmigrated }: Bindings): string[] {
  const patterns = new Set([...Object.values(bound).flat(), ...unmigrated]);
  return patterns.size > MAX_QUEUES ? [">"] : [...patterns];
}

/** For each queue that is bound to some of the topics, their positions, counted from 1. */
export function routeTopics(
  topics: readonly string[],
  payloads: readonly string[],
  { bound, unmigrated }: Bindings,
): Map<string, number[]> {
  const index = new PatternIndex<string>();
  for (const [queue, patterns] of Object.entries(bound)) {
    for (const pattern of patterns) index.add(pattern, queue);
  }
  const routes = new Map<string, number[]>();
  let [jobs, bytes] = [0, 0];
  for (const [at, topic] of topics.entries()) {
    if (unmigrated.some((pattern) => matches(pattern, topic))) {
      throw new ClusterError(
        "QUEUE_NOT_FOUND",
        `A queue bound to "${topic}" is still in the embedded engine; run: muster queue migrate`,
      );
    }
    const queues = new Set(index.match(topic));
    jobs += queues.size;
    bytes += queues.size * utf8Bytes(payloads[at] as string);
    checkPublication(jobs, bytes);
    for (const queue of queues) {
      if (!routes.has(queue)) routes.set(queue, []);
      routes.get(queue)?.push(at + 1);
    }
  }
  return routes;
}
