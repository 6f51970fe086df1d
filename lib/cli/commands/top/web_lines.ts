import type { NumbersView, WebNumbers } from "../../../messaging/client/surveys/mod.ts";
import { formatLatency, formatRate, type Paint, sanitize } from "../../terminal/mod.ts";
import { type TableLayout, tableLines } from "./table_lines.ts";

/** The web programs' table in `muster top`. The numbers are indexes in `header`. */
const LAYOUT: TableLayout = {
  header: [
    "WEB PROGRAM",
    "PORT",
    "MEMBERS",
    "REQ/S",
    "2XX/S",
    "3XX/S",
    "4XX/S",
    "5XX/S",
    "P50",
    "P99",
    "IN FLIGHT",
    "ABORTED/S",
  ],
  rightAligned: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11],
  leaveOut: [11, 5, 4, 8, 2, 10, 1, 6, 9],
  key: "w",
};

/** The table of web programs in at most `room` lines; none if no program fits. */
export function webLines(
  view: NumbersView | undefined,
  paint: Paint,
  room: number = Infinity,
): string[] {
  const rows = (view?.web ?? []).map((program) => cellsOf(program, paint));
  return tableLines(LAYOUT, rows, paint, room);
}

function cellsOf(web: WebNumbers, paint: Paint): string[] {
  const rate = (status: string) => web.statusesPerSecond[status] ?? 0;
  const down = web.proxiesDown > 0 ? paint("bad", ` (proxy down on ${web.proxiesDown})`) : "";
  return [
    sanitize(web.program) + down,
    web.ports.length > 2 ? `${web.ports[0]},…` : web.ports.join(","),
    String(web.members),
    ...[web.requestsPerSecond, rate("2xx"), rate("3xx"), rate("4xx")].map(formatRate),
    paint(rate("5xx") > 0 ? "bad" : undefined, formatRate(rate("5xx"))),
    formatLatency(web.p50Ms),
    formatLatency(web.p99Ms),
    String(web.inFlight),
    formatRate(rate("aborted")),
  ];
}
