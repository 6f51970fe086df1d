/** Problems of queues, schedules and transactions, from the master's metrics. */
import { formatAge } from "../../base/core/mod.ts";
import { QUEUE_FILLING_PERCENT, QUEUE_STALLED_MS, STUCK_TRANSACTION_MS } from "./limits.ts";
import { gaugeOf, type MemberReport, samplesOf } from "./snapshot.ts";
import { CLUSTER, command, problemId, type Symptom } from "./symptom.ts";

/** Marks the queues and schedules of cron programs, whose problems `app_rules.ts` reports. */
const CRON_PREFIX = "muster.cron:";
const QUEUE_METRICS = [
  "jobs",
  "blocked",
  "paused",
  "consumers",
  "usage_ratio",
  "oldest_age_seconds",
];

/** A queue's metrics by name without `muster_queue_`, and its job counts by state, like `dead`. */
type QueueValues = Record<string, number>;

/** What is wrong with queues and schedules. */
export function* queueSymptoms(master: MemberReport | undefined): Iterable<Symptom> {
  if (gaugeOf(master, "muster_queue_database_up") === 0) {
    yield {
      code: "QUEUE_DATABASE_DOWN",
      subject: CLUSTER,
      message: "The master cannot use the PostgreSQL database that stores the queues",
      next: command("queue", "list"),
      sources: ["master"],
    };
  }
  for (const [name, values] of queuesOf(master)) {
    for (const fault of faultsOf(name, values)) {
      yield { ...fault, subject: { kind: "queue", name }, sources: ["master"] };
    }
  }
  for (const { labels: { schedule = "" }, value } of samplesOf(master, "muster_schedule_blocked")) {
    if (value === 0 || schedule.startsWith(CRON_PREFIX)) continue;
    yield {
      code: "SCHEDULE_BLOCKED",
      subject: { kind: "schedule", name: schedule },
      message: `The schedule ${schedule} is blocked: its token has lost its rights`,
      next: command("schedule", "show", schedule),
      sources: ["master"],
    };
  }
}

/** One problem for all stuck transactions. */
export function* transactionSymptoms(master: MemberReport | undefined): Iterable<Symptom> {
  const states = samplesOf(master, "muster_transaction_oldest_age_seconds")
    .filter(({ labels: { state }, value }) => {
      // Two states are stuck at any age: `in-doubt` (the decision to commit or abort may be lost)
      // and `hazard` (a database has lost work that it had to commit).
      const limitMs = state === "in-doubt" || state === "hazard" ? 0 : STUCK_TRANSACTION_MS;
      return state !== "active" && Number(value) * 1_000 > limitMs;
    })
    .map(({ labels }) => labels["state"]);
  if (states.length === 0) return;
  yield {
    code: "TRANSACTION_STUCK",
    subject: { kind: "transactions", name: "transactions" },
    message: `A stuck transaction (${states.join(", ")}) may hold row locks`,
    next: command("tx", "list"),
    sources: ["master"],
  };
}

function queuesOf(master: MemberReport | undefined): Map<string, QueueValues> {
  const queues = new Map<string, QueueValues>();
  for (const metric of QUEUE_METRICS) {
    for (const { labels, value } of samplesOf(master, `muster_queue_${metric}`)) {
      const { queue = "", state = metric } = labels;
      if (queue.startsWith(CRON_PREFIX)) continue;
      queues.set(queue, { ...queues.get(queue), [state]: Number(value) });
    }
  }
  return queues;
}

function* faultsOf(
  name: string,
  values: QueueValues,
): Iterable<Omit<Symptom, "subject" | "sources">> {
  const { dead = 0, ready = 0, blocked, paused, consumers } = values;
  const title = `The queue ${name}`;
  const next = command("queue", "show", name);
  if (blocked) {
    yield {
      code: "QUEUE_BLOCKED",
      message: `${title} is blocked: its token has lost its rights`,
      next,
    };
  } else if (paused || (ready > 0 && consumers === 0)) {
    const text = paused ? "is paused" : `has ${jobsText(ready, "ready")} and no consumer`;
    const possibleCauses = [problemId("QUEUE_STALLED", name)];
    yield { code: "QUEUE_IDLE", message: `${title} ${text}`, next, possibleCauses };
  }
  const waitedMs = (values["oldest_age_seconds"] ?? 0) * 1_000;
  if (waitedMs > QUEUE_STALLED_MS) {
    const message = `${title} has a job that has waited ${formatAge(waitedMs)}`;
    yield {
      code: "QUEUE_STALLED",
      message,
      next,
      possibleCauses: [problemId("QUEUE_BLOCKED", name)],
    };
  }
  const percent = (values["usage_ratio"] ?? 0) * 100;
  if (percent > QUEUE_FILLING_PERCENT) {
    const message = `${title} is ${Math.floor(percent)}% full`;
    yield {
      code: "QUEUE_FILLING",
      message,
      next,
      possibleCauses: [problemId("QUEUE_STALLED", name)],
    };
  }
  if (dead > 0) {
    const message = `${title} has ${jobsText(dead, "dead")}`;
    yield { code: "DEAD_JOBS", message, next: command("queue", "peek", name, "--dead") };
  }
}

function jobsText(count: number, state: string): string {
  return `${count} ${state} ${count === 1 ? "job" : "jobs"}`;
}
