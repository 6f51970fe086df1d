import { url, useQuery } from "../api.js";
import { Chart } from "../chart.js";
import { box, card, link, loaded, stats, toneOf, view } from "../components.js";
import { cli, latency, number, plural } from "../format.js";
import { h } from "../libraries.js";
import { members, store } from "../store.js";
import { Topology } from "../topology.js";

/** @import { Query } from "../api.js" */
/** @import { QueueInfo, ScheduleInfo } from "../../../queues/protocol/mod.ts" */
/** @import { TxSummary } from "../../../transactions/protocol/mod.ts" */
/** @import { History } from "../chart.js" */
/** @import { Content } from "../libraries.js" */

/** The age in milliseconds at which a decided but unfinished transaction is reported. */
const STUCK_MS = 30_000;

/** The cluster at a glance, and what needs attention. */
export function Overview() {
  /** @type {Query<History>} */
  const { data: history } = useQuery("history");
  /** @type {Query<{ queues: QueueInfo[] }>} */
  const { data } = useQuery("queues");
  const jobs = (/** @type {keyof QueueInfo["counts"]} */ state) =>
    number(data?.queues.reduce((sum, { counts }) => sum + (counts[state] ?? 0), 0));
  const offered = members().flatMap(({ state, services }) => state === "alive" ? services : []);
  return view(
    { title: "Overview" },
    stats({
      "Members alive": `${number(store.health?.alive)} of ${number(store.health?.members)}`,
      "Services": number(new Set(offered).size),
      "Calls per second": number(store.numbers?.totals.callsPerSecond),
      "Ready jobs": jobs("ready"),
      "Running jobs": jobs("running"),
      "Dead jobs": jobs("dead"),
    }),
    box(
      "columns",
      card("Topology", cli("members"), h(Topology, null)),
      h(Problems, { queues: data?.queues ?? [] }),
    ),
    box(
      "columns",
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
      h(Chart, {
        title: "Write latency (ms)",
        history,
        format: latency,
        series: [["p50", "commitMs", "accent"]],
      }),
    ),
  );
}

/** @param {{ queues: QueueInfo[] }} props */
function Problems({ queues }) {
  /** @type {Query<{ schedules: ScheduleInfo[] }>} */
  const { data } = useQuery("schedules");
  /** @type {Query<{ notes: string[] }>} */
  const status = useQuery("status");
  /** @type {Query<{ transactions: TxSummary[] }>} */
  const open = useQuery("call/muster.tx", { op: "list" });
  const stuck = (open.data?.transactions ?? []).filter(({ state, ageMs }) =>
    toneOf(state) === "bad" || (state !== "active" && ageMs > STUCK_MS)
  );
  /** @type {Content[]} */
  const items = [];
  /** @type {(tone: string, route: string, text: string) => void} */
  const add = (tone, route, text) => void items.push(box(`item dot ${tone}`, link(route, text)));
  for (const { id, name, state, numbers } of members()) {
    if (state !== "alive") {
      add(toneOf(state), url`members/${id}`, `${name} is ${state === "left" ? "stopped" : state}`);
    }
    for (const program of numbers?.crashLooping ?? []) {
      add("bad", url`services/${program}`, `${program} is crash-looping on ${name}`);
    }
  }
  if (stuck.length > 0) {
    add(
      "bad",
      "transactions",
      plural(stuck.length, "stuck transaction"),
    );
  }
  for (const { name, counts: { dead, ready }, paused, problem, consumers } of queues) {
    const route = url`queues/${name}`;
    if (dead > 0) add("bad", `${route}/dead`, `${name} has ${plural(dead, "dead job")}`);
    if (problem) add("bad", route, `${name}: ${problem}`);
    else if (paused) add("doubtful", route, `${name} is paused`);
    else if (ready > 0 && consumers === 0) {
      add("doubtful", route, `${name} has ${plural(ready, "ready job")} and no consumer`);
    }
  }
  for (const { name, problem } of data?.schedules ?? []) {
    if (problem) add("bad", "schedules", `${name}: ${problem}`);
  }
  return card(
    "Needs attention",
    null,
    items,
    loaded(
      status,
      ({ notes }) =>
        items.length + notes.length === 0
          ? box("empty", "No problems found")
          : notes.map((note) => box("item dot doubtful", note)),
    ),
  );
}
