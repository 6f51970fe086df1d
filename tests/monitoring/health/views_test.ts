/** Feeds the same clusters to every view of their health. The console's page has them too. */
import { assertArrayIncludes, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Hono } from "npm:hono@5.0.3/tiny";
import { ClusterError, type JsonObject } from "../../../lib/base/core/mod.ts";
import type { WithCaller } from "../../../lib/console_api/key_routes.ts";
import { Readiness, type UnreadyReason } from "../../../lib/console_api/readiness.ts";
import { addViewRoutes } from "../../../lib/console_api/view_routes.ts";
import { advance, emptyLedger } from "../../../lib/monitoring/alerts/ledger/mod.ts";
import { WAIT_MS } from "../../../lib/monitoring/alerts/ledger/limits.ts";
import { type Health, needsAttention } from "../../../lib/monitoring/health/mod.ts";
import { healthMetrics } from "../../../lib/monitoring/health_watch/health_watch.ts";
import { Surveyor } from "../../../lib/monitoring/health_watch/surveyor.ts";
import { answering, type AskedRun, refusal, runWith } from "../../cli/played_member.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { accessTo, type Cluster, CLUSTERS, NOW } from "./clusters.ts";

function run({ replies }: Cluster, ...args: string[]): Promise<AskedRun> {
  const answers = Object.entries(replies)
    .map(([name, body]) => [name, name.startsWith("muster.") ? { body } : body]);
  const failed = { "muster.kv": refusal("NO_QUORUM", "no answer") };
  return runWith(args, answering({ ...failed, ...Object.fromEntries(answers) }));
}

function askReadiness({ replies }: Cluster): Promise<UnreadyReason[]> {
  const { name, phase, master, consensus } = replies["status"] as JsonObject;
  const node = { self: { name }, phase, options: {}, ports: { clock: new ManualClock() } };
  const get = () =>
    replies["muster.kv"] ?? Promise.reject(new ClusterError("NO_QUORUM", "no answer"));
  const parts = { consensus: { leader: master, status: () => consensus }, state: { kv: { get } } };
  return new Readiness(node as never, parts as never).reasons();
}

async function askConsole(cluster: Cluster): Promise<Health> {
  const app = new Hono<WithCaller>().use((context, next) => {
    context.set("caller", accessTo(cluster) as never);
    return next();
  });
  addViewRoutes(app, { clock: new ManualClock() } as never);
  return await (await app.request("/api/v1/problems")).json();
}

/** What the master's watch finds, for metrics and alerts. */
async function surveyOnMaster({ replies }: Cluster): Promise<Health> {
  const call = (_: string, { service }: { service: string }) =>
    Promise.resolve(replies[service === "muster.node" ? "status" : service]);
  const parts = {
    node: { ports: { clock: new ManualClock() } },
    table: { read() {}, copy: {} },
    members: { all: () => replies["members"] },
    consensus: {},
    version: { known: 8 },
    rpc: { client: { call } },
    apps: { records: new Map() },
  };
  const { signal } = new AbortController();
  return (await new Surveyor(parts as never, replies["muster.health"] as never, signal).survey())
    .health;
}

for (const cluster of CLUSTERS) {
  const { name, verdict, tone, shop, causes, unready = [] } = cluster;
  Deno.test(`every view agrees: ${name}`, async () => {
    const health = await askConsole(cluster);
    const roots = health.problems.filter(needsAttention);
    assertEquals<object>(health.verdict, { text: verdict, tone });
    assertEquals(roots.map(({ message }) => message), causes);
    const app = health.apps.find(({ name }) => name === "shop");
    assertEquals(app && { state: app.state.text, running: app.running }, shop);

    assertEquals(JSON.parse((await run(cluster, "status", "--json")).out).attention, health);
    const { out, err } = await run(cluster, "status");
    assertEquals([out.split("\n")[0], err], [verdict, ""]);
    assertEquals(out.match(/\(for 2m\w*\)$/gm)?.length ?? 0, causes.length);
    for (const cause of causes) assertStringIncludes(out, `\n  ${cause}`);
    if (shop) assertMatch(out, new RegExp(`^shop +${shop.state} +${shop.running ?? "-"} `, "m"));

    const top = JSON.parse((await run(cluster, "top", "--once", "--json")).out);
    assertEquals(top.verdict, health.verdict);
    assertEquals((await run(cluster, "top", "--once")).out.includes(verdict), tone !== "good");

    // A node is healthy whatever its applications do, unless somebody waits for them.
    const reasons = await askReadiness(cluster);
    assertEquals(reasons.map(({ code }) => code), unready);
    const checked = await run(cluster, "health", "--json");
    assertEquals(
      [checked.code, JSON.parse(checked.out).reasons],
      // The played connection calls ada `node0`.
      [unready.length > 0 ? 1 : 0, reasons.map(({ message }) => message.replace(/^ada/, "node0"))],
    );
    const headOf = ({ message }: { message: string }) => message.split(": ")[0];
    for (const reason of reasons) assertArrayIncludes(roots.map(headOf), [headOf(reason)]);
    const isFailing = health.problems.some(({ code }) => code === "PROGRAM_FAILING");
    const waited = await run(cluster, "health", "--wait", "--timeout", "300ms");
    assertEquals(waited.code, isFailing ? 1 : checked.code);

    const watched = await surveyOnMaster(cluster);
    assertEquals(JSON.parse(JSON.stringify(watched)), health);
    const metrics = [...healthMetrics(watched)];
    const serious = metrics.filter(([, , labels]) =>
      labels?.["severity"]?.match(/critical|warning/)
    );
    assertEquals(serious.reduce((sum, [, count]) => sum + Number(count), 0), causes.length);
    assertEquals(
      metrics.find(([, , labels]) => labels?.["app"] === "shop")?.[2]?.["state"],
      shop?.state,
    );

    const { ledger } = advance(emptyLedger(NOW), watched, []);
    const { items = [] } = advance(ledger, { ...watched, time: NOW + WAIT_MS }, []).batch ?? {};
    assertEquals(
      items.map(({ message, since, severity }) => [message, since, severity]).sort(),
      roots.map(({ message, since, severity }) => [message, since, severity]).sort(),
    );
  });
}
