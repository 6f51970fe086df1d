/** Formats `muster postgres status`. Names and queries come from applications, and are escaped. */
import type { QueryUsage, ServerUsage } from "../../../hosting/apps/protocol/mod.ts";
import type { ArchiveView, Period } from "../../../hosting/backups/protocol/mod.ts";
import { copiesText } from "../apps/mod.ts";
import {
  clipText,
  formatBytes,
  formatLatency,
  formatTable,
  type Paint,
  sanitize,
} from "../../terminal/mod.ts";
import type { ServerStatus } from "./status_report.ts";

/** The queries that are shown, and the width of each. `--json` has more of both. */
const QUERIES = 5;
const QUERY_COLUMNS = 100;

/** Formats one server. `contextFlag` is appended to each suggested command. */
export function statusText(status: ServerStatus, paint: Paint, contextFlag: string): string {
  const { name, port, copies, problems, usage, archive, notes } = status;
  const sections = [
    [`${name}, at port ${port}`, copiesText(copies, paint), ...problems.map(sanitize)],
    restartLines(status, contextFlag),
    usage === null ? [] : databaseLines(name, usage, paint, contextFlag),
    usage === null ? [] : queryLines(usage.queries, paint),
    archive === null ? [] : archiveLines(archive),
    notes.map(sanitize),
  ];
  return sections.map((lines) => lines.join("\n")).filter(Boolean).join("\n\n");
}

function restartLines({ name, copies }: ServerStatus, contextFlag: string): string[] {
  const members = copies.filter(({ needsRestart }) => needsRestart).map(({ member }) =>
    member.name
  );
  if (members.length === 0) return [];
  const text = `${name} needs a restart on ${members.join(", ")} to finish an update`;
  return [`${sanitize(text)}: muster postgres update ${name}${contextFlag}`];
}

function databaseLines(
  server: string,
  usage: ServerUsage,
  paint: Paint,
  contextFlag: string,
): string[] {
  const { databases, connections, maxConnections, notes } = usage;
  const rows = databases.map((each) => [
    each.name,
    each.kind,
    each.apps.join(", ") || "-",
    formatBytes(each.bytes),
    String(each.connections),
  ]);
  const header = ["DATABASE", "KIND", "APPLICATIONS", "SIZE", "CONNECTIONS"];
  // A load keeps the database that it has replaced. Suggest dropping that one only if its owner has
  // another database, since it might otherwise be the last copy of the data.
  const spare = databases.filter(({ kind, owner }) =>
    kind === "replaced" && databases.some((each) => each.owner === owner && each.kind !== kind)
  );
  // An operator can give a database a name that a shell would interpret. Print `NAME` for those.
  const drops = spare.map(({ name, bytes }) => {
    const command = `muster postgres drop ${server} ${/^\w[\w-]*$/.test(name) ? name : "NAME"}`;
    return `To free ${bytes === null ? "its space" : formatBytes(bytes)}: ${command}${contextFlag}`;
  });
  return [
    rows.length === 0
      ? `No application has a database: see muster postgres link ${server} APP`
      : table(header, rows, [3, 4], paint),
    `${connections} of ${maxConnections} connections are in use`,
    ...drops,
    ...notes.map(sanitize),
  ];
}

function queryLines(queries: readonly QueryUsage[], paint: Paint): string[] {
  if (queries.length === 0) return [];
  const rows = queries.slice(0, QUERIES).map(({ database, calls, totalMs, maxMs, text }) => [
    database,
    String(calls),
    formatLatency(totalMs),
    formatLatency(totalMs / calls),
    formatLatency(maxMs),
    clipText(sanitize(text?.replace(/\s+/g, " ") ?? "(needs admin)"), QUERY_COLUMNS),
  ]);
  const header = ["DATABASE", "CALLS", "TOTAL", "MEAN", "MAX", "QUERY"];
  return ["Slowest queries, by total time:", table(header, rows, [1, 2, 3, 4], paint)];
}

function archiveLines({ periods, problem }: ArchiveView): string[] {
  if (problem !== undefined) return [...periods.map(periodText), sanitize(problem)];
  return periods.length === 0 ? ["No point in time can be restored yet"] : periods.map(periodText);
}

/** The times are rounded inwards to seconds, so that `restore --at` accepts both ends. */
function periodText({ from, to }: Period): string {
  const first = Math.min(Math.ceil(from / 1_000) * 1_000, to);
  const last = Math.max(Math.floor(to / 1_000) * 1_000, first);
  return `Restorable from ${timeText(first)} to ${timeText(last)}`;
}

function timeText(at: number): string {
  return new Date(at).toISOString().replace(".000Z", "Z");
}

function table(header: string[], rows: string[][], right: number[], paint: Paint): string {
  const titles = header.map((title) => paint("heading", title));
  const cells = rows.map((row) => row.map(sanitize));
  return formatTable([titles, ...cells], right, { columns: paint.columns });
}
