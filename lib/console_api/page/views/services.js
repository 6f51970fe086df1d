import { url, useQuery } from "../api.js";
import { badge, card, hint, link, loaded, memberLink, search, table, view } from "../components.js";
import { cli, latency, number } from "../format.js";
import { h } from "../libraries.js";
import { webCard } from "./web_traffic.js";

/** @import { Query } from "../api.js" */
/** @import { ClusterPrograms, ClusterService } from "../../../messaging/client/surveys/mod.ts" */
/** @import { MemberProgram } from "../../../messaging/client/surveys/mod.ts" */

/** The services on offer, and the supervised programs behind them. */
export function Services() {
  const [filter, actions] = search("Filter by name");
  /** @type {Query<{ services: ClusterService[] }>} */
  const offered = useQuery("services");
  /** @type {Query<ClusterPrograms>} */
  const supervised = useQuery("programs");
  const none = filter
    ? "No service matches"
    : hint("No services yet. Any program can be one:", "muster serve greet -- python3 greet.py");
  return view(
    { title: "Services", actions },
    card(
      "All services",
      cli("services"),
      loaded(offered, ({ services }) =>
        table(
          services.filter(({ service }) => service.includes(filter)),
          [
            ["Name", ({ service }) => link(url`services/${service}`, service)],
            ["Members", (row) => row.members.length, "number wide"],
            ["Calls/s", (row) => number(row.callsPerSecond), "number"],
            ["Errors/s", ({ failuresPerSecond: rate }) =>
              h("span", { class: rate > 0 ? "bad" : "" }, number(rate)), "number"],
            ["p50", (row) =>
              latency(row.p50Ms), "number wide"],
            ["p99", (row) =>
              latency(row.p99Ms), "number"],
            ["In flight", (row) =>
              number(row.running), "number wide"],
            ["Queued", (row) => number(row.waiting), "number wide"],
          ],
          none,
          ({ service }) => service,
        )),
    ),
    webCard(supervised.data?.programs.filter(({ program }) => program.includes(filter)) ?? []),
    card(
      "Programs",
      cli("ps"),
      loaded(
        supervised,
        ({ programs }) =>
          table(programs.filter(({ program }) => program.includes(filter)), [
            ["Name", ({ program }) => link(url`services/${program}`, program)],
            ["Member", ({ member }) => memberLink(member)],
            ["State", programBadge],
            ["Override", (program) => overridesOf(program).join(", ") || null],
            ["Workers ready", (program) => readyOf([program]), "number wide"],
            ["Restarts", ({ workers }) =>
              number(workers.reduce((sum, each) => sum + each.restarts, 0)), "number wide"],
          ], "No supervised programs"),
      ),
    ),
  );
}

/** @param {MemberProgram} program What an operator has changed, until its member restarts. */
export function overridesOf({ state, workers, scaledWorkers, configuredWorkers }) {
  const scaled = `scaled to ${scaledWorkers ?? workers.length} (configured: ${configuredWorkers})`;
  return [
    ...state === "stopped" ? ["stopped until muster start"] : [],
    ...configuredWorkers === undefined ? [] : [scaled],
  ];
}

/**
 * A program's workers, shown as unready while its copy of a replicated volume is not ready. The
 * supervisor itself reports such a worker as ready as soon as it runs.
 *
 * @param {MemberProgram} program
 */
export function workersOf({ workers, copy }) {
  const isUnready = copy?.isReady === false;
  return workers.map((worker) =>
    isUnready && worker.state === "ready" ? { ...worker, state: "unready" } : worker
  );
}

/**
 * A program's state, shown as "unready" if the supervisor says "running" but no worker is ready.
 *
 * @param {MemberProgram} program
 */
export function programBadge(program) {
  const workers = workersOf(program);
  const isUnready = workers.length > 0 && workers.every(({ state }) => state !== "ready");
  return badge(program.state === "running" && isUnready ? "unready" : program.state);
}

/** @param {readonly MemberProgram[]} programs */
export function readyOf(programs) {
  const workers = programs.flatMap(workersOf);
  const ready = workers.filter(({ state }) => state === "ready");
  return `${number(ready.length)} of ${number(workers.length)}`;
}
