import { assert, assertEquals, assertThrows } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../../lib/base/core/mod.ts";
import {
  QUEUE_TABLE,
  type QueueTable,
  type Taken,
  tokenOf,
} from "../../../../lib/messaging/queues/table/mod.ts";
import { EPOCH_TABLE, State, TableRegistry } from "../../../../lib/cluster/state/store/mod.ts";
import { TABLE_BUGS } from "../injected_bugs.ts";

const REGISTRY = new TableRegistry([EPOCH_TABLE, QUEUE_TABLE]);
/** Time moves in steps so long that jitter never changes the step in which a job is due. */
const STEP_MS = 1_000;
const OPTIONS = {
  attempts: 2,
  backoffMs: 500,
  maxBackoffMs: 500,
  dedupWindowMs: 5_000,
  concurrency: 4,
  rate: { limit: 6, perMs: 2_000 },
  maxJobs: 15,
};
const LIMITS = { failures: 2, crashes: 3, losses: 20 };

interface Options {
  id?: string | undefined;
  key?: string | undefined;
  priority?: number | undefined;
  delayMs?: number | undefined;
  ttlMs?: number | undefined;
}

class ModelJob {
  state = "ready";
  due = 0;
  expires = Infinity;
  failures = 0;
  crashes = 0;
  losses = 0;
  isSuspect = false;
  isCancelled = false;
  isAlone = false;
  holder: string | undefined;
  token: string | undefined;

  constructor(readonly id: string, readonly options: Options) {}

  get isActive() {
    return ["ready", "delayed", "running"].includes(this.state);
  }
}

/** One queue, as the manual describes it: an array that is searched for everything. */
class Model {
  now = 1_000_000;
  jobs: ModelJob[] = [];
  starts: number[] = [];
  readonly ids = new Map<string | undefined, { id: string; until: number }>();

  get isFull() {
    return this.jobs.filter((job) => job.isActive || job.state === "dead").length >=
      OPTIONS.maxJobs;
  }

  add(id: string, options: Options = {}) {
    assertEquals(this.jobs.some((job) => job.id === id), false);
    const job = new ModelJob(id, options);
    this.wait(job, options.delayMs);
    job.expires = job.due + (options.ttlMs ?? Infinity);
    this.jobs.push(job);
    if (options.id) this.ids.set(options.id, { id, until: this.now + OPTIONS.dedupWindowMs });
  }

  wait(job: ModelJob, delayMs = 0) {
    [job.state, job.due] = [delayMs > 0 ? "delayed" : "ready", this.now + delayMs];
  }

  advance() {
    for (const job of this.jobs.filter((job) => job.isActive && job.state !== "running")) {
      if (job.expires <= this.now) job.state = "dead";
      else if (job.due <= this.now) job.state = "ready";
    }
  }

  heldBy(consumer: string) {
    return this.jobs.filter((job) => job.holder === consumer);
  }

  take(consumer: string, max: number) {
    this.advance();
    const taken: ModelJob[] = [];
    const recent = () => this.starts.filter((at) => at > this.now - OPTIONS.rate.perMs).length;
    while (taken.length < max && recent() < OPTIONS.rate.limit) {
      const held = this.heldBy(consumer);
      const isReserved = held.length === 1 && held[0]!.token === undefined;
      const job = isReserved
        ? held.pop()
        : held.some((job) => job.isSuspect)
        ? undefined
        : (held.length === 0 ? this.oldestReserved() : undefined) ?? this.next();
      if (job === undefined) break;
      Object.assign(job, { state: "running", holder: consumer, isAlone: held.length === 0 });
      if (job.isSuspect && held.length > 0) break;
      for (const other of held) other.isAlone = false;
      job.token = "";
      taken.push(job);
      this.starts.push(this.now);
    }
    return taken;
  }

  oldestReserved() {
    const serial = ({ id }: ModelJob) => Number(id.split("-").at(-1));
    return this.jobs.filter((job) => job.state === "running" && job.token === undefined).sort((
      a,
      b,
    ) => serial(a) - serial(b))[0];
  }

  next() {
    const active = this.jobs.filter((job) => job.isActive);
    if (active.filter((job) => job.holder).length >= OPTIONS.concurrency) return undefined;
    const isFirst = (job: ModelJob) =>
      !job.options.key || active.find(({ options }) => options.key === job.options.key) === job;
    return active.filter((job) => job.state === "ready" && isFirst(job))
      .sort((a, b) => (b.options.priority ?? 0) - (a.options.priority ?? 0))[0];
  }

