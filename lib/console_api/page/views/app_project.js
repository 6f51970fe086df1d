// What the services of a project have: host names, further ports, and programs that run once.
import { url } from "../api.js";
import { box, card, link, table } from "../components.js";
import { h } from "../libraries.js";

/** @import { AppView, PortView } from "../../../hosting/apps/protocol/mod.ts" */

/** @param {AppView} app A program often has several names, which share its row. */
export function namesCard({ names = [] }) {
  const groups = Map.groupBy(names, ({ program, ports }) => `${program} ${ports}`);
  const rows = [...groups.values()].flatMap((group) =>
    group[0] ? { ...group[0], name: group.map(({ name }) => name).join(", ") } : []
  );
  return rows.length > 0 && card(
    "Host names",
    null,
    table(rows, [
      ["Name", ({ name }) => h("code", null, name), "members"],
      [
        "Leads to",
        ({ program }) => link(url`apps/${program.split("/")[0] ?? ""}`, program),
        "fill",
      ],
      ["Ports", ({ ports }) => ports.join(", ") || null, "members"],
    ], ""),
  );
}

/** @param {AppView} app */
export function portsCard({ name, ports = [] }) {
  return ports.length > 0 && card(
    "Ports",
    null,
    table(ports, [
      ["Program", ({ program }) => link(url`services/${`${name}/${program}`}`, program)],
      ["Port", ({ listen }) => listen ?? h("code", null, "$PORT"), "number"],
      ["Published on every host", publishedCell, "fill"],
    ], ""),
  );
}

/** @param {PortView} port */
function publishedCell({ published }) {
  if (published.length === 0) return null;
  return published.map(({ bind, port }) =>
    box("", h("code", null, `${bind.includes(":") ? `[${bind}]` : bind}:${port}`))
  );
}

/** @param {AppView} app */
export function onceCard({ name, once = [] }) {
  const output = (/** @type {string} */ program) =>
    link(url`apps/${name}/logs?program=${program}`, "Logs");
  return once.length > 0 && card(
    "Programs that run once",
    null,
    table(once, [
      ["Name", (program) => program],
      ["Runs", () => "In each deploy", "fill"],
      ["Output", output],
    ], ""),
  );
}
