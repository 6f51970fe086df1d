import type { MemberProgram } from "../../messaging/client/surveys/mod.ts";
import { formatAddress } from "../../base/core/mod.ts";
import { formatLatency, formatRate, formatTable, type Paint, sanitize } from "../terminal/mod.ts";

const HEADER = [
  ...["WEB PROGRAM", "MEMBER", "ADDRESS", "PROXY", "REQUESTS", "2XX", "3XX", "4XX", "5XX", "REQ/S"],
  ...["P50", "P99", "IN FLIGHT", "ABORTED"],
];
const RIGHT_ALIGNED = [4, 5, 6, 7, 8, 9, 10, 11, 12, 13];
/** The order in which a narrow terminal drops columns. */
const LEAVE_OUT = [13, 6, 5, 10, 12, 7, 4, 11, 3];

/** The lines that `ps` adds for web programs: one for each member that has the port open. */
export function trafficLines(programs: readonly MemberProgram[], paint: Paint): string[] {
  const rows = programs.flatMap(({ program, member, http }) => {
    if (http?.traffic === undefined) return [];
    const { proxy, requests, statuses, requestsPerSecond, p50Ms, p99Ms, inFlight } = http.traffic;
    const count = (status: string) => String(Number(statuses[status]));
    const latency = (ms: number | null) => formatLatency(ms === null ? null : Number(ms));
    return [[
      sanitize(program),
      sanitize(member.name),
      sanitize(formatAddress(http)),
      paint(proxy.state === "running" ? "good" : "bad", sanitize(proxy.state)),
      String(Number(requests)),
      ...["2xx", "3xx", "4xx"].map(count),
      paint(http.traffic.errorsPerSecond > 0 ? "bad" : undefined, count("5xx")),
      formatRate(Number(requestsPerSecond)),
      latency(p50Ms),
      latency(p99Ms),
      String(Number(inFlight)),
      count("aborted"),
    ]];
  });
  if (rows.length === 0) return [];
  const header = HEADER.map((title) => paint("heading", title));
  const fit = { columns: paint.columns, leaveOut: LEAVE_OUT };
  return ["", formatTable([header, ...rows], RIGHT_ALIGNED, fit)];
}
