/**
 * What a publish that has returned means, in every client. Its driver has, beside those of
 * `library_cases.ts`:
 *
 * | do | arguments | result |
 * | --- | --- | --- |
 * | publish | topic, body | once a plain publish has returned |
 * | publish-and-exit | topic, count | none: publishes the numbers below `count`, and exits |
 * | publish-queued | `[topic, body]` pairs, ending | see `QUEUED_EVENT_CASES` |
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Json, Node } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { until } from "../support/polling.ts";
import { lossyProxy } from "./lossy_proxy.ts";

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

function numbered(topic: string, count: number): [string, number][] {
  return Array.from({ length: count }, (_, number) => [topic, number]);
}

/**
 * Those for libraries with a second publish, which does not wait. `publish-queued` uses that for each
 * event. Its ending is "flush"; "close", and then an exit; or "publish", which waits for the last
 * event instead of queueing it.
 */
export const QUEUED_EVENT_CASES: typeof EVENT_CASES = {
  async "queued events share requests, and closing loses none"({ node, start }) {
    const heard: unknown[] = [];
    await using _subscription = await node.subscribe("queued.*", (body) => heard.push(body));
    let requests = 0;
    await using proxy = await lossyProxy(node.address, ({ service }) => {
      if (service === "muster.publish") requests++;
    });
    await using client = start([proxy.address]);
    const events = [...numbered("queued.small", 2_500), ["queued.large", "é".repeat(30_500)]];
    await assertRejects(() => client.do("publish-queued", [events, "close"]), Error, "has ended");
    await until(() => heard.length === events.length);
    assertEquals(heard, events.map(([, body]) => body));
    assert(requests < events.length / 2, `${requests} requests`);
  },

  async "a publish that waits does not overtake queued events"({ node, client }) {
    const queue = node.queue("in-order");
    await queue.create({ topics: ["ordered"] });
    const heard: unknown[] = [];
    await using _subscription = await node.subscribe("ordered", (body) => heard.push(body));
    const events = numbered("ordered", 1_500);
    await client.do("publish-queued", [events, "publish"]);
    assertEquals(await queue.delete({ force: true }), events.length);
    await until(() => heard.length === events.length);
    assertEquals(heard, events.map(([, body]) => body));
  },

  async "a flush reports failed events once, and they harm no others"({ node, client }) {
    const queue = node.queue("bound-and-full");
    await queue.create({ topics: ["full"], maxJobs: 5 });
    const flush = (events: Json[]) => client.do("publish-queued", [events, "flush"]);
    const invalid = await failureOf(flush([["full", 0], ["full", 1], ["a..b", 2], ["full", 3]]));
    assertEquals([invalid.code, invalid.details?.["lost"]], ["BAD_REQUEST", 1]);
    assertEquals((await queue.show()).counts.ready, 3);
    const { code, details } = await failureOf(flush(numbered("full", 10)));
    assertEquals([code, details?.["lost"], details?.["outcome"]], ["QUEUE_FULL", 8, undefined]);
    await flush([]);
    assertEquals((await failureOf(flush([["full", "x".repeat(62_000)]]))).code, "TOO_LARGE");
    assertEquals(await queue.delete({ force: true }), 5);
  },

  async "a queued event whose answer is lost is in doubt, and not repeated"({ node, start }) {
    const queue = node.queue("bound-once");
    await queue.create({ topics: ["once"] });
    await using proxy = await lossyProxy(node.address);
    await using client = start([proxy.address]);
    void proxy.dropNext('"deliveries"');
    const { details } = await failureOf(client.do("publish-queued", [[["once", 1]], "flush"]));
    assertEquals([details?.["outcome"], details?.["lost"]], ["unknown", 1]);
    assertEquals(await queue.delete({ force: true }), 1);
  },
};
