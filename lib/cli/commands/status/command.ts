import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import {
  clusterHealth,
  ClusterNumbers,
  clusterStatus,
  type MemberNumbers,
  type MemberStatus,
  timeOfView,
} from "../../../messaging/client/surveys/mod.ts";
import { filterMembers, healthLines, NO_MASTER } from "../../output/members_table.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import {
  formatAge,
  formatBytes,
  formatRate,
  formatTable,
  jsonLine,
  keyValueTable,
  type Paint,
  paletteFor,
  sanitize,
  toneOfState,
} from "../../terminal/mod.ts";
import { EXIT } from "../../exit_code.ts";
import { CLIENT_FLAGS } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { withClient } from "../../access/with_client.ts";
import { assess, ownReports, takeSnapshot } from "../../../monitoring/health/mod.ts";
import { OVERVIEW_LINES } from "../../limits.ts";
import { healthFields, isolatingMembers } from "./document.ts";
import { attentionLines } from "./findings.ts";
import { detailLines, overviewLines } from "./overview.ts";

/** `muster status`: an overview of the cluster, or the contacted node's counters. */
export const statusCommand: Command = {
  name: "status",
  summary: "show whether everything is all right",
  usage: ["status [--verbose] [--cluster]"],
  flags: [
    { name: "verbose", summary: "also show each risk and backup, and the node's counters" },
    { name: "cluster", summary: "query every member and print one row each" },
    ...CLIENT_FLAGS,
  ],
  details: "Shows problems first, then hosts, applications, databases, backups and alerts. On a " +
    "terminal, it folds healthy rows to fit the screen. --verbose adds what would stop if a " +
    "member failed, the age of each volume's backup, and the contacted node's counters. There, " +
    "health is 0 when the node responds on time, and grows with its delays. On the master, lag " +
    "is the number of log entries that each replica is behind. isolating lists the members with " +
    "--isolate. The exit code is 0 whenever the node answers; use muster health for health " +
    "checks. --cluster queries every member that is not dead, and exits with 1 if any does not " +
    "answer within --timeout.",
  examples: [
    ["muster status", "problems, hosts, applications and backups"],
    ["muster status --verbose", "with the counters of the node on port 8001"],
    ["muster status --cluster", "version, term, lag and uptime of each member"],
    ["muster status --clusterip 127.0.0.1:8002 --json", "another node, as JSON"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const { output } = context;
    if (args.isOn("cluster")) return await showCluster(args, context);
    const { id, snapshot } = await withClient(args, context, async (access) => ({
      id: access.client.target.id,
      snapshot: await takeSnapshot(access, context.ports().clock),
    }));
    const health = assess(snapshot);
    if (args.isOn("json")) {
      output.out(jsonLine({ id, ...snapshot.status, ...healthFields(snapshot, health) }));
      return EXIT.done;
    }
    const paint = paletteFor(output.isTerminal, output.columns);
    const room = output.isTerminal && !args.isOn("verbose") ? OVERVIEW_LINES : Infinity;
    output.out(overviewLines(snapshot, health, paint, room).join("\n"));
    if (!args.isOn("verbose")) return EXIT.done;
    const isolating = isolatingMembers(snapshot);
    const counters = forPeople({ id, ...snapshot.status, ...isolating && { isolating } });
    // Show member IDs as names, except in the node's own `id` field.
    const names = new Map(snapshot.view.members.map(({ id, name }) => [id, name]));
    const nameOf = (text: string, key: string) => key === "id" ? text : names.get(text) ?? text;
    output.out([...detailLines(snapshot), "", keyValueTable(counters, paint, nameOf)].join("\n"));
    return EXIT.done;
  },
};

/** `--cluster`: one row per member. */
async function showCluster(args: ParsedArguments, context: CommandContext): Promise<number> {
  const { output } = context;
  const { clock } = context.ports();
  const { view, health, rows, snapshot } = await withClient(
    args,
    context,
    async (access) => {
      const own = await ownReports(access);
      const everybody = own.view;
      const view = filterMembers(everybody, { state: undefined, tags: {} });
      const relay = "refer" in context.ports() ? access.client : undefined;
      const [statuses, numbers, snapshot] = await Promise.all([
        clusterStatus(context.ports(), view, access.timeoutMs, relay),
        // The contacted member may reach fewer members than we do; their statistics are omitted.
        new ClusterNumbers(clock).look(access).then(({ members }) => members, () => []),
        takeSnapshot(access, clock, { own }),
      ]);
      const byId = new Map(numbers.map((each) => [each.member.id, each.numbers]));
      const rows = statuses.map((row) => ({ ...row, numbers: byId.get(row.id) ?? null }));
      return {
        view,
        health: clusterHealth(everybody, timeOfView(everybody, clock.wallTime())),
        rows,
        snapshot,
      };
    },
  );
  const { cluster, master, term } = view;
  const found = assess(snapshot);
  if (args.isOn("json")) {
    const fields = healthFields(snapshot, found);
    output.out(jsonLine({ cluster, master, term, health, members: rows, ...fields }));
  } else {
    const paint = paletteFor(output.isTerminal, output.columns);
    const above = output.isTerminal
      ? [...healthLines(health, paint), ""]
      : master === null
      ? [NO_MASTER]
      : [];
    output.out([...above, clusterStatusTable(rows, paint, isolatingMembers(snapshot))].join("\n"));
    // On standard error, because scripts read the table.
    const attention = attentionLines(snapshot, found, paletteFor(false, undefined));
    await output.flush();
    if (attention.length > 0) output.err(attention.join("\n"));
  }
  const isSilent = ({ state, error }: MemberStatus) => error !== null && state !== "dead";
  return rows.some(isSilent) ? EXIT.failed : EXIT.done;
}

/**
 * Makes a status readable, and lifts `lag` and `state` out of `consensus`. Unknown fields are
 * unchanged.
 */
function forPeople(status: JsonObject): JsonObject {
  const shown: JsonObject = {};
  for (const [key, value] of Object.entries(status)) {
    if (key === "consensus" && isJsonObject(value)) {
      const { lag, state, ...rest } = value;
      shown[key] = rest;
      if (lag !== undefined) shown["lag"] = lag;
      if (state !== undefined) shown["state"] = state;
    } else if (key === "engine" && isJsonObject(value)) {
      const { kind, prefix, endpoints } = value;
      shown["state"] = `in ${kind}, under ${prefix}`;
      shown["endpoints"] = Array.isArray(endpoints) ? endpoints.map(endpointOf).join(", ") : null;
    } else if (key === "uptimeMs" && typeof value === "number") shown["uptime"] = formatAge(value);
    else if (key === "health" && typeof value === "number") {
      shown[key] = value === 0
        ? "0: responsive"
        : `${value}: lagging, so probe timeouts are extended`;
    } else shown[key] = value;
  }
  return shown;
}

/** Formats an etcd endpoint, with its last error if it does not answer. */
function endpointOf(endpoint: unknown): string {
  const { address, state, lastError, member } = isJsonObject(endpoint) ? endpoint : {};
  const leads = isJsonObject(member) && member["isLeader"] === true ? ", leads etcd" : "";
  const why = state === "answers" || lastError === undefined ? "" : `: ${lastError}`;
  return `${address} (${state}${leads}${why})`;
}

const HEADER = [
  "NAME",
  "ADDRESS",
  "STATE",
  "ROLE",
  "VERSION",
  "TERM",
  "APPLIED",
  "LAG",
  "HEALTH",
  "UPTIME",
  "CALLS/S",
  "MEMORY",
  "NOTE",
];
const RIGHT_ALIGNED = [5, 6, 7, 8, 9, 10, 11];
const NOTHING = "-";

/** A member's own status, with its statistics. */
export interface CountedStatus extends MemberStatus {
  /** `null` if the contacted member could not fetch them. */
  readonly numbers: MemberNumbers | null;
}

/** Formats the members' statuses as a table. */
export function clusterStatusTable(
  rows: readonly CountedStatus[],
  paint: Paint,
  isolating: readonly string[] = [],
): string {
  const header = HEADER.map((title) => paint("heading", title));
  return formatTable(
    [
      header,
      ...rows.map((row) => cellsOf(row, paint, isolating.includes(row.name))),
    ],
    RIGHT_ALIGNED,
    {
      columns: paint.columns,
      leaveOut: [5, 6, 4, 8, 11, 1, 10, 9, 7, 3],
      wrap: 12,
    },
  );
}

function cellsOf(row: CountedStatus, paint: Paint, isolates: boolean): string[] {
  const shown = (value: number | string | null) =>
    value === null ? NOTHING : sanitize(String(value));
  return [
    sanitize(row.name),
    sanitize(row.address),
    paint(toneOfState(row.state), row.state),
    paint(row.role === "master" ? "name" : undefined, row.role),
    shown(row.version),
    shown(row.term),
    shown(row.appliedIndex),
    shown(row.lag),
    shown(row.health),
    row.uptimeMs === null ? NOTHING : formatAge(row.uptimeMs),
    row.numbers === null ? NOTHING : formatRate(row.numbers.callsPerSecond),
    formatBytes(row.numbers?.residentBytes ?? null),
    row.error !== null ? paint("bad", sanitize(row.error)) : isolates ? "isolates" : "",
  ];
}
