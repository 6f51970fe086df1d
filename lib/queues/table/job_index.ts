import type { Millis } from "../../core/mod.ts";
import type { DeadReason, JobState, QueueInfo } from "../protocol/mod.ts";
import { SortedRows } from "./sorted_rows.ts";

/** A job's index entry, decoded. Strings are blobs, named here by id; 0 means none. */
export interface JobRecord {
  /** Unique in the cluster; with the epoch it makes the job's id. */
  readonly serial: number;
  /** Its place in line. It changes only when the job is moved or revived. */
  position: number;
  /** Its state. */
  state: JobState;
  /** 0 to 9. */
  readonly priority: number;
  /** When it was enqueued. */
  readonly createdAt: Millis;
  /** When it is due, or entered its state. */
  at: Millis;
  /** When its TTL ends; 0 without one. */
  expiresAt: Millis;
  /** A hash of its ordering key; 0 without one. A collision only makes two keys take turns. */
  readonly key: number;
  /** The blob of its payload, or of its result once it is done. */
  blob: number;
  /** The size of that blob. */
  bytes: number;
  /** What happened in earlier attempts; most jobs have none. */
  history: JobHistory | undefined;
}

/** What a job's attempts left behind. */
export interface JobHistory {
  /** See `JobInfo`. */
  failures: number;
  /** See `JobInfo`. */
  crashes: number;
  /** See `JobInfo`. */
  losses: number;
  /** Whether it may have killed a worker, and so must run alone. */
  isSuspect: boolean;
  /** Why it is dead. */
  reason: DeadReason | undefined;
  /** The blob of its last error. */
  error: number;
  /** The blob of its checkpoint. */
  checkpoint: number;
  /** The size of that blob. */
  checkpointBytes: number;
}

/** A job's history, created if it has none. */
export function historyOf(job: JobRecord): JobHistory {
  return job.history ??= decodeHistory([job.serial, 0, 0, 0, 0, 0, 0, 0]);
}

/** Whether a job waits or runs. */
export function isActive(job: JobRecord | undefined): boolean {
  return job?.state === "ready" || job?.state === "delayed" || job?.state === "running";
}

// Snapshots store positions in these arrays.
const STATES: readonly JobState[] = ["ready", "delayed", "running", "dead", "done", "cancelled"];
const REASONS = [undefined, "failures", "crashes", "losses", "rejected", "expired"] as const;

/** Ready jobs sort by band, then position. Each priority has a band, the highest first. */
const BAND = 2 ** 48;
/** The last band holds the jobs that wait for an earlier job with their key. */
const BLOCKED = 10 * BAND;
/** What a finished job counts beyond its result. */
const FINISHED_BYTES = 256;

type Wide = [number, number, number, number, number, number, number, number];

type KeyRow = [key: number, position: number, serial: number];

/** The jobs of one queue, with an ordered index for each way that they are looked up. */
export class JobIndex {
  /** Rows of `[rank or time, serial]` by state. `done` includes cancelled jobs. */
  readonly byState: Readonly<Record<keyof QueueInfo["counts"], SortedRows>> = {
    ready: new SortedRows(2, 2),
    delayed: new SortedRows(2, 2),
    running: new SortedRows(2, 2),
    dead: new SortedRows(2, 2),
    done: new SortedRows(2, 2),
  };
  /** Rows of `[expiresAt, serial]` for the waiting jobs with a TTL. */
  readonly expiring: SortedRows = new SortedRows(2, 2);
  readonly #jobs = new SortedRows<Wide>(8, 1);
  readonly #histories = new SortedRows<Wide>(8, 1);
  /** The active jobs that have a key. Only the first of each key may run. */
  readonly #byKey = new SortedRows<KeyRow>(3, 2);
  /** The same for the delayed and the dead jobs. Built on first use, and in no snapshot. */
  readonly #byKeyIn: Partial<Record<JobState, SortedRows<KeyRow>>> = {};
  /** Everything that a snapshot holds, in its order there. */
  readonly rows: readonly SortedRows[] = [
    this.#jobs,
    this.#histories,
    this.#byKey,
    this.expiring,
    ...Object.values(this.byState),
  ];
  /** Bytes of the waiting, running and dead jobs. */
  bytes = 0;
  /** Bytes of the finished jobs. */
  resultBytes = 0;

  /** The number of waiting, running and dead jobs. */
  get size(): number {
    return this.#jobs.size - this.byState.done.size;
  }

  /** A copy of a job's entry. */
  get(serial: number): JobRecord | undefined {
    const row = this.#jobs.get(serial);
    if (row === undefined) return undefined;
    const packed = row[2];
    const history = this.#histories.get(serial);
    return {
      serial,
      position: row[1],
      state: STATES[packed & 7] as JobState,
      priority: packed >> 3 & 15,
      createdAt: row[3],
      at: row[4],
      expiresAt: row[5],
      key: row[6],
      blob: row[7],
      bytes: packed >> 7,
      history: history && decodeHistory(history),
    };
  }

  /** The job of the first row of an index, if the row's rank or time is at most `until`. */
  firstIn(index: SortedRows, until: number = Infinity): JobRecord | undefined {
    const row = index.first();
    return row === undefined || row[0] > until ? undefined : this.get(row[1]);
  }

  /** The job to deliver next. */
  next(): JobRecord | undefined {
    return this.firstIn(this.byState.ready, BLOCKED - 1);
  }

