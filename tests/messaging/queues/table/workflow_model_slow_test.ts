import { assert, assertEquals, assertThrows } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { stepPage } from "../../../../lib/messaging/queues/embedded/views.ts";
import type { StepRecord } from "../../../../lib/messaging/queues/protocol/mod.ts";
import {
  basisOf,
  type QueueTable,
  type Taken,
  tokenOf,
} from "../../../../lib/messaging/queues/table/mod.ts";
import { State } from "../../../../lib/cluster/state/store/mod.ts";
import { WORKFLOW_BUGS } from "../injected_bugs.ts";
import { REGISTRY, START } from "./table.ts";

const FOREVER = 10 ** 10;
const OPTIONS = { attempts: 1, historyMs: FOREVER, keepResultsMs: FOREVER, groupConcurrency: 2 };

interface ModelWait {
  readonly index: number;
  readonly until: number;
  readonly signal?: string;
  children?: number;
}

class ModelJob {
  state = "ready";
  /** By index; a missing outcome is a hole. */
  records: string[] = [];
  open: ModelWait[] = [];
  parked: ModelWait[] = [];
  mailbox: { name: string; value: number; at: number }[] = [];
  readonly signalIds = new Set<string>();
  link: { parent: ModelJob; wait: ModelWait; index: number } | undefined;
  hold: { token: string; version: number; isInterrupted: boolean } | undefined;
  isWorkflow = false;
  isCancelled = false;
  isCompensating = false;
  isKilled = false;

  constructor(readonly id: string, public queue: string, readonly group: string | undefined) {}

  get isFinished() {
    return this.state === "done" || this.state === "cancelled";
  }
}

/** Workflows as the protocol reference describes them: objects that are searched for everything. */
class Model {
  now = START;
  jobs: ModelJob[] = [];
  readonly spreading = new Map<ModelJob, { children: ModelJob[]; kill: boolean }>();

  childrenOf(job: ModelJob) {
    return this.jobs.filter(({ link }) => link?.parent === job);
  }

  wake(job: ModelJob) {
    [job.state, job.parked] = ["ready", []];
  }

  close(job: ModelJob, wait: ModelWait) {
    job.open = job.open.filter((other) => other !== wait);
    if (job.state === "waiting" && job.parked.includes(wait)) this.wake(job);
  }

  resolve(job: ModelJob, fresh: ModelWait[] = []) {
    for (const wait of job.parked.toSorted((a, b) => a.index - b.index)) {
      const signal = job.mailbox.find(({ name }) => name === wait.signal);
      if (signal && (signal.at < wait.until || fresh.includes(wait))) {
        job.mailbox.splice(job.mailbox.indexOf(signal), 1);
        job.records[wait.index + 1] = `signal ${signal.value}`;
      } else if (wait.until <= this.now) job.records[wait.index + 1] = "elapsed";
      else continue;
      this.close(job, wait);
    }
  }

  advance(queue: string) {
    for (const job of this.jobs) {
      if (
        job.queue === queue && job.state === "waiting" &&
        job.parked.some(({ until }) => until <= this.now)
      ) this.resolve(job);
    }
  }

  end(job: ModelJob, state: string) {
    const { link } = job;
    [job.state, job.link] = [state, undefined];
    if (link === undefined) return;
    link.parent.records[link.index] = `child ${job.id} ${state}`;
    if (--link.wait.children! === 0) this.close(link.parent, link.wait);
  }

  cancel(job: ModelJob, kill: boolean) {
    const ends = kill || job.state === "dead" || !job.isWorkflow;
    if (job.isFinished || (job.isCancelled && !ends)) return;
    if (job.isWorkflow) {
      [job.isCancelled, job.isKilled] = [true, ends];
      const children = this.childrenOf(job);
      if (children.length > 0) this.spreading.set(job, { children, kill });
    }
    if (job.hold) job.hold.isInterrupted = true;
    else if (ends) this.end(job, "cancelled");
    else this.wake(job);
  }

  spread() {
    const serial = ({ id }: ModelJob) => Number(id.split("-")[1]);
    while (this.spreading.size > 0) {
      const [parent] = [...this.spreading.keys()].sort((a, b) => serial(a) - serial(b));
      const { children, kill } = this.spreading.get(parent!)!;
      this.spreading.delete(parent!);
      for (const child of children) if (child.link) this.cancel(child, kill);
    }
  }

