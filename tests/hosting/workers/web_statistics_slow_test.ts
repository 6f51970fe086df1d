import { assert, assertEquals, assertMatch } from "@std/assert";
import { webNumbers } from "../../../lib/messaging/client/surveys/web_numbers.ts";
import { LatencyHistogram, ROLLING_WINDOW_MS } from "../../../lib/base/core/mod.ts";
import { prometheusText } from "../../../lib/monitoring/metrics/prometheus/mod.ts";
import { Totals } from "../../../lib/hosting/web/traffic_totals.ts";
import { readMemberMetrics, type TrafficView } from "../../../lib/base/wire/mod.ts";
import { run } from "../../support/cli_harness.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** Answers with the status in the path. */
const SERVER = 'Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.env.get("PORT")) }, ' +
  '({ url }) => new Response("", { status: Number(url.slice(-3)) }))';

function countsOf(...durations: number[]) {
  const histogram = new LatencyHistogram();
  for (const duration of durations) histogram.add(duration);
  return histogram.toJSON();
}

Deno.test("recent traffic covers ten seconds, and totals cover all", () => {
  const clock = new ManualClock();
  const totals = new Totals(clock);
  const add = (statuses: number[], durationMs: number) =>
    totals.add({
      forwarded: 0,
      program: "web",
      statuses,
      inFlight: 0,
      latency: countsOf(durationMs),
      latencySumMs: 0,
    });
  add([0, 30, 0, 0, 10], 1_000);
  clock.time += ROLLING_WINDOW_MS / 2;
  add([0, 20, 0, 0, 0], 1);
  assertEquals(Object.values(totals.recent().perSecond), [0, 5, 0, 0, 1, 0]);
  clock.time += ROLLING_WINDOW_MS / 2;
  const { perSecond, latency } = totals.recent();
  assertEquals([Object.values(perSecond), latency.toJSON()], [[0, 2, 0, 0, 0, 0], countsOf(1)]);
  assertEquals([totals.requests, totals.statuses["5xx"]], [60, 10]);
});

Deno.test("a web program's rates add up over members, each since its previous poll", () => {
  const reading = (uptimeMs: number, errors: number, isUp: number, ...durations: number[]) =>
    readMemberMetrics({
      uptimeMs,
      metrics: [
        ["muster_http_port", 80, { program: "web" }],
        ["muster_http_proxy_up", isUp],
        ["muster_http_failing", isUp, { program: "web" }],
        ["muster_http_requests_in_flight", 2, { program: "web" }],
        ["muster_http_requests_total", errors, { program: "web", status: "5xx" }],
        ["muster_http_requests_per_second", 7, { program: "web", status: "5xx" }],
        ["muster_http_request_seconds", { sumMs: 0, counts: countsOf(...durations) }, {
          program: "web",
        }],
      ],
    });
  const [web] = webNumbers([
    [reading(3_000, 30, 1, 900, 1), reading(1_000, 10, 1, 900)],
    [reading(9_000, 500, 0, 1), undefined],
    [readMemberMetrics({ metrics: [] }), undefined],
  ]);
  assertEquals([web?.ports, web?.members, web?.proxiesDown, web?.inFlight], [[80], 2, 1, 4]);
  assertEquals([web?.requestsPerSecond, web?.statusesPerSecond], [17, { "5xx": 17 }]);
  assertEquals(web?.failing, 1);
  assert(Number(web?.p99Ms) < 2);
});

Deno.test("ps, top and the metrics show requests, across a reload and a killed proxy", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ name: "ada" });
  const command = [Deno.execPath(), "eval", SERVER];
  const web = await node.serve("web", { command, http: { port: 0 }, minHealthyMs: 0 });
  const port = web.status().http?.port;
  const muster = async (...words: string[]) =>
    (await run([...words, "--clusterip", node.address])).out;
  const trafficWhen = async (isWanted: (traffic: TrafficView) => boolean) => {
    for (const giveUpAt = performance.now() + 30_000; performance.now() < giveUpAt;) {
      const traffic: TrafficView =
        JSON.parse(await muster("ps", "--json")).programs[0].http.traffic;
      if (isWanted(traffic)) return traffic;
    }
    throw new Error(`The traffic was not reported: ${await muster("ps")}`);
  };
  const visit = async (status: number) =>
    await (await fetch(`http://127.0.0.1:${port}/${status}`)).text();
  for (const status of [200, 200, 200, 404, 404]) await visit(status);
  await web.reload();
  await visit(500);
  const { proxy, statuses } = await trafficWhen(({ requests }) => requests === 6);
  assertEquals(statuses, { "1xx": 0, "2xx": 3, "3xx": 0, "4xx": 2, "5xx": 1, aborted: 0 });

  Deno.kill(proxy.pid as number, "SIGKILL");
  await trafficWhen(({ proxy }) => proxy.restarts === 1 && proxy.state === "running");
  assertMatch(
    await muster("ps"),
    new RegExp(`^web +ada +127.0.0.1:${port} +running +6 +3 +0 +2 +1 `, "m"),
  );
  assertMatch(await muster("top", "--once"), new RegExp(`^web +${port} +1 .* m?s +0 +0$`, "m"));
  const text = prometheusText(await node.call("muster.metrics", null, { node: node.id }));
  assertMatch(text, /^muster_http_requests_total\{program="web",status="4xx"\} 2$/m);
  assertMatch(text, /^muster_http_request_seconds_count\{program="web"\} 6$/m);
  assertMatch(text, /^muster_http_proxy_restarts_total 1$/m);
});