  settle(job: ModelJob, action: string) {
    job.holder = job.token = undefined;
    if (action === "done") return job.state = "done";
    if (job.isCancelled) return job.state = "cancelled";
    if (action === "dead") return job.state = "dead";
    if (action === "fail") job.isSuspect = false;
    if (action === "crash" || (action === "expire" && job.losses > 0)) job.isSuspect = true;
    if (action === "release" || (action === "crash" && !job.isAlone)) return this.wait(job);
    const counter = action === "fail" ? "failures" : action === "crash" ? "crashes" : "losses";
    return ++job[counter] < LIMITS[counter] ? this.wait(job, STEP_MS) : job.state = "dead";
  }
}

/** Applies random commands to the table, to a replica that keeps restarting, and to the model. */
function play(seed: number): void {
  const random = new SeededRandom(seed);
  const pick = <T>(...items: T[]) => items[randomBelow(random, items.length)] as T;
  const model = new Model();
  const state = new State(REGISTRY);
  const { catalog } = state.table("queues") as QueueTable;
  state.apply(1, { type: "epoch-begin", epoch: "00000000" }, "epoch");
  let snapshot = state.snapshot();
  const log: string[] = [];
  let replica = State.restore(state.snapshot(), REGISTRY);
  const apply = (name: string, fields: object = {}) => {
    const stamp = { now: model.now, seed: randomBelow(random, 2 ** 30) };
    const entry = JSON.stringify({ type: `queues-${name}`, queue: "q", ...stamp, ...fields });
    log.push(entry);
    const { outcome } = state.apply(state.appliedIndex + 1, JSON.parse(entry), "queues");
    return JSON.parse(JSON.stringify(outcome.ok ? outcome.result : outcome.error));
  };
  apply("create", { options: OPTIONS });
  const queue = catalog.queues.get("q")!;
  const open = () => ({ consumer: apply("open").consumer as string, cursor: 0 });
  const consumers = [open(), open(), open()];
  const tokens = ["none.1"];
  const delivery = () => {
    const token = pick(pick(...tokens), ...model.jobs.flatMap((job) => job.token ?? []));
    return { token, job: model.jobs.find((job) => job.token === token) };
  };
  let [occurrence, completions, lastRun] = [1, 0, ""];
  apply("schedule-set", { name: "s", options: { queue: "q", everyMs: 1 }, next: occurrence });

  const actions = {
    put() {
      const rarely = <T>(...items: T[]) => pick(undefined, undefined, pick(...items));
      const options = {
        id: rarely("a", "b"),
        key: rarely("k", "l"),
        priority: rarely(1, 9),
        delayMs: rarely(2_000),
        ttlMs: rarely(3_000),
      };
      const request = { jobs: [{ payload: "{}", ...options }], requestId: `${state.appliedIndex}` };
      const reply = apply("put", request);
      assertEquals(apply("put", request), reply);
      const known = model.ids.get(options.id);
      if (known && known.until > model.now) {
        assertEquals(reply.jobs, [{ id: known.id, duplicate: true }]);
      } else if (model.isFull) assertEquals(reply.code, "QUEUE_FULL");
      else model.add(reply.jobs[0].id, options);
    },
    take() {
      const [consumer, max] = [pick(...consumers), pick(1, 3)];
      const { jobs, cursor }: Taken = apply("take", { ...consumer, max });
      const expected = model.take(consumer.consumer, max);
      assertEquals(jobs.map(({ job }) => catalog.idOf(job.serial)), expected.map(({ id }) => id));
      for (const [index, job] of expected.entries()) {
        tokens.push(job.token = tokenOf(jobs[index]!.hold));
      }
      consumer.cursor = cursor;
    },
    settle() {
      const { token, job } = delivery();
      const action = pick("done", "fail", "fail", "crash", "crash", "release", "dead");
      assertEquals(apply("save", { token, checkpoint: 1 }).code, job ? undefined : "NOT_HELD");
      assertEquals(
        token in apply("settle", { settle: [{ token, action, result: 1 }] }).refused,
        !job,
      );
      if (job) model.settle(job, action);
    },
    complete() {
      const { token, job } = delivery();
      const operand = completions + pick(0, 1);
      const reply = apply("complete", {
        done: [{ queue: "q", token }],
        if: [{ key: "n", target: "version", operator: "=", operand }],
        keys: [{ type: "put", key: "n", value: 0 }],
        jobs: [{ queue: "q", payload: "{}" }],
      });
      assertEquals(
        reply.code,
        !job ? "NOT_HELD" : operand > completions ? "COMPARE_FAILED" : undefined,
      );
      if (reply.code) return;
      completions++;
      model.settle(job!, "done");
      model.add(reply.jobs[0].id);
    },
    endConsumer() {
      const [{ consumer }, how] = [consumers.shift()!, pick("close", "expire")];
      apply(how, { consumer });
      for (const job of model.heldBy(consumer)) {
        model.settle(job, how === "expire" && job.token ? how : "release");
      }
      consumers.push(open());
    },
    cancel() {
      const job = pick(...model.jobs.filter((job) => job.isActive || job.state === "dead"));
      if (!job) return;
      apply("cancel", { id: job.id });
      job.isCancelled = true;
      if (!job.token) model.settle(job, "release");
    },
    clearDead() {
      const [dead, how] = [
        model.jobs.filter((job) => job.state === "dead"),
        pick("retry", "purge"),
      ];
      assertEquals(apply(how, { state: "dead" }).count, dead.length);
      model.jobs = model.jobs.filter((job) => !dead.includes(job));
      for (const { id, options, isSuspect } of how === "retry" ? dead : []) {
        model.jobs.push(Object.assign(new ModelJob(id, options), { isSuspect }));
      }
    },
    fire() {
      const [due, staleBy] = [occurrence - pick(0, 0, 1), pick(0, 0, 1)];
      const revision = catalog.schedules.get("s")!.revision - staleBy;
      const reply = apply("schedule-fire", {
        name: "s",
        revision,
        due,
        runs: [due],
        missed: 0,
        next: due + 1,
      });
      if (due !== occurrence || staleBy > 0) return assertEquals(reply, {});
      assertEquals(reply.runs + reply.misses, occurrence++);
      const overlaps = model.jobs.some((job) => job.id === lastRun && job.isActive);
      if (!overlaps && !model.isFull) model.add(lastRun = reply.lastRun.id);
    },
    passTime() {
      model.now += STEP_MS;
      if (pick(true, false)) return;
      apply("tick");
      model.advance();
    },
  };

  const { put, take, settle, passTime } = actions;
  for (let step = 1; step <= 400; step++) {
    pick(...Object.values(actions), put, put, take, take, take, settle, settle, settle, passTime)();
    for (const { id, state, failures, crashes, losses } of model.jobs) {
      const job = queue.jobs.get(Number(id.split("-")[1]));
      const counters = [
        job?.history?.failures ?? 0,
        job?.history?.crashes ?? 0,
        job?.history?.losses ?? 0,
      ];
      assertEquals(
        `${job?.state} ${counters}`,
        `${state} ${[failures, crashes, losses]}`,
        `seed ${seed}, step ${step}, job ${id}`,
      );
    }
    assertEquals([queue.jobs.size + queue.jobs.byState.done.size, state.revision], [
      model.jobs.length,
      1 + completions,
    ]);
    if (step % 50 !== 0) continue;
    // The snapshot is read only now, after the table has moved on.
    replica = State.restore(JSON.parse(JSON.stringify([...snapshot])), REGISTRY);
    for (const entry of log.splice(0)) {
      replica.apply(replica.appliedIndex + 1, JSON.parse(entry), "queues");
    }
    assertEquals(replica.digest(), state.digest());
    snapshot = state.snapshot();
  }
  assert(replica.hasUsed("queues"));
  apply("delete", { force: true });
  while (catalog.deleted.length > 0) apply("tick", { queue: undefined });
  assertEquals([state.blobs.count, queue.jobs.bytes, queue.jobs.resultBytes], [0, 0, 0]);
}

const SEEDS = Array.from({ length: 25 }, (_, index) => index + 1);

// One test a seed, since the mutation tool skips tests that take over half a second.
for (const seed of SEEDS) {
  Deno.test(`the queue table agrees with a model across snapshots: seed ${seed}`, () => play(seed));
}

for (const [name, inject] of Object.entries(TABLE_BUGS)) {
  Deno.test(`the queue model finds a bug: ${name}`, () => {
    using _ = inject();
    assertThrows(() => SEEDS.forEach(play), Error, "Values are not equal");
  });
}
