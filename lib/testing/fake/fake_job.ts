import { ClusterError, type Json, messageOf, type Millis, utf8Bytes } from "../../base/core/mod.ts";
import type { ChildJob } from "../../messaging/queues/client/mod.ts";
import {
  type Delivery,
  isNote,
  JOB_RECORD_BYTES,
  MAX_RUN_MS,
  MAX_STEPS,
  type QueueRequest,
  RECORD_OVERHEAD_BYTES,
  type RecordContent,
  type Settlement,
  type StepRecord,
  type Wait,
} from "../../messaging/queues/protocol/mod.ts";
import type { JobRun, JobScenario } from "./api.ts";
import { outcomeOf } from "./fake_member.ts";
import { MAX_RUNS } from "./limits.ts";

/** The defaults of a queue. */
const QUEUE = { attempts: 5, backoffMs: 1_000, maxBackoffMs: 3_600_000 };

type WaitRecord = Extract<StepRecord, { type: "sleep" | "backoff" | "wait" | "children" }>;

/**
 * A queue engine with one job, which keeps history. It follows docs/reference/queue-protocol.md,
 * except that time jumps to whatever ends the next wait.
 */
export class FakeJob {
  /** Resolves when the job has ended, with the reason if it cannot go on. */
  readonly ended: Promise<string | undefined>;
  /** What the job has done so far. */
  readonly run: JobRun = {
    state: "done",
    result: null,
    errors: [],
    runs: 0,
    steps: [],
    sleeps: [],
    timeouts: [],
    children: [],
    keys: [],
    log: [],
    elapsedMs: 0,
  };
  readonly #scenario: JobScenario;
  readonly #enqueued: ChildJob[];
  readonly #payload: Pick<Delivery, "id" | "body" | "key" | "group" | "checkpoint">;
  readonly #mailbox: { name: string; value: Json; afterMs: Millis }[];
  /** By index. An outcome that has not arrived leaves a hole. */
  readonly #records: StepRecord[] = [];
  /** The children without an outcome, by its index. */
  readonly #children = new Map<number, ChildJob>();
  readonly #end: (reason?: string) => void;
  #state: "ready" | "running" | "ended" = "ready";
  #steps = 0;
  #bytes = 0;
  #isCancelled = false;

