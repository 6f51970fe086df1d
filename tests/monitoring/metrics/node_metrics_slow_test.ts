import { assert, assertEquals } from "@std/assert";
import { join, type Node } from "../../../lib/mod.ts";
import { parseAddress, type Ports, SeededRandom } from "../../../lib/base/core/mod.ts";
import { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import { METRICS_SERVICE } from "../../../lib/monitoring/metrics/mod.ts";
import { METRICS, prometheusText } from "../../../lib/monitoring/metrics/prometheus/mod.ts";
import { unsecured } from "../../../lib/node/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import type { PeerPool } from "../../../lib/base/transport/mod.ts";
import { readMemberMetrics } from "../../../lib/base/wire/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { IDLE_WORKER } from "../../support/idle_worker.ts";
import { inFolder } from "../../support/in_folder.ts";
import { deadAddress, LocalCluster } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf } from "../../support/street.ts";
import { OtelCollector } from "../tracing/otel_collector.ts";
import { WireClient } from "../../base/wire/wire_client.ts";
import { readExposition, type Series } from "./exposition.ts";

/** How long a node has to count something of everything: its lag is known after a second. */
const PATIENCE_MS = 10_000;

async function scrape(node: Node): Promise<Series[]> {
  return readExposition(prometheusText(await node.call(METRICS_SERVICE, null, { node: node.id })));
}

Deno.test("real nodes tell every metric of the table, with its labels, and no other", async () => {
  await inFolder(async (data) => {
    await using collector = new OtelCollector();
    await using cluster = new LocalCluster();
    const founder = await cluster.found({ name: "a", profile: "local", trace: collector.url });
    await cluster.join(founder, { name: "b", profile: "local" });
    await cluster.join(founder, { name: "c", profile: "local" });
    founder.handle("greet", () => "hello");
    await founder.call("greet");
    await founder.serve("idle", { command: IDLE_WORKER });
    const server =
      'Deno.listen({ hostname: "127.0.0.1", port: +Deno.env.get("PORT") }); setInterval(() => {}, 1e6)';
    await founder.serve("web", { command: [Deno.execPath(), "eval", server], http: { port: 0 } });
    await founder.kv.put("color", "blue");
    await founder.queue("mail").create({ to: "send" });
    const kept = founder.queue("kept");
    await kept.create({ historyMs: 3_600_000 });
    await kept.cancel((await kept.put(1)).id);
    await founder.schedule("digest").set({ queue: "mail", cron: "@yearly" });
    await founder.subscribe("unread");
    for (let count = 0; count < 300; count++) {
      founder.publish("unread", "x".repeat(60_000));
      await founder.flush();
    }
    const { port } = parseAddress(founder.address);
    using refused = await WireClient.connect(port);
    assertEquals((await refused.ask({ type: "hello", protocol: 0 }))?.["type"], "refuse");
    await using secured = await join({
      port: 0,
      clusterip: [],
      makeMasterOnError: true,
      secure: true,
      data,
      onTokens: () => {},
      resources: { down: `postgres://app@${deadAddress()}/app` },
    });
    await secured.transact(() => {});
    const voters = () => founder.statusView()["voters"] as string[];
    await eventually("three vote", () => voters().length === 3, [founder], PATIENCE_MS);
    // No node has deploys or queues in PostgreSQL: the tests of each feature check those metrics.
    const wanted = METRICS.filter(({ name }) =>
      !/^muster_(?:(?:app|backup|volume|standby|cron|disk_used|https|http_forwarded|program_(?:check|layer))_|member_drained)/
        .test(name) &&
      name !== "muster_queue_database_up" &&
      name !== "muster_http_proxy_runtime_outdated"
    ).map((
      { name, labels = [] },
    ) => `${name} ${labels.toSorted()}`);
    const giveUpAt = performance.now() + PATIENCE_MS;
    const told = new Set<string>();
    while (told.size < wanted.length && performance.now() < giveUpAt) {
      for (const node of [...cluster.nodes, secured]) {
        const answer = await node.call(METRICS_SERVICE, null, { node: node.id });
        for (const { name, labels } of readMemberMetrics(answer).samples) {
          told.add(`${name} ${Object.keys(labels).toSorted()}`);
        }
        assert(readExposition(prometheusText(answer)).length > 30);
        // Scraping in a tight loop would delay heartbeats, and leave the cluster without a master.
        await new Promise((resolve) => setTimeout(resolve, 10));
      }
    }
    assertEquals([...told].toSorted(), wanted.toSorted());
  });
});

Deno.test("a node that offers 1,000 services, one after another, names 64 of them", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const named = new Set<string>();
  let lines = 0;
  for (let service = 0; service < 1_000; service++) {
    const withdraw = node.handle(`s${service}`, () => null);
    await node.call(`s${service}`);
    const series = await scrape(node);
    lines = Math.max(lines, series.length);
    for (const { labels } of series) if (labels["service"]) named.add(labels["service"]);
    withdraw();
  }
  assertEquals([named.size, named.has("s63"), named.has("s64"), named.has("other")], [
    65,
    true,
    false,
    true,
  ]);
  assert(lines < 150, `${lines} lines`);
});

Deno.test("each of 256 members has a number of its own, and none of more", () => {
  const context = {
    id: idOf(0),
    ports: { clock: new ManualClock(), random: new SeededRandom(1) } as unknown as Ports,
    events: { emit: () => {} },
  } as unknown as NodeContext;
  const peers = { connect: () => {}, send: () => {} } as unknown as PeerPool;
  const membership = new MembershipService(context, "lan", peers, {
    access: unsecured().access,
    calls: { call: () => Promise.resolve(null) },
    isVoter: () => false,
  });
  membership.enter(idOf(9_999), { id: idOf(0), name: "n0", address: "10.0.0.1:1" });
  const admit = (number: number) =>
    membership.step({
      type: "admit",
      member: {
        ...{
          id: idOf(number),
          name: `n${number}`,
          address: `10.0.0.1:${number + 1}`,
          state: "alive",
        },
        ...{ incarnation: 1, tags: {}, services: [] },
      },
    });
  for (let number = 1; number < 256; number++) admit(number);
  const up = () => [...membership.metrics()].filter(([name]) => name === "muster_member_up");
  assertEquals([up().length, up().at(-1)], [256, ["muster_member_up", 1, { name: "n255" }]]);
  admit(256);
  assertEquals(up(), []);
  const [alive] = [...membership.metrics()];
  assertEquals(alive, ["muster_members", 257, { state: "alive" }]);
  membership.stop();
});
