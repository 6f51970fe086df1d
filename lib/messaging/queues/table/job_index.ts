import type { Millis } from "../../../base/core/mod.ts";
import type { DeadReason, JobState, QueueInfo } from "../protocol/mod.ts";
import { decodeFlow, encodeFlow, type Flow, type FlowRow } from "./flow.ts";
import { type GroupLimits, Groups, type Head, PRIORITIES } from "./groups.ts";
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
  /** What workflows, history, groups and producers' ids add; most jobs have none. */
  flow?: Flow | undefined;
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
  /** The size of that blob, with the keys that were appended to it. */
  checkpointBytes: number;
}

/** A job's history, created if it has none. */
export function historyOf(job: JobRecord): JobHistory {
  return job.history ??= decodeHistory([job.serial, 0, 0, 0, 0, 0, 0, 0]);
}

/** Whether a job waits or runs. */
export function isActive(job: JobRecord | undefined): boolean {
  return job !== undefined && job.state !== "dead" && !isFinished(job);
}

/** Whether a job is done or cancelled. */
export function isFinished({ state }: JobRecord): boolean {
  return state === "done" || state === "cancelled";
}

/** Whether only a consumer that can read records may get a job. */
export function hasRecords(job: JobRecord | undefined): boolean {
  return (job?.flow?.records ?? 0) > 0;
}

// Snapshots store positions in these arrays.
const STATES: readonly JobState[] = [
  "ready",
  "delayed",
  "running",
  "dead",
  "done",
  "cancelled",
  "waiting",
];
const REASONS = [undefined, "failures", "crashes", "losses", "rejected", "expired"] as const;

/** Ready jobs sort by band, then position. Each priority has a band, the highest first. */
const BAND = 2 ** 48;
/** The last band holds the jobs that wait for an earlier job with their key. */
const BLOCKED = 10 * BAND;
/** Ten bands before 0 hold the jobs that have a group or records. `Groups` decides their order. */
const GROUPED = -PRIORITIES * BAND;
/** What a finished job counts beyond its result. */
const FINISHED_BYTES = 256;
/** What one with history counts beyond its blobs, so that a limit in bytes bounds the index. */
const ARCHIVED_BYTES = 1_024;

type Wide = [number, number, number, number, number, number, number, number];

type KeyRow = [key: number, position: number, serial: number];

/** The jobs of one queue, with an ordered index for each way that they are looked up. */
export class JobIndex {
  /** Rows of `[rank or time, serial]` by state. Finished jobs are `archived` or `done`. */
  readonly byState: Readonly<Record<keyof QueueInfo["counts"] | "archived", SortedRows>> = {
    ready: new SortedRows(2, 2),
    delayed: new SortedRows(2, 2),
    running: new SortedRows(2, 2),
    dead: new SortedRows(2, 2),
    done: new SortedRows(2, 2),
    waiting: new SortedRows(2, 2),
    archived: new SortedRows(2, 2),
  };
  /** Rows of `[expiresAt, serial]` for the waiting jobs with a TTL. */
  readonly expiring: SortedRows = new SortedRows(2, 2);
  readonly #jobs = new SortedRows<Wide>(8, 1);
  readonly #histories = new SortedRows<Wide>(8, 1);
  /** The active jobs that have a key. Only the first of each key may run. */
  readonly #byKey = new SortedRows<KeyRow>(3, 2);
  /** The same for the delayed and the dead jobs. Built on first use, and in no snapshot. */
  readonly #byKeyIn: Partial<Record<JobState, SortedRows<KeyRow>>> = {};
  readonly #flows = new SortedRows<FlowRow>(13, 1);
  /** The jobs that have an alias: active ones, then dead, then finished; each newest first. */
  readonly #byAlias = new SortedRows<[alias: number, rank: number]>(2, 2);
  /** Whose turn it is among the ready jobs that have a group or records. */
  readonly groups: Groups;
  /** Everything that a snapshot holds, in its order there. */
  readonly rows: readonly SortedRows[];
  /** Bytes of the waiting, running and dead jobs. */
  bytes = 0;
  /** Bytes of the finished jobs without history. */
  resultBytes = 0;
  /** Bytes of the finished jobs with history. */
  historyBytes = 0;

  /** No jobs yet. `limits` returns the queue's current options. */
  constructor(limits: () => GroupLimits) {
    this.groups = new Groups(limits);
    this.rows = [
      this.#jobs,
      this.#histories,
      this.#byKey,
      this.expiring,
      ...Object.values(this.byState),
      this.#flows,
      this.#byAlias,
      ...this.groups.rows,
    ];
  }