  /** `enqueued` receives the jobs of `done(result, { then })`. Both other arguments are JSON. */
  constructor(body: Json, scenario: JobScenario, enqueued: ChildJob[]) {
    const { signals = [], key, group } = scenario;
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    this.ended = promise;
    this.#end = (reason) => {
      this.#state = "ended";
      resolve(reason);
    };
    this.#scenario = scenario;
    this.#enqueued = enqueued;
    this.#payload = { id: "job", body, ...key && { key }, ...group && { group } };
    this.#mailbox = signals
      .map(({ name, value = null, afterMs = 0 }) => ({ name, value: value as Json, afterMs }))
      .sort((a, b) => a.afterMs - b.afterMs);
  }

  /** Answers a consumer's request. `undefined` stands for a take that must wait. */
  async execute(request: QueueRequest): Promise<object | undefined> {
    switch (request.op) {
      case "open":
        return { consumer: "consumer", leaseMs: MAX_RUN_MS, workflows: true };
      case "heartbeat":
        return { cancelled: [], workflows: true };
      case "take":
      case "settle": {
        const { settle = [] } = request;
        if (this.#state === "ended" && settle.length === 0) return undefined;
        const refused = await this.#each(settle, (settlement) => this.#settle(settlement));
        const jobs = request.op === "take" ? this.#deliver() : [];
        return { jobs, cursor: this.run.runs, runTimeoutMs: MAX_RUN_MS, refused };
      }
      case "complete":
        this.#checkHeld(request.token);
        this.run.keys.push(...request.then.keys ?? []);
        this.#enqueued.push(...request.then.jobs ?? []);
        await this.#settle({ ...request, action: "done" });
        return { jobs: [] };
      case "save":
        this.#checkHeld(request.token);
        if (request.checkpoint !== undefined) this.#payload.checkpoint = request.checkpoint;
        return {};
      case "record":
        return {
          refused: await this.#each(request.writes, ({ steps = [], log = [], checkpoint }) => {
            if (checkpoint !== undefined) this.#payload.checkpoint = checkpoint;
            for (const step of steps) {
              this.#append(step, 0);
              if (step.type !== "step" || isNote(step.name)) continue;
              const { type: _, durationMs: __, error, ...fields } = step;
              this.run.steps.push({ ...fields, ...error && { error: error.message } });
            }
            this.run.log.push(...log);
          }),
        };
      case "spawn":
        this.#checkHeld(request.token);
        return { index: this.#spawn(request) };
      default:
        return {};
    }
  }

  async #each<Item extends { token: string }>(
    items: Item[],
    apply: (item: Item) => unknown,
  ): Promise<object> {
    const refused: Record<string, unknown> = {};
    for (const item of items) {
      try {
        this.#checkHeld(item.token);
        await apply(item);
      } catch (error) {
        const { code, message } = error as ClusterError;
        refused[item.token] = { code, message, retryable: false };
      }
    }
    return refused;
  }

  #checkHeld(token: string): void {
    if (this.#state === "running" && token === `${this.run.runs}`) return;
    throw new ClusterError("NOT_HELD", "The job is no longer held");
  }

  #deliver(): Delivery[] {
    if (this.#state === "ready" && this.run.runs === MAX_RUNS) {
      this.#end(`The job has not ended after ${MAX_RUNS} runs`);
    }
    if (this.#state !== "ready") return [];
    this.#state = "running";
    const records = this.#records.filter(() => true);
    return [{
      ...this.#payload,
      token: `${++this.run.runs}`,
      attempt: this.run.errors.length + 1,
      workflow: { records, next: null, ...this.#isCancelled && { cancelled: true } },
    }];
  }

  async #settle(settlement: Settlement): Promise<void> {
    const { run } = this;
    if (settlement.action === "done") {
      if (this.#records.some(({ type }) => type === "cancelled")) return this.#finish("cancelled");
      run.result = settlement.result ?? null;
      return this.#finish("done");
    }
    if (settlement.action === "park") await this.#park(settlement.waits);
    else if (settlement.action === "release") run.elapsedMs += settlement.delayMs ?? 0;
    else {
      const failures = run.errors.push(settlement.error ?? "");
      if (settlement.action === "dead") {
        return this.#finish(this.#isCancelled ? "cancelled" : "dead");
      }
      if (failures >= (this.#scenario.attempts ?? QUEUE.attempts)) return this.#finish("dead");
      run.elapsedMs += Math.min(QUEUE.backoffMs * 2 ** (failures - 1), QUEUE.maxBackoffMs);
    }
    if (this.#state === "running") this.#state = "ready";
  }

  #finish(state: JobRun["state"]): void {
    this.run.state = state;
    this.#end(this.#misspelling());
  }

  /** A name in the scenario that had no effect, so that the test checks less than it says. */
  #misspelling(): string | undefined {
    const { signals = [], cancelAt } = this.#scenario;
    const supplied = signals.map(({ name }) => name);
    const awaited = this.#records.flatMap((record) => record.type === "wait" ? record.signal : []);
    const stray = supplied.find((name) => !awaited.includes(name));
    const unmet = awaited.find((name) => !supplied.includes(name));
    if (stray !== undefined && unmet !== undefined) {
      return `The test supplied the signal "${stray}", but the job waited for "${unmet}"`;
    }
    if (cancelAt === undefined || this.#isCancelled) return undefined;
    return `The job ended as "${this.run.state}" without parking on "${cancelAt}" to be cancelled`;
  }

  /** Appends a step or wait, leaves room for its outcomes, and returns its index. */
  #append(content: RecordContent, outcomes: number): number {
    const bytes = this.#bytes + utf8Bytes(JSON.stringify(content)) + RECORD_OVERHEAD_BYTES;
    if (this.#steps === MAX_STEPS) throw overLimit(`${MAX_STEPS} steps and waits`);
    if (bytes > JOB_RECORD_BYTES) throw overLimit(`${JOB_RECORD_BYTES} bytes of records`);
    const index = this.#records.length;
    this.#steps++;
    this.#bytes = bytes;
    this.#store(index, content);
    this.#records.length += outcomes;
    return index;
  }

  #store(index: number, content: RecordContent): void {
    this.#records[index] = { ...content, index, at: this.run.elapsedMs };
  }

  #spawn({ queue, name, jobs: children }: QueueRequest<"spawn">): number {
    const { key } = this.#payload;
    if (key !== undefined && children.some((child) => child.queue === queue && child.key === key)) {
      throw new ClusterError(
        "BAD_REQUEST",
        "A child with its parent's queue and key would never run",
      );
    }
    const first = this.#records.length + 1;
    const jobs = children.map(({ queue }, at) => ({ queue, id: `child-${first + at}` }));
    const index = this.#append({ type: "children", name, jobs }, jobs.length);
    for (const [at, child] of children.entries()) this.#children.set(first + at, child);
    this.run.children.push(...children);
    return index;
  }

  async #park(waits: Wait[]): Promise<void> {
    const parked = waits.map((wait) => this.#records[this.#begin(wait)] as WaitRecord);
    if (!this.#isCancelled && parked.some(({ name }) => name === this.#scenario.cancelAt)) {
      return this.#cancel();
    }
    await this.#runChildren();
    const now = Math.min(...parked.map((wait) => this.#endOf(wait)));
    if (now === Infinity) return this.#end(this.#whyStuck(parked));
    this.run.elapsedMs = Math.max(now, this.run.elapsedMs);
    for (const wait of parked) this.#resolve(wait);
  }

  /** Returns the index of a wait's record. */
  #begin(wait: Wait): number {
    if (wait.type === "recorded") return wait.index;
    const ms = wait.type === "wait" ? wait.timeoutMs : wait.ms;
    const until = ms === undefined ? {} : { until: this.run.elapsedMs + ms };
    const index = this.#append({ ...wait, ...until } as RecordContent, 1);
    if (wait.type === "sleep") this.run.sleeps.push({ name: wait.name, ms: wait.ms });
    return index;
  }

  #cancel(): void {
    this.#isCancelled = true;
    for (const index of this.#children.keys()) {
      this.#store(index, { type: "child", id: `child-${index}`, state: "cancelled", late: true });
    }
    this.#children.clear();
  }

  async #runChildren(): Promise<void> {
    const { children = {} } = this.#scenario;
    for (const [index, { queue, body }] of this.#children) {
      if (!Object.hasOwn(children, queue)) continue;
      const outcome = await outcomeOf(children, queue, body).then(
        (result) => ({ state: "done", result } as const),
        (error) => ({ state: "dead", error: messageOf(error) } as const),
      );
      this.#store(index, { type: "child", id: `child-${index}`, ...outcome });
      this.#children.delete(index);
    }
  }

  /** The position in the mailbox of the signal that a wait will consume, or -1. */
  #signalFor(wait: WaitRecord): number {
    if (wait.type !== "wait") return -1;
    const { signal, at, until = Infinity } = wait;
    return this.#mailbox.findIndex(({ name, afterMs }) =>
      name === signal && (afterMs < until || afterMs <= at)
    );
  }

  /** A child of a wait that has no outcome. */
  #childOf(wait: WaitRecord): ChildJob | undefined {
    if (wait.type !== "children") return undefined;
    return wait.jobs.map((_, at) => this.#children.get(wait.index + 1 + at)).find(Boolean);
  }

  /** When a wait is over, if nothing else happens. */
  #endOf(wait: WaitRecord): Millis {
    if (wait.type === "children") return this.#childOf(wait) === undefined ? 0 : Infinity;
    if (this.#records[wait.index + 1] !== undefined) return 0;
    return this.#mailbox[this.#signalFor(wait)]?.afterMs ?? wait.until ?? Infinity;
  }

  #resolve(wait: WaitRecord): void {
    const index = wait.index + 1;
    if (index in this.#records || wait.type === "children") return;
    if (this.#endOf(wait) > this.run.elapsedMs) return;
    const at = this.#signalFor(wait);
    const [signal] = at < 0 ? [] : this.#mailbox.splice(at, 1);
    if (signal !== undefined) {
      return this.#store(index, { type: "signal", signal: signal.name, value: signal.value });
    }
    this.#store(index, { type: "elapsed" });
    if (wait.type === "wait") this.run.timeouts.push(wait.name);
  }

  #whyStuck(parked: WaitRecord[]): string {
    const needs = parked.map((wait) =>
      wait.type === "wait"
        ? `the signal "${wait.signal}"`
        : `children in the queue "${this.#childOf(wait)?.queue}"`
    );
    return `The job waits for ${needs.join(" and ")}, which the test did not supply`;
  }
}

function overLimit(limit: string): ClusterError {
  return new ClusterError("TOO_LARGE", `A job may have at most ${limit}`);
}
