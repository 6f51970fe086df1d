import {
  type Millis,
  type ProgramEnd,
  randomBelow,
  randomBetween,
  sample,
  SeededRandom,
  USUAL_PRIORITY,
} from "../../../../lib/base/core/mod.ts";
import { Alarm, SimWorld } from "../../../../lib/base/simulation/mod.ts";
import type {
  CallNumber,
  SupervisionOptions,
  WorkerNumber,
} from "../../../../lib/hosting/workers/supervision/mod.ts";
import { fail, Violation } from "../../../support/violation.ts";
import { type Effect, type Input, ReloadingProgram } from "./reloading_program.ts";
import { AheadWorker, RECALL_TIMES } from "./ahead_worker.ts";
import { OPTIONS } from "./options.ts";
import { ProgramWatch } from "./program_watch.ts";

/** What came of one run. */
export interface SimulationResult {
  seed: number;
  /** The promise that was not kept, if any was not. */
  violation: string | undefined;
  outcomes: ProgramWatch["outcomes"];
  workers: number;
  ahead: ProgramWatch["ahead"];
}

/** How a process behaves. */
interface Temper {
  /** Until it is ready; `Infinity`: never. */
  readyMs: Millis;
  /** Until it ends by itself. */
  lifeMs: Millis;
  /** For a call; a part of them is never answered. */
  workMs: Millis;
  stuckShare: number;
  heedsPing: boolean;
  heedsEnd: boolean;
  heedsTerm: boolean;
}

const WELL: Temper = {
  readyMs: 40,
  lifeMs: Infinity,
  workMs: 20,
  stuckShare: 0,
  heedsPing: true,
  heedsEnd: true,
  heedsTerm: true,
};

/** A process: what it does, it does in simulated time. */
interface SimWorker {
  readonly id: WorkerNumber;
  readonly temper: Temper;
  readonly calls: Set<CallNumber>;
  isInputOver: boolean;
  /** Chance had it not read for a while. */
  wasStalled: boolean;
  /** Runs its calls, if they are short. */
  handlers?: AheadWorker;
}

/** What is answered when it is done. */
const OPERATIONS: ReadonlySet<string> = new Set(["start", "stop", "restart", "reload"]);

/** Simulated ms under faults. */
const FAULT_MS = 90_000;

/** The longest stop: the drain, the end of input and SIGTERM, with late timers. */
const STOP_MS = 6_200;

/**
 * One program under crashes, hangs, operators and load, then healing and calm; one seed is one run.
 */
class Simulation {
  readonly #random: SeededRandom;
  readonly #world: SimWorld;
  readonly #options: SupervisionOptions;
  readonly #machine: ReloadingProgram;
  readonly #watch: ProgramWatch;
  readonly #alarm: Alarm;
  readonly #workers = new Map<WorkerNumber, SimWorker>();
  readonly #inbox: Input[] = [];
  #isBusy = false;
  #isFaulty = true;
  /** None of its processes lasts, and nobody interferes. */
  readonly #isBroken: boolean;
  #lastCall = 0;
  #started = 0;
  /** Until then the shell's own process is stopped. */
  #pausedUntil: Millis = 0;
  /** Requests of operators that are not done, by what they ask for. */
  readonly #requests = new Set<string>();
  /** Whether most calls are short, and most workers take them ahead. */
  readonly #sendsAhead: boolean;
  /** When the handlers of the few slow calls end, which is always before their deadlines. */
  readonly #slowUntil = new Map<CallNumber, Millis>();
  #stoppedAt: Millis = 0;

