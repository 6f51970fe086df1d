import { url } from "../api.js";
import { badge, card, link, memberLink, table } from "../components.js";
import { cli, latency, number } from "../format.js";
import { h } from "../libraries.js";

/** @import { MemberProgram } from "../../../client/surveys/mod.ts" */

/** @param {readonly MemberProgram[]} programs Without an open port, there is no card. */
export function webCard(programs) {
  const rows = programs.flatMap(({ program, member, http }) =>
    http?.traffic ? [{ program, member, port: http.port, ...http.traffic }] : []
  );
  const errors = (/** @type {typeof rows[number]} */ { errorsPerSecond, statuses }) =>
    h("span", { class: errorsPerSecond > 0 ? "bad" : "" }, number(statuses["5xx"]));
  return rows.length > 0 && card(
    "Web requests",
    cli("ps"),
    table(rows, [
      ["Program", ({ program }) => link(url`services/${program}`, program)],
      ["Member", ({ member }) => memberLink(member)],
      ["Port", ({ port }) => port, "number wide"],
      ["Proxy", ({ proxy }) => badge(proxy.state), "wide"],
      ["Requests/s", (row) => number(row.requestsPerSecond), "number"],
      ["2xx", ({ statuses }) => number(statuses["2xx"]), "number wide"],
      ["3xx", ({ statuses }) => number(statuses["3xx"]), "number wide"],
      ["4xx", ({ statuses }) => number(statuses["4xx"]), "number wide"],
      ["5xx", errors, "number"],
      ["p50", (row) => latency(row.p50Ms), "number wide"],
      ["p99", (row) => latency(row.p99Ms), "number wide"],
      ["In flight", (row) => number(row.inFlight), "number wide"],
    ], ""),
  );
}
