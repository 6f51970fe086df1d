import { type Millis, randomBetween, sample } from "../../lib/base/core/mod.ts";
import type { Script, Scripts, ScriptWorld } from "../support/simulation/mod.ts";
import type { CallLedger } from "./call_ledger.ts";

/** How the programs of a world behave from now on. */
export interface Mood {
  /** Whether they may crash, hang, answer late, print garbage, or not read. */
  isOdd: boolean;
}

/** Bytes that a worker has at first, and that it loses with each call. */
const MEMORY_BYTES = 10_000_000;
const LEAK_BYTES = 2_000_000;

/** From a signal to the end of a daemon. */
const LAST_WORK_MS: Millis = 400;

/** What one process does. */
interface Habits {
  readonly readyMs: Millis;
  readonly workMs: Millis;
  readonly lifeMs: Millis;
  /** Of so many calls one is never answered. */
  readonly stuckShare: number;
  readonly isTalkative: boolean;
  readonly heedsEnd: boolean;
}

const GOOD: Habits = {
  readyMs: 50,
  workMs: 20,
  lifeMs: Infinity,
  stuckShare: 0,
  isTalkative: false,
  heedsEnd: true,
};

/** Programs for the machines of a simulated world, each process with habits of its own. */
export function oddPrograms(mood: Mood, ledger: CallLedger): Scripts {
  const habitsOf = ({ random }: ScriptWorld): Habits => {
    if (!mood.isOdd || random.next() < 0.6) return GOOD;
    return {
      readyMs: random.next() < 0.1 ? Infinity : randomBetween(random, 1, 500),
      workMs: randomBetween(random, 1, 500),
      lifeMs: sample(random, [20, 2_000, 20_000, Infinity], 1)[0]! * random.next(),
      stuckShare: random.next() < 0.3 ? 0.05 : 0,
      isTalkative: random.next() < 0.3,
      heedsEnd: random.next() < 0.8,
    };
  };
  return {
    messages: (world) => new MessageWorker(world, habitsOf(world), ledger),
    plain: (world) => new PlainWorker(world, habitsOf(world), ledger),
    // It reads nothing, not even the end of its input, and has to put something in order.
    daemon: (world) => ({
      line() {},
      inputEnded() {},
      terminated() {
        world.after(randomBetween(world.random, 0, LAST_WORK_MS), () => world.exit(0));
      },
    }),
  };
}

/** Speaks the worker protocol, and holds its node to it. */
class MessageWorker implements Script {
  readonly #world: ScriptWorld;
  readonly #habits: Habits;
  readonly #ledger: CallLedger;
  /** Those that it has not answered. */
  readonly #calls = new Set<number>();
  #concurrency = 0;
  #isReady = false;
  #isDrained = false;
  #isInputOver = false;
  #served = 0;

  constructor(world: ScriptWorld, habits: Habits, ledger: CallLedger) {
    this.#world = world;
    this.#habits = habits;
    this.#ledger = ledger;
    if (habits.lifeMs < Infinity) world.after(habits.lifeMs, () => world.exit(1));
  }

  line(text: string): void {
    const message = JSON.parse(text);
    switch (message.type) {
      case "hello":
        this.#concurrency = message.concurrency;
        if (this.#habits.readyMs < Infinity) {
          this.#world.after(this.#habits.readyMs, () => this.#say({ type: "ready", ping: true }));
        }
        return;
      case "ping":
        return this.#say({ type: "pong" });
      case "drain":
        this.#isDrained = true;
        return;
      case "call":
        return this.#serve(message.id, message.body);
    }
  }

  residentBytes(): number {
    return MEMORY_BYTES + LEAK_BYTES * this.#served;
  }

  inputEnded(): void {
    this.#isInputOver = true;
    this.#endIfIdle();
  }

  #say(message: { type: string; [field: string]: unknown }): void {
    if (message.type === "ready") this.#isReady = true;
    if (this.#habits.isTalkative) this.#world.say("I print what I like");
    this.#world.say(JSON.stringify(message));
  }

  #serve(id: number, number: number): void {
    const { now, random } = this.#world;
    const what = `call ${number} reaches a worker`;
    this.#served++;
    if (!this.#isReady) this.#ledger.fail(`${what} that is not ready`);
    if (this.#isDrained) this.#ledger.fail(`${what} after "drain"`);
    this.#calls.add(id);
    if (this.#calls.size > this.#concurrency) this.#ledger.fail(`${what} that has no place for it`);
    this.#ledger.run(number, now);
    const { workMs, stuckShare } = this.#habits;
    if (random.next() < stuckShare) return;
    this.#world.after(workMs * randomBetween(random, 0.5, 1.5), () => {
      this.#calls.delete(id);
      this.#say({ type: "reply", id, body: number });
      this.#endIfIdle();
    });
  }

  #endIfIdle(): void {
    if (this.#isInputOver && this.#habits.heedsEnd && this.#calls.size === 0) this.#world.exit(0);
  }
}

/** Writes what it reads: a filter, which knows of no messages. */
class PlainWorker implements Script {
  readonly #world: ScriptWorld;
  readonly #habits: Habits;
  readonly #ledger: CallLedger;
  #isBusy = false;

  constructor(world: ScriptWorld, habits: Habits, ledger: CallLedger) {
    this.#world = world;
    this.#habits = habits;
    this.#ledger = ledger;
    if (habits.lifeMs < Infinity) world.after(habits.lifeMs, () => world.exit(1));
  }

  line(text: string): void {
    const { now, random } = this.#world;
    if (this.#isBusy) this.#ledger.fail(`call ${text} reaches a filter that is busy`);
    this.#isBusy = true;
    this.#ledger.run(Number(text), now);
    if (random.next() < this.#habits.stuckShare) return;
    this.#world.after(this.#habits.workMs, () => {
      this.#isBusy = false;
      // The line after the answer is nobody's.
      this.#world.say(...this.#habits.isTalkative ? [text, text] : [text]);
    });
  }
}
