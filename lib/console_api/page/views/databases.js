// The servers of `muster postgres`: their databases, restorable periods, slow queries and copies.
import { url, useQuery } from "../api.js";
import { badge, box, card, hint, link, loaded, preview, table, view, when } from "../components.js";
import { bytes, cli, latency, number, plainText, timestamp } from "../format.js";
import { h } from "../libraries.js";
import { problemList, problemsOf, useProblems } from "../problems.js";
import { may } from "../store.js";
import { copiesTable } from "./app_volumes.js";

/** @import { Query } from "../api.js" */
/** @import { AppList, AppView, ServerUsage } from "../../../hosting/apps/protocol/mod.ts" */
/** @import { BackupStatus } from "../../../hosting/backups/protocol/mod.ts" */

/** Each measurement starts a process on the primary's host. */
const USAGE_PACE = { pauseMs: () => 10_000, version: "" };

/** @param {{ name: string | undefined }} props The server to show; by default the first. */
export function Databases({ name }) {
  /** @type {Query<AppList>} */
  const list = useQuery("apps");
  return view(
    { title: "Databases" },
    loaded(list, ({ apps }) => {
      const servers = apps.filter(isServer);
      const server = name ? servers.find((each) => each.name === name) : servers[0];
      const tabs = servers.map((each) => {
        const href = url`#databases/${each.name}`;
        return h("a", { href, "aria-current": each === server }, each.name);
      });
      const absent = name ? `There is no server named ${name}.` : "There is no PostgreSQL server.";
      return [
        tabs.length > 1 && box("tabs names", tabs),
        server
          ? h(Server, { key: server.name, server })
          : box("card empty", hint(absent, cli("postgres", "create", name || "db"))),
      ];
    }),
  );
}

/** @param {AppView} app */
function isServer(app) {
  const live = app.releases.find((release) => release.number === app.live);
  return live?.kind === "postgres" && copiesOf(app) !== undefined;
}

/** @param {AppView} app */
function copiesOf({ volumes }) {
  return volumes?.find(({ name }) => name === "data")?.replication?.copies;
}

/** @param {{ server: AppView }} props */
function Server({ server }) {
  const { name } = server;
  const problems = problemsOf(name, useProblems().data?.problems);
  const copies = copiesOf(server) ?? [];
  const primary = copies.find(({ role }) => role === "primary");
  const path = primary !== undefined && url`call/muster.database-usage?node=${primary.member.id}`;
  /** @type {Query<ServerUsage>} */
  const usage = useQuery(path, { app: name, text: may("admin") }, undefined, USAGE_PACE);
  /** @type {Query<BackupStatus>} */
  const backups = useQuery("call/muster.backups", { op: "status" });
  return [
    problems.length > 0 && card("Needs attention", null, problemList(problems)),
    card(
      `Databases on ${name}`,
      cli("postgres", "status", name),
      primary
        ? loaded(usage, (data) => databaseList(name, data))
        : box("empty", "They cannot be listed while there is no primary"),
    ),
    card("Copies", link(url`apps/${name}/logs`, "Logs"), copiesTable(copies)),
    card(
      "Restorable periods",
      cli("postgres", "restore", name, "APP", { at: "TIME" }),
      loaded(backups, (status) => periodList(name, status)),
    ),
    usage.data && card("Slowest queries", null, queryTable(usage.data)),
  ];
}

/**
 * @param {string} server
 * @param {ServerUsage} usage
 */
function databaseList(server, { databases, connections, maxConnections, notes }) {
  const appLink = (/** @type {string} */ app) => box("", link(url`apps/${app}`, app));
  // Once its successor has been dropped, a replaced database is the only one left.
  const spare = databases.filter(({ kind, owner }) =>
    kind === "replaced" && databases.some((each) => each.owner === owner && each.kind !== kind)
  );
  const drops = spare.map((each) => {
    const command = cli("postgres", "drop", server, each.name);
    const freed = each.bytes === null ? "its space" : bytes(each.bytes);
    return box("pager", hint(`To free ${freed}:`, command));
  });
  return [
    notes.map((note) => box("notice doubtful", note)),
    table(databases, [
      ["Name", ({ name }) => h("b", null, plainText(name))],
      ["Kind", ({ kind }) => badge(kind), "wide"],
      ["Applications", ({ apps }) => apps.length > 0 ? apps.map(appLink) : null],
      ["Size", (each) => bytes(each.bytes), "number"],
      ["Connections", (each) => number(each.connections), "number"],
    ], hint("No application has a database.", cli("postgres", "link", server, "APP"))),
    box("pager", `${number(connections)} of ${number(maxConnections)} connections are in use`),
    drops,
  ];
}

/**
 * @param {string} server
 * @param {BackupStatus} status
 */
export function periodList(server, { settings, archives }) {
  if (settings === null) return box("empty", hint("Backups are off.", cli("backups", "setup")));
  const { periods = [], problem } = archives?.find(({ app }) => app === server) ?? {};
  return [
    problem && box("notice doubtful", problem),
    table(periods.toReversed(), [
      ["From", ({ from }) => timestamp(Math.ceil(from / 1_000) * 1_000)],
      ["To", ({ to }) => [timestamp(to), " (", when(to), ")"], "fill"],
    ], "No point in time can be restored"),
  ];
}

/** @param {ServerUsage} usage */
function queryTable({ queries }) {
  return table(
    queries,
    [
      ["Database", ({ database }) => plainText(database), "wide"],
      ["Calls", ({ calls }) => number(calls), "number wide"],
      ["Total", ({ totalMs }) => latency(totalMs), "number"],
      ["Mean", ({ totalMs, calls }) => latency(totalMs / calls), "number"],
      ["Max", ({ maxMs }) => latency(maxMs), "number wide"],
      ["Query", ({ text }) => text === undefined ? "Needs admin" : statement(text), "fill"],
    ],
    "No query has been recorded",
    ({ database, id }) => `${database} ${id}`,
  );
}

/** @param {string} text Shown on one line, and in full after a click. */
function statement(text) {
  const shown = plainText(text);
  return h("details", null, h("summary", null, preview(shown)), h("pre", { tabIndex: 0 }, shown));
}