  /** Returns whether the settlement has its usual effect. */
  settle(job: ModelJob, action: string): boolean {
    const { isInterrupted } = job.hold!;
    job.hold = undefined;
    const isOver = action === "done"
      ? job.isCompensating
      : action === "dead"
      ? job.isCancelled || isInterrupted
      : isInterrupted && !job.isCancelled;
    if (job.isKilled || isOver) this.end(job, "cancelled");
    else if (action === "done" || action === "dead") this.end(job, action);
    else if (isInterrupted || action === "release") this.wake(job);
    else if (action === "fail") this.end(job, "dead");
    else return true;
    return false;
  }
}

function summaryOf(record: StepRecord): string {
  if (record.type === "child") return `child ${record.id} ${record.state}`;
  return "value" in record ? `${record.type} ${record.value}` : record.type;
}

/** Applies random commands, many twice, to the table, to a restarting replica and to the model. */
function play(seed: number): void {
  const random = new SeededRandom(seed);
  const pick = <T>(...items: T[]) => items[randomBelow(random, items.length)] as T;
  const model = new Model();
  const state = new State(REGISTRY);
  const { catalog } = state.table("queues") as QueueTable;
  state.apply(1, { type: "epoch-begin", epoch: "00000000" }, "epoch");
  state.apply(2, { type: "workflows-enable" }, "workflows");
  let snapshot = state.snapshot();
  const log: string[] = [];
  const apply = (name: string, fields: object = {}) => {
    log.push(JSON.stringify({ type: `queues-${name}`, now: model.now, seed, ...fields }));
    const { outcome } = state.apply(state.appliedIndex + 1, JSON.parse(log.at(-1)!), "queues");
    return JSON.parse(JSON.stringify(outcome.ok ? outcome.result : outcome.error));
  };
  const twice = (name: string, fields: object) => {
    const reply = apply(name, fields);
    assertEquals(apply(name, fields), reply);
    return reply;
  };
  const open = (queue: string, workflows: boolean) => ({
    queue,
    workflows,
    consumer: apply("open", { queue }).consumer as string,
    cursor: 0,
  });
  for (const queue of ["p", "q"]) apply("create", { queue, options: OPTIONS });
  const consumers = [open("p", true), open("q", true), open("q", false)];
  const entryOf = ({ queue, id }: ModelJob) =>
    catalog.queues.get(queue)!.jobs.get(Number(id.split("-")[1]))!;
  /** Makes an action that applies to a random job among those that meet a condition. */
  const on = (condition: (job: ModelJob) => unknown, act: (job: ModelJob) => void) => () => {
    const job = pick(...model.jobs.filter(condition));
    if (job) act(job);
  };
  const isHeld = ({ hold }: ModelJob) => hold;
  const isIdle = (job: ModelJob) => !job.hold && !job.isFinished;
  const newJob = () => ({ queue: pick("p", "q"), payload: "{}", group: pick(undefined, "a", "b") });
  let counter = 0;

  const actions = {
    put() {
      const job = { ...newJob(), id: `${++counter}` };
      model.jobs.push(
        new ModelJob(
          apply("put", { queue: job.queue, jobs: [job] }).jobs[0].id,
          job.queue,
          job.group,
        ),
      );
    },
    take() {
      const consumer = pick(...consumers);
      const { jobs, cursor }: Taken = apply("take", { ...consumer, max: 1_000 });
      consumer.cursor = cursor;
      model.advance(consumer.queue);
      const here = model.jobs.filter(({ queue }) => queue === consumer.queue);
      const eligible = () =>
        here.filter(({ state, records, group }) =>
          state === "ready" && (consumer.workflows || records.length === 0) &&
          (!group || here.filter((other) => other.hold && other.group === group).length < 2)
        );
      for (const { hold, job: { serial } } of jobs) {
        const job = eligible().find(({ id }) => id === catalog.idOf(serial));
        assertEquals(job?.state, "ready");
        Object.assign(job!, { state: "running", hold: { token: tokenOf(hold), version: 0 } });
      }
      assertEquals(eligible(), []);
    },
    step: on(isHeld, (job) => {
      const isCancellation = job.isCancelled && pick(true, false);
      const step = isCancellation ? { type: "cancelled" } : { type: "step", value: ++counter };
      twice("record", {
        queue: job.queue,
        writes: [{
          token: job.hold!.token,
          version: ++job.hold!.version,
          steps: [step],
          log: ["a"],
        }],
      });
      job.records.push(summaryOf(step as StepRecord));
      job.isCompensating ||= isCancellation;
    }),
    spawn: on(isHeld, (job) => {
      const { token, isInterrupted } = job.hold!;
      const jobs = [newJob(), newJob()].slice(pick(0, 1));
      const { index, code } = twice("spawn", {
        queue: job.queue,
        token,
        version: ++job.hold!.version,
        jobs,
      });
      assertEquals(
        [index, code],
        isInterrupted ? [undefined, "CANCELLED"] : [job.records.length, undefined],
      );
      if (code) return;
      const wait = { index, until: Infinity, children: jobs.length };
      const [record] = stepPage(catalog, entryOf(job), index, 0).records;
      assert(record?.type === "children");
      for (const [at, { id }] of record.jobs.entries()) {
        const child = new ModelJob(id, jobs[at]!.queue, jobs[at]!.group);
        model.jobs.push(
          Object.assign(child, { link: { parent: job, wait, index: index + 1 + at } }),
        );
      }
      job.records.push("children");
      job.records.length += jobs.length;
      job.open.push(wait);
      job.isWorkflow = true;
    }),
    park: on(isHeld, (job) => {
      const old = job.open.filter(() => pick(true, true, false));
      // Its outcome may have arrived while the job ran.
      const over = pick(
        -1,
        -1,
        job.records.findLastIndex((text, index) =>
          text === "children" && job.open.every((wait) => wait.index !== index)
        ),
      );
      const added = Array.from(
        { length: old.length === 0 && over < 0 ? pick(1, 2) : pick(0, 1) },
        () =>
          pick<{ type: string; ms?: number; signal?: string; timeoutMs?: number | undefined }>(
            { type: "sleep", ms: pick(0, 2_000) },
            {
              type: "wait",
              signal: pick("x", "y"),
              timeoutMs: pick(undefined, undefined, 0, 2_000),
            },
          ),
      );
      const recorded = [...old.map(({ index }) => index), ...over < 0 ? [] : [over]];
      const waits = [...recorded.map((index) => ({ type: "recorded", index })), ...added];
      assertEquals(
        apply("settle", {
          queue: job.queue,
          settle: [{ token: job.hold!.token, action: "park", waits }],
        }).refused,
        {},
      );
      if (!model.settle(job, "park")) return;
      const fresh = added.map(({ type, ms, signal, timeoutMs }): ModelWait => {
        const index = job.records.push(type) - 1;
        job.records.length++;
        return { index, until: model.now + (ms ?? timeoutMs ?? Infinity), ...signal && { signal } };
      });
      job.open.push(...fresh);
      Object.assign(job, { state: "waiting", parked: [...old, ...fresh] });
      job.isWorkflow ||= fresh.length > 0;
      model.resolve(job, fresh);
      if (over >= 0) model.wake(job);
    }),
    settle: on(isHeld, (job) => {
      const action = pick("done", "done", "done", "dead", "fail", "release");
      apply("settle", {
        queue: job.queue,
        settle: [{ token: job.hold!.token, action, result: 1 }],
      });
      model.settle(job, action);
    }),
    signal: on((job) => !job.isFinished || pick(0, 0, 0, 1), (job) => {
      const signal = { name: pick("x", "y"), value: ++counter, at: model.now };
      const signalId = pick(undefined, undefined, "s");
      const reply = twice("signal", {
        queue: job.queue,
        id: job.id,
        ...signal,
        signalId,
        requestId: `${counter}`,
      });
      const isDuplicate = job.signalIds.has(signalId!);
      assertEquals(reply.code ?? reply.duplicate, isDuplicate || job.isFinished && "JOB_NOT_FOUND");
      if (isDuplicate || job.isFinished) return;
      if (signalId) job.signalIds.add(signalId);
      job.mailbox.push(signal);
      if (job.state === "waiting") model.resolve(job);
    }),
    cancel: on((job) => !job.isFinished, (job) => {
      const kill = pick(false, false, true);
      twice("cancel", { queue: job.queue, id: job.id, kill });
      model.cancel(job, kill);
    }),
    purge: on(isIdle, (job) => {
      // A child and its parent may go in one batch.
      const jobs = [
        job,
        ...model.childrenOf(job).filter((child) =>
          isIdle(child) && child.queue === job.queue && pick(0, 1)
        ),
      ];
      apply("purge", { queue: job.queue, ids: jobs.map(({ id }) => id) });
      for (const each of jobs) model.end(each, "cancelled");
      model.jobs = model.jobs.filter((other) => !jobs.includes(other));
    }),
    move: on(isIdle, (job) => {
      const to = job.queue === "p" ? "q" : "p";
      apply("move", { queue: job.queue, ids: [job.id], to });
      job.queue = to;
      if (job.state === "dead") model.wake(job);
    }),
    rerun: on((job) => !job.hold, (job) => {
      const index = pick(
        0,
        ...job.records.flatMap((text, at) => /^(step|sleep|wait|children)/.test(text) ? at : []),
      );
      const staysCancelled = job.records.slice(0, index).includes("cancelled");
      const fields = { id: job.id, index, staysCancelled, basis: basisOf(catalog, entryOf(job)) };
      const { code } = twice("rerun", { queue: job.queue, ...fields, requestId: `${++counter}` });
      assertEquals(code, model.childrenOf(job).length > 0 ? "BAD_REQUEST" : undefined);
      if (code) return;
      model.wake(job);
      job.records.length = index;
      job.open = job.open.filter((wait) => wait.index < index);
      job.isWorkflow &&= index > 0;
      job.isCompensating = job.isCancelled &&= staysCancelled;
      job.isKilled = false;
    }),
    loseConsumer() {
      const { queue, workflows, consumer } = consumers.shift()!;
      apply("close", { queue, consumer });
      for (const job of model.jobs) {
        if (job.hold?.token.startsWith(`${consumer}.`)) model.settle(job, "release");
      }
      consumers.push(open(queue, workflows));
    },
    passTime() {
      model.now += pick(1_000, 1_000, 1_000, 60_000, -30_000);
      const queue = pick("p", "q", undefined);
      apply("tick", { queue });
      if (queue === undefined) model.spread();
      else model.advance(queue);
    },
  };

  const { take, park, signal, settle, passTime } = actions;
  for (let step = 1; step <= 250; step++) {
    pick(
      ...Object.values(actions),
      actions.put,
      take,
      take,
      take,
      park,
      park,
      signal,
      settle,
      passTime,
    )();
    for (const job of model.jobs) {
      const entry = entryOf(job);
      const records = stepPage(catalog, entry, 0, Infinity).records.map((it) =>
        `${it.index} ${summaryOf(it)}`
      );
      assertEquals(
        `${entry.state} ${records} ${catalog.journal.mailbox.of(entry.serial).length}`,
        `${job.state} ${
          job.records.flatMap((text, index) => `${index} ${text}`)
        } ${job.mailbox.length}`,
        `seed ${seed}, step ${step}, job ${job.id}`,
      );
    }
    const all = catalog.queues.values().reduce(
      (sum, { jobs }) => sum + jobs.size + jobs.byState.archived.size,
      0,
    );
    assertEquals(all, model.jobs.length);
    if (step % 50 !== 0) continue;
    // The snapshot is read only now, after the table has moved on.
    const replica = State.restore(JSON.parse(JSON.stringify([...snapshot])), REGISTRY);
    for (const entry of log.splice(0)) {
      replica.apply(replica.appliedIndex + 1, JSON.parse(entry), "queues");
    }
    assertEquals(replica.digest(), state.digest());
    snapshot = state.snapshot();
  }
  const queues = [...catalog.queues.values()];
  apply("trim", { queue: "p" });
  for (const queue of ["p", "q"]) apply("delete", { queue, force: true });
  while (catalog.hasChores) apply("tick");
  const rows = [...catalog.journal.rows, ...catalog.family.rows].map(({ size }) => size);
  const bytes = queues.flatMap((
    { jobs },
  ) => [jobs.bytes, jobs.resultBytes, jobs.historyBytes, jobs.flowRows]);
  assertEquals([state.blobs.count, ...rows, ...bytes].filter(Boolean), []);
}

const SEEDS = Array.from(
  { length: 12 },
  (_, index) => index + 1,
);

for (const seed of SEEDS) {
  Deno.test(`workflows agree with a model across snapshots: seed ${seed}`, () => play(seed));
}

for (const [name, inject] of Object.entries(WORKFLOW_BUGS)) {
  Deno.test(`the workflow model finds a bug: ${name}`, () => {
    using _ = inject();
    assertThrows(() => SEEDS.forEach(play), Error, "Values are not equal");
  });
}
