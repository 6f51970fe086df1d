import { formatAge, legibleLines } from "../../../base/core/mod.ts";
import type { JobEvent, JobReport } from "../../../messaging/queues/report/mod.ts";
import type { CommandContext } from "../../context.ts";
import { fieldsOf, tableOf, timeText } from "./queue_access.ts";

/** Characters of a body or an error in a table. */
const CELL_CHARACTERS = 60;

/** Cuts a string to the width of a table cell. */
export function shortened(text = "-"): string {
  return text.length > CELL_CHARACTERS ? `${text.slice(0, CELL_CHARACTERS)}…` : text;
}

/** The line of an error that has its message: the first, except in Python. */
export function errorSummary(error: string | undefined): string | undefined {
  return error?.trim().split("\n").at(error.startsWith("Traceback") ? -1 : 0);
}

/** A job's fields, and its timeline if that says more than they do. */
export function jobText(job: JobReport, context: CommandContext): string {
  const isDue = job.state === "ready" || job.state === "delayed";
  const isCancelling = job.cancelled && job.state !== "cancelled" && job.state !== "done";
  const remark = job.reason ?? (isCancelling ? "cancel requested" : undefined);
  const fields = fieldsOf({
    job: job.id,
    state: remark === undefined ? job.state : `${job.state} (${remark})`,
    why: job.why,
    created: timeText(job.createdAt),
    [isDue ? "due" : "since"]: timeText(job.at),
    attempts: `${job.failures} failed, ${job.crashes} crashed, ${job.losses} lost`,
    priority: job.priority,
    key: job.key,
    group: job.group,
    id: job.dedupId,
    parent: job.parent && `${job.parent.queue ?? "(deleted)"} ${job.parent.id}`,
    schedule: job.schedule?.name,
    principal: job.principal,
    body: JSON.stringify(job.body),
    progress: JSON.stringify(job.progress),
    checkpoint: JSON.stringify(job.checkpoint),
    result: JSON.stringify(job.result),
    error: cellText(job.error),
  });
  if (job.events.every(({ type }) => type === "job")) return fields;
  const table = tableOf(context, "TIME EVENT STATUS TOOK DETAIL", job.events.map(cellsOf));
  return `${fields}\n\n${table}`;
}

/** A handler's output for a table, in which a tab has no fixed width. */
function cellText(output: string | undefined): string | undefined {
  return output && legibleLines(output).join("\n").replaceAll("\t", "    ");
}

function cellsOf(event: JobEvent): string[] {
  const { type, at, endedAt, until, name, status = "", note, value, error, job } = event;
  const tookMs = endedAt === undefined ? undefined : Math.max(0, Math.round(endedAt - at));
  const outcome = errorSummary(cellText(error)) ?? JSON.stringify(value);
  return [
    timeText(at),
    job ? `  ${job.queue} ${job.id}` : name === undefined ? type : `${type} ${shortened(name)}`,
    status,
    tookMs === undefined ? "" : tookMs < 1_000 ? `${tookMs}ms` : formatAge(tookMs),
    [outcome && shortened(outcome), cellText(note), until && `until ${timeText(until)}`].filter(
      Boolean,
    ).join(
      " ",
    ),
  ];
}
