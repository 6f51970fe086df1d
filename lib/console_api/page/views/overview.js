import { useQuery } from "../api.js";
import { Chart } from "../chart.js";
import { box, card, hint, loaded, stats, view } from "../components.js";
import { cli, latency, number } from "../format.js";
import { h } from "../libraries.js";
import { incidentNotice, outageChart, timelineCard } from "../marks.js";
import { rangePicker, useHistory } from "../range.js";
import { emptyState, problemList, useProblems } from "../problems.js";
import { members, store } from "../store.js";
import { Topology } from "../topology.js";
import { risksCard } from "./app_placement.js";
import { appCards } from "./applications.js";
import { hadTraffic, trafficCharts, trafficOf, trafficStats } from "./web_traffic.js";

/** @import { Query } from "../api.js" */
/** @import { AppList } from "../../../hosting/apps/protocol/mod.ts" */
/** @import { QueueInfo } from "../../../messaging/queues/protocol/mod.ts" */

/**
 * @typedef {Query<AppList>} Apps
 * @typedef {Query<{ queues: QueueInfo[] }>} Queues
 */

/** What the cluster is used for, and what needs attention. What is not in use is left out. */
export function Overview() {
  const history = useHistory("history");
  /** @type {Apps} */
  const apps = useQuery("apps");
  /** @type {Queues} */
  const queues = useQuery("queues");
  const attention = useProblems();
  const deployed = apps.data?.apps ?? [];
  const declared = queues.data?.queues.filter(isNotCron) ?? [];
  const jobs = (/** @type {keyof QueueInfo["counts"]} */ state) =>
    declared.reduce((sum, { counts }) => sum + (counts[state] ?? 0), 0);
  const offered = members().flatMap(({ state, services }) => state === "alive" ? services : []);
  const hasServices = offered.length > 0;
  const traffic = trafficOf();
  const isUnused = apps.data && !traffic && !hasServices && deployed.length + declared.length === 0;
  return view(
    { title: "Overview" },
    incidentNotice(history),
    !isUnused && stats({
      "Members alive": `${number(store.health?.alive)} of ${number(store.health?.members)}`,
      ...deployed.length > 0 && { "Applications": number(deployed.length) },
      ...trafficStats(traffic, history),
      ...hasServices && {
        "Services": number(new Set(offered).size),
        "Calls per second": number(store.numbers?.totals.callsPerSecond),
      },
      ...declared.length > 0 && { "Queues": number(declared.length) },
      ...jobs("ready") + jobs("running") > 0 &&
        { "Jobs ready / running": `${number(jobs("ready"))} / ${number(jobs("running"))}` },
    }),
    box(
      "columns",
      attentionCard(attention),
      card("Topology", cli("members"), h(Topology, null)),
    ),
    deployed.length > 0 &&
      appCards("Applications", deployed, attention.data),
    isUnused && card(
      "Get started",
      null,
      box(
        "empty",
        hint("There are no applications, services or queues yet", "muster deploy ./shop"),
        h("code", { class: "command" }, "muster serve greet -- python3 greet.py"),
      ),
    ),
    rangePicker(history),
    box(
      "columns charts",
      outageChart(history),
      (traffic || hadTraffic(history)) && trafficCharts(history),
      (hasServices || history.points.some(({ calls }) => calls)) && [
        h(Chart, {
          title: "Calls per second",
          history,
          series: [["All", "callsPerSecond", "accent"], ["Failed", "failuresPerSecond", "bad"]],
        }),
        h(Chart, {
          title: "Call latency (ms)",
          history,
          format: latency,
          series: [["p99", "p99Ms", "accent"], ["p50", "p50Ms", "good"]],
        }),
      ],
      history.points.some(({ commitMs }) => commitMs !== null) && h(Chart, {
        title: "Write latency (ms)",
        history,
        format: latency,
        series: [["p50", "commitMs", "accent"]],
      }),
    ),
    timelineCard(history),
    risksCard(deployed),
  );
}

/** @param {{ name: string }} subject A cron program's queue is not listed. */
function isNotCron({ name }) {
  return !name.startsWith("muster.cron:");
}

/** @param {ReturnType<typeof useProblems>} query */
function attentionCard(query) {
  return card(
    "Needs attention",
    cli("status"),
    loaded(
      query,
      ({ problems, missing }) =>
        problems.length > 0 ? problemList(problems) : emptyState(missing, "No problems found"),
    ),
  );
}
