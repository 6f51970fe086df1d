import { formatAge } from "../../../base/core/mod.ts";
import type { NumbersView, QueueNumbers } from "../../../messaging/client/surveys/mod.ts";
import { formatRate, type Paint, sanitize } from "../../terminal/mod.ts";
import { type TableLayout, tableLines } from "./table_lines.ts";

/** The queues' table in `muster top`. The numbers are indexes in `header`. */
const LAYOUT: TableLayout = {
  header: [
    "QUEUE",
    "READY",
    "DELAYED",
    "RUNNING",
    "DEAD",
    "OLDEST",
    "PUT/S",
    "DONE/S",
    "CONSUMERS",
    "WAITING",
  ],
  rightAligned: [1, 2, 3, 4, 5, 6, 7, 8, 9],
  leaveOut: [8, 2, 9, 6, 3, 7, 5],
  key: "u",
};

/** The table of queues in at most `room` lines; none if no queue fits. */
export function queueLines(
  view: NumbersView | undefined,
  paint: Paint,
  room: number = Infinity,
): string[] {
  const rows = (view?.queues ?? []).map((queue) => cellsOf(queue, paint));
  return tableLines(LAYOUT, rows, paint, room);
}

function cellsOf(queue: QueueNumbers, paint: Paint): string[] {
  return [
    sanitize(queue.name) + (queue.paused ? paint("doubtful", " (paused)") : ""),
    ...[queue.ready, queue.delayed, queue.running].map(String),
    paint(queue.dead > 0 ? "bad" : undefined, String(queue.dead)),
    queue.ready === 0 ? "-" : formatAge(queue.oldestAgeMs),
    ...[queue.putsPerSecond, queue.donePerSecond].map((rate) =>
      rate === null ? "-" : formatRate(rate)
    ),
    String(queue.consumers),
    String(queue.waiting),
  ];
}