  constructor(seed: number, sendsAhead: boolean) {
    this.#sendsAhead = sendsAhead;
    const random = this.#random = new SeededRandom(seed);
    this.#world = new SimWorld(random);
    const fewest = 1 + randomBelow(random, 3);
    const protocol = sample(random, ["messages", "messages", "plain", "none"] as const, 1)[0]!;
    this.#options = {
      ...OPTIONS,
      protocol,
      workers: [fewest, fewest + randomBelow(random, 3)],
      concurrency: 1 + randomBelow(random, 3),
      queue: 1 + randomBelow(random, 30),
      startTimeoutMs: 2_000,
      drainTimeoutMs: 3_000,
      stopTimeoutMs: 1_000,
      hungAfterMs: 2_000,
      maxMemoryBytes: 100,
      sendsAhead,
      ...sendsAhead && { protocol: "messages", concurrency: random.next() < 0.9 ? 1 : 2 },
    };
    this.#isBroken = random.next() < 0.1;
    this.#machine = new ReloadingProgram(this.#options, new SeededRandom(seed + 1));
    this.#watch = new ProgramWatch(this.#options);
    this.#alarm = new Alarm(this.#world, () => this.#arrive({ type: "tick" }));
  }

  run(seed: number): SimulationResult {
    let violation: string | undefined;
    try {
      this.#operate("start");
      this.#call();
      this.#disturb();
      this.#world.advance(FAULT_MS);
      this.#heal();
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      violation = error instanceof Violation
        ? `${error.message} (at ${this.#world.now.toFixed(1)} ms)`
        : String(error.stack);
    }
    return {
      seed,
      violation,
      outcomes: this.#watch.outcomes,
      workers: this.#started,
      ahead: this.#watch.ahead,
    };
  }

  // ---- the shell ----

  /** Something happens that the shell hears of: at once, unless its process is stopped. */
  #arrive(input: Input): void {
    // A `returned` must not overtake the replies that wait to be read.
    const isBehind = this.#sendsAhead && "worker" in input;
    if (this.#world.now >= this.#pausedUntil + Number(isBehind)) return this.#give(input);
    // Timers come first, then what waits to be read.
    const latenessMs = input.type === "tick" ? 0 : 1;
    this.#world.at(this.#pausedUntil + latenessMs, () => this.#give(input));
  }

  #give(input: Input): void {
    this.#inbox.push(input);
    if (this.#isBusy) return;
    this.#isBusy = true;
    for (let next = this.#inbox.shift(); next !== undefined; next = this.#inbox.shift()) {
      this.#handle(next);
      // Whatever is due is done at once, and a tick that nothing is due for changes nothing.
      const more = this.#machine.handle(this.#world.now, { type: "tick" });
      if (more.length > 0) fail(`after ${JSON.stringify(next)} was left: ${JSON.stringify(more)}`);
    }
    this.#isBusy = false;
    const deadline = this.#machine.program.nextDeadline() ?? Infinity;
    if (deadline <= this.#world.now) fail("a timer is set for what is past");
    // Timers are never early, and late on a machine that is busy.
    const isLate = this.#isFaulty && this.#random.next() < 0.5;
    const latenessMs = isLate ? randomBetween(this.#random, 0, 30) : 0;
    if (deadline < Infinity) this.#alarm.set(deadline + latenessMs);
  }

  #handle(input: Input): void {
    const { now } = this.#world;
    this.#watch.input(now, input);
    if (OPERATIONS.has(input.type)) this.#requests.add(input.type);
    if (input.type === "stop" || input.type === "leave") {
      this.#requests.add("stop");
      this.#stoppedAt = now;
    }
    for (const effect of this.#machine.handle(now, input)) {
      this.#watch.effect(now, effect);
      this.#perform(effect);
    }
    this.#watch.settled(now);
    const isOverdue = now > Math.max(this.#stoppedAt, this.#pausedUntil) + STOP_MS;
    if (isOverdue && this.#requests.has("stop")) fail("a stop does not end");
  }

  #perform(effect: Effect): void {
    switch (effect.type) {
      case "spawn":
        return this.#spawn(effect.worker);
      case "done":
        if (!this.#requests.delete(effect.of)) fail(`${effect.of} is done, and nobody asked`);
        return;
      case "tell": {
        const { news } = effect;
        const worker = news.news === "hung" ? this.#workers.get(news.worker) : undefined;
        if (worker?.temper === WELL && !worker.wasStalled) {
          fail(`worker ${worker.id} does all it should, and is held for hung`);
        }
        return;
      }
      case "recall":
        return this.#workers.get(effect.worker)?.handlers?.recall();
      case "dispatch":
      case "ping":
      case "end-input":
      case "kill": {
        const worker = this.#workers.get(effect.worker);
        if (worker === undefined) return;
        if (effect.type === "dispatch") return this.#work(worker, effect.call, effect.isAhead);
        if (effect.type === "ping") {
          if (!worker.temper.heedsPing) return;
          return this.#later(worker, 1, () => this.#arrive({ type: "heard", worker: worker.id }));
        }
        if (effect.type === "end-input") {
          worker.isInputOver = true;
          return this.#endIfIdle(worker);
        }
        if (effect.signal === "TERM" && !worker.temper.heedsTerm) return;
        this.#later(worker, 1, () => this.#end(worker, { code: null, signal: "SIGKILL" }));
      }
    }
  }

  // ---- processes ----

  #temper(): Temper {
    const random = this.#random;
    if (this.#isFaulty && this.#isBroken) return { ...WELL, lifeMs: randomBetween(random, 1, 60) };
    if (!this.#isFaulty || random.next() < 0.5) return WELL;
    return {
      readyMs: random.next() < 0.1 ? Infinity : randomBetween(random, 1, 300),
      lifeMs: sample(random, [5, 300, 2_000, 20_000, 70_000, Infinity], 1)[0]! * random.next(),
      workMs: randomBetween(random, 1, 300),
      stuckShare: random.next() < 0.5 ? 0 : 0.1,
      heedsPing: random.next() < 0.8,
      heedsEnd: random.next() < 0.8,
      heedsTerm: random.next() < 0.8,
    };
  }

  #spawn(id: WorkerNumber): void {
    this.#started++;
    if (this.#isFaulty && this.#random.next() < 0.05) {
      return this.#give({ type: "not-spawned", worker: id, reason: "there is no such program" });
    }
    const temper = this.#temper();
    const worker: SimWorker = {
      id,
      temper,
      calls: new Set(),
      isInputOver: false,
      wasStalled: false,
    };
    this.#workers.set(id, worker);
    this.#give({ type: "spawned", worker: id, pid: 1_000 + id });
    this.#later(worker, temper.lifeMs, () => this.#end(worker, { code: 1, signal: null }));
    if (this.#options.protocol === "messages") {
      const isPinged = this.#random.next() < 0.5;
      const takesAhead = this.#sendsAhead && this.#random.next() < 0.9;
      if (this.#sendsAhead) worker.handlers = this.#handlersOf(worker);
      this.#later(worker, temper.readyMs, () => {
        this.#arrive({ type: "ready", worker: id, isPinged, takesAhead });
      });
    }
  }

  #later(worker: SimWorker, delay: Millis, run: () => void): void {
    if (delay === Infinity) return;
    this.#world.after(delay, () => {
      if (this.#workers.get(worker.id) === worker) run();
    });
  }

  #handlersOf(worker: SimWorker): AheadWorker {
    const random = this.#random;
    return new AheadWorker(this.#options.concurrency, sample(random, RECALL_TIMES, 1)[0]!, {
      start: (call) => {
        this.#watch.started(call);
        // A worker that gets stuck too soon is never sent a call ahead.
        if (random.next() < worker.temper.stuckShare / 10) return Infinity;
        return Math.max(random.next(), (this.#slowUntil.get(call) ?? 0) - this.#world.now);
      },
      after: (delayMs, run) => this.#later(worker, delayMs, run),
      answer: (call) => this.#answer(worker, call),
      giveBack: (ids) => {
        for (const call of ids) worker.calls.delete(call);
        const calls = ids.map((call) => ({ call, priority: USUAL_PRIORITY }));
        this.#arrive({ type: "returned", worker: worker.id, calls });
        this.#endIfIdle(worker);
      },
    });
  }

  #work(worker: SimWorker, call: CallNumber, isAhead = false): void {
    worker.calls.add(call);
    if (worker.handlers !== undefined) return worker.handlers.dispatch(call, isAhead);
    const { workMs, stuckShare } = worker.temper;
    if (this.#random.next() < stuckShare) return;
    this.#later(worker, workMs * randomBetween(this.#random, 0.1, 2), () => {
      this.#answer(worker, call);
    });
  }

  #answer(worker: SimWorker, call: CallNumber): void {
    worker.calls.delete(call);
    this.#arrive({ type: "answered", worker: worker.id, call });
    this.#endIfIdle(worker);
  }

  #endIfIdle(worker: SimWorker): void {
    if (!worker.isInputOver || !worker.temper.heedsEnd || worker.calls.size > 0) return;
    this.#later(worker, 2, () => this.#end(worker, { code: 0, signal: null }));
  }

  #end(worker: SimWorker, how: ProgramEnd): void {
    this.#workers.delete(worker.id);
    this.#arrive({ type: "ended", worker: worker.id, how });
  }

  // ---- callers, operators and chance ----

  #call(): void {
    const random = this.#random;
    if (this.#sendsAhead) {
      const gapMs = this.#isFaulty || this.#requests.has("reload") ? 1_000 : 10_000;
      this.#world.after(randomBetween(random, 0, gapMs), () => this.#call());
      return this.#burst(this.#isFaulty ? sample(random, [0, 0, 0, 60, 60, 6_000], 1)[0]! : 1_000);
    }
    this.#world.after(randomBetween(random, 0, this.#isFaulty ? 100 : 300), () => this.#call());
    if (this.#options.protocol === "none") return;
    const burst = this.#isFaulty && random.next() < 0.05 ? 40 : 1;
    for (let i = 0; i < burst; i++) {
      const call = ++this.#lastCall;
      const timeoutMs = this.#isFaulty ? randomBetween(random, 0, 3_000) : 5_000;
      this.#arrive({ type: "call", call, deadline: this.#world.now + timeoutMs });
      if (!this.#isFaulty || random.next() > 0.1) continue;
      const patienceMs = randomBetween(random, 0, 500);
      this.#world.after(patienceMs, () => this.#arrive({ type: "cancel", call }));
    }
  }

  /** Makes many short calls at once, behind one that takes up to `slowMs`. */
  #burst(slowMs: Millis): void {
    const random = this.#random;
    const { now } = this.#world;
    this.#slowUntil.set(this.#lastCall + 1, now + slowMs * random.next());
    for (let left = 1 + randomBelow(random, 30); left > 0; left--) {
      const call = ++this.#lastCall;
      const isHurried = this.#isFaulty && !this.#slowUntil.has(call) && random.next() < 0.2;
      const deadline = now + (isHurried ? 3_000 * random.next() ** 4 : 8_000);
      this.#arrive({ type: "call", call, deadline, service: "a", isPlain: random.next() < 0.98 });
      if (!this.#isFaulty || random.next() > 0.03) continue;
      this.#world.after(randomBetween(random, 0, 30), () => this.#arrive({ type: "cancel", call }));
    }
  }

  #operate(type: "start" | "stop" | "leave" | "restart" | "reload"): void {
    if (this.#sendsAhead) this.#burst(type === "stop" || type === "leave" ? 6_000 : 0);
    this.#arrive({ type });
  }

  #disturb(): void {
    if (!this.#isFaulty || this.#isBroken) return;
    const random = this.#random;
    this.#world.after(randomBetween(random, 10, 3_000), () => this.#disturb());
    const worker = sample(random, [...this.#workers.values()], 1)[0];
    switch (randomBelow(random, 17)) {
      case 16:
        // Whoever goes on first reads what waits.
        if (this.#world.now < this.#pausedUntil + 200) return;
        this.#pausedUntil = this.#world.now + randomBetween(random, 0, 20_000);
        return;
      case 0:
      case 1:
        return this.#operate("reload");
      case 2:
        return this.#operate("restart");
      case 3:
        this.#operate("stop");
        return this.#world.after(randomBetween(random, 0, 6_000), () => this.#operate("start"));
      case 4:
        return this.#operate("start");
      case 5: {
        const fewest = 1 + randomBelow(random, 3);
        return this.#arrive({ type: "scale", workers: [fewest, fewest + randomBelow(random, 3)] });
      }
    }
    if (worker === undefined) return;
    const { id } = worker;
    switch (randomBelow(random, 6)) {
      case 0:
        return this.#end(worker, { code: null, signal: "SIGKILL" });
      case 1:
        worker.wasStalled = true;
        this.#arrive({ type: "stalled", worker: id });
        if (random.next() < 0.3) return;
        return this.#later(worker, randomBetween(random, 1, 2_000), () => {
          this.#arrive({ type: "writable", worker: id });
        });
      case 2:
        return this.#arrive({ type: "memory", worker: id, residentBytes: 120 });
      case 3:
        return this.#arrive({ type: "memory", worker: id, residentBytes: 200 });
      case 4:
        return this.#arrive({ type: "faulty", worker: id, reason: "a line that is no JSON" });
      case 5:
        return this.#arrive({ type: "heard", worker: id });
    }
  }

  // ---- healing ----

  #heal(): void {
    this.#isFaulty = false;
    this.#operate("start");
    // What is left of the time of faults ends, or is hung, in this time.
    this.#world.advance(120_000);
    this.#operate("restart");
    this.#world.advance(20_000);
    const { workers } = this.#machine.program.view(this.#world.now);
    if (workers.some(({ state }) => state !== "ready")) fail("a healthy program is not all ready");
    const { lost } = this.#watch.outcomes;
    const { dropped } = this.#watch;
    this.#operate("reload");
    this.#world.advance(20_000);
    if (this.#watch.outcomes.lost > lost) fail("a reload of a healthy program loses calls");
    if (this.#watch.dropped > dropped) fail("a reload of a healthy program fails calls");
    if (this.#requests.size > 0) fail(`never done: ${[...this.#requests]}`);
    // The service must count as short again for the stop to find calls that wait at a worker.
    for (let i = 0; this.#sendsAhead && i < 3; i++) {
      this.#burst(0);
      this.#world.advance(100);
    }
    this.#operate(this.#sendsAhead && this.#random.next() < 0.5 ? "leave" : "stop");
    this.#world.advance(10_000);
    if (this.#watch.processes > 0) fail("a program that was stopped has processes");
    if (this.#watch.open > 0) fail(`${this.#watch.open} calls have no outcome`);
    if (this.#requests.size > 0) fail(`never done: ${[...this.#requests]}`);
  }
}

/** Runs one seed. With `sendsAhead`, it is a different run, of short calls. */
export function runSeed(seed: number, { sendsAhead = false } = {}): SimulationResult {
  return new Simulation(seed, sendsAhead).run(seed);
}
