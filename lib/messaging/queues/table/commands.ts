import {
  blobString,
  type BlobText,
  ClusterError,
  EncodedJson,
  encodeJson,
  type Json,
  type Millis,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import type { KeyChanges } from "../../../cluster/state/store/mod.ts";
import {
  type JobMarker,
  type JobOptions,
  type JobPayload,
  type JobSelection,
  type NewJob,
  type QueueCaller,
  type QueueOp,
  type QueueOperations,
  queuesNamedBy,
} from "../protocol/mod.ts";

/** What the master adds to each command, since applying one reads no clock and draws nothing. */
export interface Stamp {
  /** Cluster time, in milliseconds since 1970. It may go backwards. */
  readonly now: Millis;
  /** The time by which things expire, if not `now`: it stands still while clocks are in doubt. */
  readonly frozenAt?: Millis;
  /** The later time that it may be, if `now` is in doubt. New TTLs and ids count from it. */
  readonly trustedAt?: Millis;
  /** How long the queues have had a master. Request ids expire by it, whatever the date does. */
  readonly uptime?: Millis;
  /** A random integer, for jitter. */
  readonly seed: number;
}

/** The time against which TTLs, results and deduplication ids expire. */
export function expiryTime({ now, frozenAt }: Stamp): Millis {
  return frozenAt ?? now;
}

/** A job in a log entry. */
export interface LoggedJob extends JobOptions {
  /** The queue, if it is not the command's. */
  queue?: string;
  /**
   * What is stored for it: usually its JSON text, which the log and the blob then share. As
   * `EncodedJson` it is either of the other two, and an object is not escaped a second time.
   */
  payload: string | JobPayload | EncodedJson;
}

/** The text that is stored for a job. */
export function payloadText({ payload }: LoggedJob): BlobText {
  if (typeof payload === "string") return payload;
  if (payload instanceof EncodedJson && payload.depth > 0) return payload;
  const text = encodeJson(payload);
  return text.startsWith('"') ? JSON.parse(text) : text;
}

/** The size of that text, which counts against the limits of its queue. */
export function payloadBytes(text: BlobText): number {
  return typeof text === "string" ? utf8Bytes(text) : text.bytes;
}

/** Characters of payload text in one command: escaped and encoded, they still fit a log entry. */
const PAYLOAD_TEXT_CHARACTERS = 131_072;
/** Bytes of a payload as a JSON string, in which form it is copied to a new replica. */
const ESCAPED_BYTES = 1_040_000;

/** Whether a text is too large to be a blob. */
export function isTooLargeToStore(text: string): boolean {
  return text.length * 3 > ESCAPED_BYTES && utf8Bytes(JSON.stringify(text)) > ESCAPED_BYTES;
}

/** An operation of a participant, in a transaction that has another owner. */
export interface OnBehalf {
  /** Its principal; `null` for a member. */
  readonly by?: string | null;
}

/** A new job, with its sender and that sender's rights if they are not the caller's. */
export type SentJob = NewJob & OnBehalf & { queue?: string; replyQueues?: readonly string[] };

/** Converts jobs to the form that the log holds. */
export function logJobs(
  jobs: readonly SentJob[],
  caller: Pick<QueueCaller, "principal" | "replyQueues" | "traceparent">,
  traceparents: readonly (string | null)[] = [],
): { jobs: LoggedJob[]; characters: number } {
  const { principal, traceparent: shared } = caller;
  let characters = 0;
  const logged = jobs.map((job, index) => {
    const { body, by = principal ?? null, replyQueues = caller.replyQueues, ...options } = job;
    const traceparent = traceparents[index] ?? shared;
    const payload: JobPayload = { body };
    if (options.key !== undefined) payload.key = options.key;
    if (options.group !== undefined) payload.group = options.group;
    if (options.id !== undefined) payload.dedupId = options.id;
    if (by !== null) payload.principal = by;
    const allowed = replyQueues && queuesNamedBy(body).filter((name) => replyQueues.includes(name));
    if (allowed?.length) payload.replyQueues = allowed;
    if (traceparent !== undefined) payload.traceparent = traceparent;
    const isEncoded = body instanceof EncodedJson;
    const text = isEncoded ? EncodedJson.around(payload, body.depth + 1) : JSON.stringify(payload);
    // Escaping JSON at most doubles it.
    const surelyFits = isEncoded && 2 * payloadBytes(text) < ESCAPED_BYTES;
    if (!surelyFits && isTooLargeToStore(blobString(text))) {
      throw new ClusterError("TOO_LARGE", "The body is too large once its quotes are escaped");
    }
    characters += text.length;
    const isText = isEncoded || characters <= PAYLOAD_TEXT_CHARACTERS;
    return { payload: isText ? text : payload, ...options };
  });
  return { jobs: logged, characters };
}

/** Job operations that commit together, also as part of another table's command. */
export interface JobChanges {
  /** Deliveries to mark done, or dead if they have an `error`. */
  readonly done?: readonly (OnBehalf & {
    queue: string;
    token: string;
    result?: Json | undefined;
    error?: string;
  })[];
  /** Jobs to enqueue, each with its `queue`. */
  readonly jobs?: readonly LoggedJob[];
  /** The serial of the job whose children they are. Then none may be a duplicate. */
  readonly parent?: number;
}

/** The arguments of an operation. */
export type Arguments<Op extends QueueOp> = QueueOperations[Op][0];

/** The operations whose command is their request. */
export type PlainOp =
  | "create"
  | "alter"
  | "pause"
  | "resume"
  | "delete"
  | "cancel"
  | "open"
  | "close"
  | "record"
  | "signal"
  | "save"
  | "schedule-run"
  | "schedule-pause"
  | "schedule-remove";

/** The jobs of a bulk command. The master replaces the state `queued` with ids. */
export type Selection = JobSelection & { state?: Exclude<JobSelection["state"], "queued"> };

/** The producers' ids of jobs that become workflows, if they are not indexed yet. */
export interface Aliases {
  /** Pairs of a serial and an id. */
  aliases?: readonly (readonly [serial: number, id: string])[];
}

/** The jobs that a take leaves to other consumers. It is ignored before cluster version 9. */
export interface Avoided {
  /** Those that it passes over. */
  readonly serials: readonly number[];
  /** Also those whose last retry has been due for less than the run timeout. */
  readonly lastAttempts: boolean;
}

/** The arguments of each command. Its type in the log is `queues-NAME`. */
export type QueueCommands = { [Op in PlainOp]: Arguments<Op> } & {
  put: { queue: string; jobs: LoggedJob[]; requestId?: string | undefined };
  /** Each job goes to the queues that are bound to the topic at its position. */
  publish: { topics: string[]; jobs: LoggedJob[]; requestId?: string | undefined };
  /** Makes these jobs, of the queue or of any family, workflows. */
  promote: { queue: string; serials: number[] };
  retry: Selection;
  move: Selection & { to: string };
  purge: Selection;
  complete: JobChanges & KeyChanges;
  take: Arguments<"take"> & Aliases & { avoid?: Avoided };
  settle: Arguments<"settle"> & Aliases;
  spawn: Omit<Arguments<"spawn">, "jobs"> & Aliases & { jobs: LoggedJob[] };
  /** Applies only if the job's steps still have this `basis`. */
  rerun: Omit<Arguments<"rerun">, "from"> & {
    basis: string;
    /** The first record to delete. */
    index: number;
    /** What remains of the checkpoint. */
    checkpoint?: Json;
    /** Whether the records that remain say that the job was cancelled. */
    staysCancelled: boolean;
  };
  /** Drops a batch of a queue's oldest history, because space is short. */
  trim: { queue: string };
  /** Ends a fenced delivery that is in doubt, or finishes a restored job that has a marker. */
  resolve: { queue: string; serial: number; token: string; marker: JobMarker | null };
  /** All jobs of a restored queue have been looked up in their database. */
  recovered: { queue: string };
  /** Ends a consumer whose lease ran out. */
  expire: { queue: string; consumer: string };
  /** Does one batch of what is due in a queue, or without one, in the table. */
  tick: { queue?: string };
  "schedule-set": Arguments<"schedule-set"> & { next: Millis | null };
  "schedule-resume": { name: string; revision: number; next: Millis | null };
  /** Applies only if the schedule still has this `revision`, and `due` as its next occurrence. */
  "schedule-fire": {
    name: string;
    revision: number;
    due: Millis;
    /** The occurrences to enqueue. */
    runs: Millis[];
    /** The number of occurrences passed over, and why. */
    missed: number;
    reason: string;
    next: Millis | null;
  };
};

/** A command with its stamp and, in a secured cluster, its principal. */
export type Stamped<Name extends keyof QueueCommands> =
  & QueueCommands[Name]
  & Stamp
  & { readonly principal?: string | undefined };