  /** The number of rows that only workflows, history, groups and aliases need. */
  get flowRows(): number {
    return 2 * this.#flows.size + this.#byAlias.size + this.groups.size;
  }

  /** Whether it has no job in any state. */
  get isEmpty(): boolean {
    return this.#jobs.size === 0;
  }

  /** The number of waiting, running and dead jobs. */
  get size(): number {
    return this.#jobs.size - this.byState.done.size - this.byState.archived.size;
  }

  /** Up to `limit` serials of jobs in any state, in order, from `first` on. */
  serials(first: number, limit: number): number[] {
    return this.#jobs.range(limit, first).map((row) => row[0]);
  }

  /** A copy of a job's entry. */
  get(serial: number): JobRecord | undefined {
    const row = this.#jobs.get(serial);
    if (row === undefined) return undefined;
    const packed = row[2];
    const history = this.#histories.get(serial);
    const flow = this.#flows.get(serial);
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
      flow: flow && decodeFlow(flow),
    };
  }

  /** The job of the first row of an index, if the row's rank or time is at most `until`. */
  firstIn(index: SortedRows, until: number = Infinity): JobRecord | undefined {
    const row = index.first();
    return row === undefined || row[0] > until ? undefined : this.get(row[1]);
  }

  /** Up to `limit` serials, in order from that one on. */
  serialsFrom(serial: number, limit: number): number[] {
    return this.#jobs.range(limit, serial).map((row) => row[0]);
  }

  /** The first two jobs with an alias: active ones, then dead, then finished; newest first. */
  withAlias(alias: number): JobRecord[] {
    return this.#byAlias.of(alias, 2).map(([, rank]) => this.get(BAND - rank % BAND) as JobRecord);
  }

  /** The serial of the job that must end before a job with a key can run, if there is one. */
  blockerOf({ key, serial }: JobRecord): number | undefined {
    const first = key === 0 ? serial : this.#byKey.first(key)?.[2];
    return first === serial ? undefined : first;
  }

  /** The job to deliver next to a consumer: by priority, then its group's turn, then position. */
  next(readsRecords = false): JobRecord | undefined {
    const { groups, byState: { ready } } = this;
    if (groups.size === 0) return this.firstIn(ready, BLOCKED - 1);
    const [row] = ready.range(1, 0, 0, BLOCKED - 1);
    let best: Head | undefined = row &&
      [Math.floor(row[0] / BAND), groups.ungroupedTurn, row[0] % BAND, row[1]];
    for (const head of [groups.head(false), readsRecords ? groups.head(true) : undefined]) {
      if (head === undefined) continue;
      if (best === undefined || (head[0] - best[0] || head[1] - best[1] || head[2] - best[2]) < 0) {
        best = head;
      }
    }
    return best && this.get(best[3]);
  }

  /** About how many jobs a consumer could get, counted up to `limit`; 0 only if none. */
  deliverable(limit: number, readsRecords = false): number {
    const { groups, byState: { ready } } = this;
    const plain = this.#byKey.size === 0
      ? ready.size - groups.size
      : ready.range(limit, 0, 0, BLOCKED - 1).length;
    if (groups.size === 0 || plain >= limit) return Math.min(limit, plain);
    const others = groups.deliverable(false, limit) +
      (readsRecords ? groups.deliverable(true, limit) : 0);
    return Math.min(limit, plain + others);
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

  /** The serials of the first ready or delayed jobs. Those of a key come in their order. */
  firstQueued(limit: number): number[] {
    const { ready, delayed } = this.byState;
    const positions = new Map<number, number>();
    return [...ready.range(limit), ...delayed.range(limit - ready.size)].map(([, serial]) => {
      const { key } = this.get(serial) as JobRecord;
      if (key === 0) return serial;
      while (true) {
        const row = this.#byKey.first(key, positions.get(key)) as KeyRow;
        positions.set(key, row[1] + 1);
        const { state } = this.get(row[2]) as JobRecord;
        if (state === "ready" || state === "delayed") return row[2];
      }
    });
  }

  /** The earliest due time among the first ready jobs of the bands. */
  oldestReady(): Millis {
    let oldest = Infinity;
    for (let rank = this.groups.size === 0 ? 0 : GROUPED; rank <= BLOCKED; rank += BAND) {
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

  /** The same, faster, for a running job whose flow changes only in its journal. */
  amend(job: JobRecord, change: () => void): void {
    this.#count(job, -1);
    change();
    if (job.flow !== undefined) this.#flows.set(encodeFlow(job.serial, job.flow));
    this.#count(job, 1);
  }

  /** Removes a job. The caller takes care of its blobs. */
  remove(job: JobRecord): void {
    this.#unlink(job);
    this.#releaseKey(job);
    this.#jobs.delete(job.serial);
    this.#histories.delete(job.serial);
    if (job.flow === undefined) return;
    this.#flows.delete(job.serial);
    this.groups.refresh(job.flow.group);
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
    const { serial, position, state, createdAt, at, expiresAt, key, blob, history, flow } = job;
    const packed = job.bytes << 7 | job.priority << 3 | STATES.indexOf(state);
    this.#jobs.set([serial, position, packed, createdAt, at, expiresAt, key, blob]);
    if (history !== undefined) this.#histories.set(encodeHistory(serial, history));
    const rank = this.#rank(job);
    this.#indexOf(job).set([rank, serial]);
    if (flow !== undefined) {
      this.#flows.set(encodeFlow(serial, flow));
      if (flow.alias !== 0) this.#byAlias.set([flow.alias, aliasRank(job)]);
      if (state === "running" && flow.group !== 0) this.groups.countRunning(flow.group, 1);
      if (state === "ready" && rank < 0) {
        this.groups.enter(flow.group, slotOf(job), position, serial);
      }
      this.groups.refresh(flow.group);
    }
    if (key !== 0) this.#byKeyIn[state]?.set([key, position, serial]);
    if (expiresAt !== 0 && (state === "ready" || state === "delayed")) {
      this.expiring.set([expiresAt, serial]);
    }
    this.#count(job, 1);
  }

  #unlink(job: JobRecord): void {
    const { flow, state } = job;
    const rank = this.#rank(job);
    this.#indexOf(job).delete(rank, job.serial);
    if (flow !== undefined) {
      if (flow.alias !== 0) this.#byAlias.delete(flow.alias, aliasRank(job));
      if (state === "running" && flow.group !== 0) this.groups.countRunning(flow.group, -1);
      if (state === "ready" && rank < 0) {
        this.groups.leave(flow.group, slotOf(job), job.position);
      }
    }
    if (job.key !== 0) this.#byKeyIn[job.state]?.delete(job.key, job.position);
    if (job.expiresAt !== 0) this.expiring.delete(job.expiresAt, job.serial);
    this.#count(job, -1);
  }

  #count(job: JobRecord, sign: 1 | -1): void {
    if (job.flow?.isArchived) this.historyBytes += sign * (totalBytes(job) + ARCHIVED_BYTES);
    else if (isFinished(job)) this.resultBytes += sign * (job.bytes + FINISHED_BYTES);
    else this.bytes += sign * totalBytes(job);
  }

  #indexOf({ state, flow }: JobRecord): SortedRows {
    return this.byState[flow?.isArchived ? "archived" : state === "cancelled" ? "done" : state];
  }

  #rank(job: JobRecord): number {
    const { state, at, priority, position, flow } = job;
    if (state !== "ready") return state === "waiting" ? (flow as Flow).wakeAt : at;
    if (this.blockerOf(job) !== undefined) return BLOCKED + position;
    const isGrouped = flow !== undefined && (flow.group !== 0 || flow.records > 0);
    return (isGrouped ? GROUPED : 0) + (9 - priority) * BAND + position;
  }

  /** Takes a job out of its key's line, and unblocks the job that is first now. */
  #releaseKey({ key, position }: JobRecord): void {
    if (key === 0 || !this.#byKey.delete(key, position)) return;
    const head = this.#byKey.first(key);
    const { ready } = this.byState;
    if (head?.[0] !== key || !ready.delete(BLOCKED + head[1], head[2])) return;
    const next = this.get(head[2]) as JobRecord;
    const rank = this.#rank(next);
    ready.set([rank, next.serial]);
    if (rank >= 0) return;
    const { group } = next.flow as Flow;
    this.groups.enter(group, slotOf(next), next.position, next.serial);
    this.groups.refresh(group);
  }
}

/** The size of all that is stored for a job. */
export function totalBytes({ bytes, history, flow }: JobRecord): number {
  const journalBytes = flow === undefined ? 0 : flow.recordBytes + flow.otherBytes;
  return bytes + (history?.checkpointBytes ?? 0) + journalBytes;
}

function slotOf(job: JobRecord): number {
  return (hasRecords(job) ? PRIORITIES : 0) + 9 - job.priority;
}

function aliasRank(job: JobRecord): number {
  return (isActive(job) ? 1 : isFinished(job) ? 3 : 2) * BAND - job.serial;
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
