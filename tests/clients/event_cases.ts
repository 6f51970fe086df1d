/**
 * What a publish that has returned means, in every client. Its driver has, beside those of
 * `library_cases.ts`:
 *
 * | do | arguments | result |
 * | --- | --- | --- |
 * | publish | topic, body | once a plain publish has returned |
 * | publish-and-exit | topic, count | none: publishes the numbers below `count`, and exits |
 *
 * @module
 */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Json, Node } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { until } from "../support/polling.ts";

/** A driver, or what stands in for one. */
export interface Publisher extends AsyncDisposable {
  do(what: string, given: Json[]): Promise<unknown>;
}

/** What a case works with: a part of `LibraryFixture`. */
export interface EventFixture {
  readonly node: Node;
  readonly client: Publisher;
  start(addresses: string[]): Publisher;
}

/** The cases, by name. */
export const EVENT_CASES: Record<string, (fixture: EventFixture) => Promise<void>> = {
  async "published events survive the publisher's exit"({ node, start }) {
    const heard: unknown[] = [];
    await using _subscription = await node.subscribe("parting", (body) => heard.push(body));
    await using client = start([node.address]);
    await assertRejects(() => client.do("publish-and-exit", ["parting", 200]), Error, "has ended");
    await until(() => heard.length === 200);
    assertEquals(heard, Array.from({ length: 200 }, (_, number) => number));
  },

  async "a publish succeeds only if the bound queue has its job"({ node, client }) {
    const queue = node.queue("bound-and-small");
    await queue.create({ topics: ["small"], maxJobs: 1 });
    await client.do("publish", ["small", 1]);
    assertEquals((await queue.show()).counts.ready, 1);
    const { code, details } = await failureOf(client.do("publish", ["small", 2]));
    assertEquals([code, details?.["outcome"]], ["QUEUE_FULL", undefined]);
    await queue.delete({ force: true });
  },

  async "without a quorum, a publish fails only on a bound topic"({ start }) {
    await using cluster = new LocalCluster();
    const survivor = await cluster.found();
    const others = [await cluster.joinKillable(survivor), await cluster.joinKillable(survivor)];
    const hasVoters = (node: Node) =>
      node.members.filter(({ role }) => role === "voter").length === 2;
    await eventually("three nodes vote", () => cluster.nodes.every(hasVoters));
    await survivor.queue("bound").create({ topics: ["bound"] });
    await using client = start([survivor.address]);
    await client.do("publish", ["bound", 1]);
    await Promise.all(others.map((node) => cluster.crash(node)));
    await client.do("publish", ["free", 2]);
    const { code } = await failureOf(client.do("publish", ["bound", 3]));
    assertMatch(code, /^(NO_QUORUM|NOT_MASTER|TIMEOUT)$/);
  },
};