  /** The number of jobs that could be delivered, counted up to `limit`. */
  deliverable(limit: number): number {
    const { ready } = this.byState;
    if (this.#byKey.size === 0) return Math.min(limit, ready.size);
    return ready.range(limit).filter((row) => row[0] < BLOCKED).length;
  }

  /**
   * The serials of the first jobs in a state that is ordered by time, except that a job with a key
   * gives way to the earlier ones of its key in that state. `undefined` if none has to.
   */
  firstInKeyOrder(state: "delayed" | "dead", limit: number): number[] | undefined {
    if (this.byState[state].size <= limit) return undefined;
    const natural = this.byState[state].range(limit).map((row) => row[1]);
    const positions = new Map<number, number>();
    const serials = natural.map((serial) => {
      const { key } = this.get(serial) as JobRecord;
      if (key === 0) return serial;
      const row = this.#keysIn(state).first(key, positions.get(key)) as KeyRow;
      positions.set(key, row[1] + 1);
      return row[2];
    });
    return new Set([...natural, ...serials]).size > limit ? serials : undefined;
  }

  /** The earliest due time among the first ready jobs of the bands. */
  oldestReady(): Millis {
    let oldest = Infinity;
    for (let rank = 0; rank <= BLOCKED; rank += BAND) {
      const row = this.byState.ready.first(rank);
      if (row !== undefined) oldest = Math.min(oldest, (this.get(row[1]) as JobRecord).at);
    }
    return oldest;
  }

  /** Adds a job. Its position must be higher than any other's. */
  add(job: JobRecord): void {
    if (job.key !== 0) this.#byKey.set([job.key, job.position, job.serial]);
    this.#link(job);
  }

  /** Stores what `change` does to a job. To revive or reposition one, remove and add it. */
  update(job: JobRecord, change: () => void): void {
    this.#unlink(job);
    change();
    if (!isActive(job)) this.#releaseKey(job);
    this.#link(job);
  }

  /** Removes a job. The caller takes care of its blobs. */
  remove(job: JobRecord): void {
    this.#unlink(job);
    this.#releaseKey(job);
    this.#jobs.delete(job.serial);
    this.#histories.delete(job.serial);
  }

  #keysIn(state: "delayed" | "dead"): SortedRows<KeyRow> {
    if (this.#byKeyIn[state] !== undefined) return this.#byKeyIn[state];
    const index = this.#byKeyIn[state] = new SortedRows<KeyRow>(3, 2);
    for (let from = 0, rows; (rows = this.#jobs.range(1_000, from)).length > 0;) {
      for (const [serial, position, packed, , , , key] of rows) {
        if (key !== 0 && STATES[packed & 7] === state) index.set([key, position, serial]);
        from = serial + 1;
      }
    }
    return index;
  }

  #link(job: JobRecord): void {
    const { serial, position, state, createdAt, at, expiresAt, key, blob, history } = job;
    const packed = job.bytes << 7 | job.priority << 3 | STATES.indexOf(state);
    this.#jobs.set([serial, position, packed, createdAt, at, expiresAt, key, blob]);
    if (history !== undefined) this.#histories.set(encodeHistory(serial, history));
    this.#indexOf(state).set([this.#rank(job), serial]);
    if (key !== 0) this.#byKeyIn[state]?.set([key, position, serial]);
    if (expiresAt !== 0 && (state === "ready" || state === "delayed")) {
      this.expiring.set([expiresAt, serial]);
    }
    this.#count(job, 1);
  }

  #unlink(job: JobRecord): void {
    this.#indexOf(job.state).delete(this.#rank(job), job.serial);
    if (job.key !== 0) this.#byKeyIn[job.state]?.delete(job.key, job.position);
    if (job.expiresAt !== 0) this.expiring.delete(job.expiresAt, job.serial);
    this.#count(job, -1);
  }

  #count({ state, bytes, history }: JobRecord, sign: 1 | -1): void {
    if (state === "done" || state === "cancelled") {
      this.resultBytes += sign * (bytes + FINISHED_BYTES);
    } else this.bytes += sign * (bytes + (history?.checkpointBytes ?? 0));
  }

  #indexOf(state: JobState): SortedRows {
    return this.byState[state === "cancelled" ? "done" : state];
  }

  #rank({ state, at, key, serial, priority, position }: JobRecord): number {
    if (state !== "ready") return at;
    const isBlocked = key !== 0 && this.#byKey.first(key)?.[2] !== serial;
    return (isBlocked ? BLOCKED : (9 - priority) * BAND) + position;
  }

  /** Takes a job out of its key's line, and unblocks the job that is first now. */
  #releaseKey({ key, position }: JobRecord): void {
    if (key === 0 || !this.#byKey.delete(key, position)) return;
    const head = this.#byKey.first(key);
    const { ready } = this.byState;
    if (head?.[0] !== key || !ready.delete(BLOCKED + head[1], head[2])) return;
    ready.set([this.#rank(this.get(head[2]) as JobRecord), head[2]]);
  }
}

function encodeHistory(serial: number, history: JobHistory): Wide {
  const { failures, crashes, losses, error, checkpoint, checkpointBytes } = history;
  const packed = REASONS.indexOf(history.reason) << 1 | Number(history.isSuspect);
  return [serial, failures, crashes, losses, packed, error, checkpoint, checkpointBytes];
}

function decodeHistory(row: Wide): JobHistory {
  const [, failures, crashes, losses, packed, error, checkpoint, checkpointBytes] = row;
  const isSuspect = (packed & 1) === 1;
  const reason = REASONS[packed >> 1];
  return { failures, crashes, losses, isSuspect, reason, error, checkpoint, checkpointBytes };
}
