import { isJsonObject, type Json, type Millis } from "../../../base/core/mod.ts";
import {
  type ChildOutcome,
  isNote,
  type JobAttempt,
  type JobInfo,
  type JobReference,
  type JobTimeline,
  type StepError,
  type StepRecord,
} from "../protocol/mod.ts";

/** One row of a job's timeline. A wait and its outcome are one event. */
export interface JobEvent {
  /** What happened. A `signal` is one that no wait has consumed; `job` is its start or end. */
  type:
    | "job"
    | "attempt"
    | "step"
    | "backoff"
    | "sleep"
    | "wait"
    | "children"
    | "child"
    | "signal"
    | "log"
    | "cancel";
  /** When it began. */
  at: Millis;
  /** When it ended, unless it is an instant or has not ended. */
  endedAt?: Millis;
  /** The deadline of a wait that has not ended. */
  until?: Millis;
  /** The name of the step, wait or signal. */
  name?: string;
  /** Its outcome, or `waiting` or `running`. */
  status?: string;
  /** A short description, or a line of the log. */
  note?: string;
  /** The value of a step or signal, or the result of a child. */
  value?: Json;
  /** The error, with its stack. */
  error?: string;
  /** The child. */
  job?: JobReference;
}

/** A child job. It has no `state` until it has ended. */
export interface ChildReport extends JobReference, Partial<Omit<ChildOutcome, "id">> {
  /** The step that created it. */
  step: string;
  /** When it ended. */
  endedAt?: Millis;
}

/** A job's records by index. */
export type Records = ReadonlyMap<number, StepRecord>;

const OUTCOMES: Record<JobAttempt["outcome"], string> = {
  done: "done",
  fail: "failed",
  dead: "rejected",
  release: "released",
  crash: "crashed",
  lose: "lost",
  park: "parked",
};

/** The children that a record created, with their outcomes. */
export function childrenOf(record: StepRecord, records: Records): ChildReport[] {
  if (record.type !== "children") return [];
  return record.jobs.map((job, offset) => {
    const child = { step: record.name, ...job };
    const outcome = records.get(record.index + 1 + offset);
    if (outcome?.type !== "child") return child;
    const { type: _, index: __, late: ___, at: endedAt, ...fields } = outcome;
    return { ...child, ...fields, endedAt };
  });
}

/** All that happened to a job, in the order in which it began. Children follow their step. */
export function eventsOf(job: JobInfo, timeline: JobTimeline, records: Records): JobEvent[] {
  const parked = new Set(timeline.waits);
  const single = (event: JobEvent): [JobEvent] => [event];
  const groups = [
    ...timeline.attempts.map(attemptEvent).map(single),
    ...job.state === "running" ? [single({ type: "attempt", at: job.at, status: "running" })] : [],
    ...Array.from(
      records.values(),
      (record) => recordEvents(record, records, parked.has(record.index) ? "waiting" : "open"),
    ).filter((group) => group.length > 0),
    ...timeline.signals.map(({ signal: name, at, principal }) =>
      single({
        type: "signal",
        at,
        name,
        status: "buffered",
        ...principal && { note: `from ${principal}` },
      })
    ),
    ...timeline.log.map(({ at, message }) => single({ type: "log", at, note: message })),
  ];
  const hasEnded = ["done", "dead", "cancelled"].includes(job.state);
  return [
    { type: "job", at: job.createdAt, status: "enqueued" },
    ...groups.sort(([a], [b]) => (a as JobEvent).at - (b as JobEvent).at).flat(),
    ...hasEnded ? single({ type: "job", at: job.at, status: job.state }) : [],
  ];
}

function attemptEvent({ startedAt: at, endedAt, outcome, member, error }: JobAttempt): JobEvent {
  return {
    type: "attempt",
    at,
    endedAt,
    status: OUTCOMES[outcome] ?? outcome,
    ...member && { note: `on ${member}` },
    ...error && { error },
  };
}

function errorText({ message, stack = "" }: StepError): string {
  return stack.includes(message) ? stack : `${message}\n${stack}`.trim();
}

/** `pending` is the status of a wait without an outcome: `open` unless the job is parked on it. */
function recordEvents(record: StepRecord, records: Records, pending: string): JobEvent[] {
  if (!("name" in record)) return [];
  const { at, name } = record;
  switch (record.type) {
    case "step": {
      const { value, error, attempts = 1, durationMs, cleared } = record;
      if (isNote(name)) return noteEvents(at, name, value);
      return [{
        type: "step",
        ...durationMs === undefined ? { at } : { at: at - durationMs, endedAt: at },
        name,
        status: error === undefined ? "done" : cleared ? "cleared" : "failed",
        ...attempts > 1 && { note: `${attempts} attempts` },
        ...value !== undefined && { value },
        ...error && { error: errorText(error) },
      }];
    }
    case "cancelled":
      return [{ type: "cancel", at, name, status: "cancelled" }];
    case "children":
      return childEvents(at, name, childrenOf(record, records), pending);
    default:
      return [waitEvent(record, records.get(record.index + 1), pending)];
  }
}

/** Of the libraries' notes, only a caught error means something to a reader. */
function noteEvents(at: Millis, note: string, value: Json | undefined): JobEvent[] {
  const name = /^muster\.caught:\d+:(.*)#0$/s.exec(note)?.[1];
  const error = isJsonObject(value) ? value["error"] : undefined;
  if (name === undefined || !isJsonObject(error)) return [];
  const { message } = error;
  const event = { type: "step", at, name, status: "caught" } as const;
  return [typeof message === "string" ? { ...event, error: message } : event];
}

function waitEvent(
  record: Extract<StepRecord, { type: "sleep" | "backoff" | "wait" }>,
  outcome: StepRecord | undefined,
  pending: string,
): JobEvent {
  const { type, at, name, until } = record;
  const event = { type, at, name, ...type === "backoff" && { error: errorText(record.error) } };
  if (outcome === undefined) {
    return { ...event, status: pending, ...until && { until } };
  }
  // A buffered signal is older than its wait.
  const ended = { ...event, endedAt: Math.max(at, outcome.at) };
  if (outcome.type !== "signal") {
    return { ...ended, status: type === "wait" ? "timed out" : "elapsed" };
  }
  const { value, principal } = outcome;
  return { ...ended, status: "signalled", value, ...principal && { note: `from ${principal}` } };
}

function childEvents(
  at: Millis,
  name: string,
  children: ChildReport[],
  pending: string,
): JobEvent[] {
  const ends = children.flatMap(({ endedAt }) => endedAt ?? []);
  const done = children.filter(({ state }) => state === "done").length;
  return [
    {
      type: "children",
      at,
      name,
      ...ends.length < children.length
        ? { status: pending }
        : { status: "ended", endedAt: Math.max(at, ...ends) },
      note: `${done} of ${children.length} done`,
    },
    ...children.map(({ queue, id, state, result, error, endedAt }): JobEvent => ({
      type: "child",
      at,
      status: state ?? "unfinished",
      job: { queue, id },
      ...endedAt !== undefined && { endedAt },
      ...result !== undefined && { value: result },
      ...error && { error },
    })),
  ];
}
