import type { Json, Millis } from "../../../base/core/mod.ts";

/** What a step threw. */
export interface StepError {
  /** The error's message. */
  message: string;
  /** Its class, such as `TypeError`. */
  name?: string;
  /** Its `code`, if that is a string. */
  code?: string;
  /** Its stack and causes. */
  stack?: string;
}

/** A record that a consumer writes. */
export type NewStep =
  | {
    type: "step";
    name: string;
    value?: Json;
    error?: StepError;
    attempts?: number;
    durationMs?: Millis;
  }
  // The step or wait of that name throws `CANCELLED`, in this run and all later ones.
  | { type: "cancelled"; name: string };

/** Something that a parked job waits for. */
export type Wait =
  | { type: "sleep"; name: string; ms: Millis }
  // The pause after a failed attempt of a step.
  | { type: "backoff"; name: string; ms: Millis; error: StepError }
  | { type: "wait"; name: string; signal: string; timeoutMs?: Millis }
  // A wait that has a record already.
  | { type: "recorded"; index: number };

/** One of a batch of writes to running jobs. It is applied completely or not at all. */
export interface JobWrite {
  /** The delivery. */
  token: string;
  /** Counts the delivery's saves, writes and spawns, from 1. A repeated one is ignored. */
  version: number;
  /** Records to append. */
  steps?: NewStep[];
  /** Lines for the job's log. */
  log?: string[];
  /** Replaces the checkpoint. */
  checkpoint?: Json;
  /** Instead: new keys for the end of the checkpoint. It needs cluster version 9. */
  append?: Record<string, Json>;
}

/** Names a job. */
export interface JobReference {
  /** Its queue. */
  queue: string;
  /** Its id. */
  id: string;
}

/** How a child job ended. One that was purged, or deleted with its queue, is `cancelled`. */
export interface ChildOutcome {
  /** The child's id. */
  id: string;
  /** Its final state. */
  state: "done" | "dead" | "cancelled";
  /** Its result, if it is done. */
  result?: Json;
  /** Why it is not done, if that is known. */
  error?: string;
}

/** A signal that was sent to a job. */
export interface JobSignal {
  /** Its name. */
  signal: string;
  /** Its value. */
  value: Json;
  /** When it arrived. */
  at: Millis;
  /** Its sender, in a secured cluster. */
  principal?: string;
}

/** What a record says. The outcomes of a wait have the indexes that follow the wait's own. */
export type RecordContent =
  | NewStep
  | { type: "sleep"; name: string; until: Millis }
  | { type: "backoff"; name: string; until: Millis; error: StepError }
  | { type: "wait"; name: string; signal: string; until?: Millis }
  | { type: "children"; name: string; jobs: JobReference[] }
  | { type: "elapsed" }
  | ({ type: "signal" } & Omit<JobSignal, "at">)
  // A `late` child ended after its parent was cancelled.
  | ({ type: "child"; late?: true } & ChildOutcome);

/** A record of a job's steps and waits. */
export type StepRecord = RecordContent & {
  /** Its position among the job's records. An outcome that has not arrived leaves a gap. */
  index: number;
  /** When it was stored. */
  at: Millis;
  /** Set on a step's error or backoff that no longer counts, because the job was retried. */
  cleared?: true;
};

/** A page of a job's records. */
export interface StepPage {
  /** The records, by index. */
  records: StepRecord[];
  /** Pass it as `from` for the next page; `null` on the last. */
  next: number | null;
}

/** One delivery of a job that has ended. */
export interface JobAttempt {
  /** When the job was delivered. */
  startedAt: Millis;
  /** When the delivery ended. */
  endedAt: Millis;
  /** The action of its settlement, or `lose` if its lease expired. */
  outcome: "done" | "fail" | "dead" | "release" | "crash" | "lose" | "park";
  /** The consumer's id. */
  consumer: string;
  /** The member that the consumer used, if its take had `workflows`. */
  member?: string;
  /** The error, with its stack and causes. */
  error?: string;
}

/** Why a ready job does not start. */
export type JobObstacle =
  // An earlier job with its key has not ended.
  | { reason: "key"; job: string }
  | {
    reason:
      | "paused"
      | "group-concurrency"
      | "group-rate"
      | "concurrency"
      | "rate"
      | "no-consumers"
      // It has records, and none of the open consumers can read them.
      | "old-consumers";
  };

/** What happened to a job, apart from its records, and what it waits for. */
export interface JobTimeline {
  /** The job's id. */
  id: string;
  /** Its last 50 attempts, oldest first, if it keeps history. */
  attempts: JobAttempt[];
  /** The last 16 KiB of its log. */
  log: { at: Millis; message: string }[];
  /** The signals that no wait has consumed, oldest first. */
  signals: Omit<JobSignal, "value">[];
  /** If it is `waiting`: the indexes of the records of its waits. */
  waits: number[];
  /** If it is `ready`: why it does not start. Absent if it only waits for its turn. */
  obstacle?: JobObstacle;
  /** Set once a workflow was cancelled, also while it compensates. */
  cancelled?: true;
  /** The job that created it. `queue` is absent once that job is gone. */
  parent?: { id: string; queue?: string };
}
