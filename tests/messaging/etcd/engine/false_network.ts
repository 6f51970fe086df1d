import {
  type Clock,
  type Millis,
  type Random,
  randomBetween,
  type Timer,
} from "../../../../lib/base/core/mod.ts";

/** What happens to requests and streams on their way; chances from 0 to 1. */
export interface EtcdFaults {
  /** A request never arrives. */
  readonly lostRequest: number;
  /** A request is done, and its answer never arrives. */
  readonly lostAnswer: number;
  /** A request arrives `lateMs` later than others: perhaps when nobody waits for it any more. */
  readonly late: number;
  /** A request arrives a second time, `lateMs` later. */
  readonly doubled: number;
  /** The stream breaks instead of carrying a message. */
  readonly brokenStream: number;
  /** Milliseconds that each way takes, from and to. */
  readonly delayMs: readonly [Millis, Millis];
  /** Milliseconds that a late or doubled request takes more, from and to. */
  readonly lateMs: readonly [Millis, Millis];
}

/** All goes well, at once. */
export const NO_FAULTS: EtcdFaults = {
  lostRequest: 0,
  lostAnswer: 0,
  late: 0,
  doubled: 0,
  brokenStream: 0,
  delayMs: [0, 0],
  lateMs: [100, 5_000],
};

/** What is under way to an etcd and back, by the clock and by chance. */
export class Deliveries {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #faults: () => EtcdFaults;
  readonly #timers = new Set<Timer>();
  /** What waits for an etcd that is stopped; absent while it runs. */
  #waiting: (() => void)[] | undefined;

  constructor(clock: Clock, random: Random, faults: () => EtcdFaults) {
    this.#clock = clock;
    this.#random = random;
    this.#faults = faults;
  }

  /** Whether a fault of that chance happens now. */
  happens(fault: "lostRequest" | "lostAnswer" | "late" | "doubled" | "brokenStream"): boolean {
    const chance = this.#faults()[fault];
    return chance > 0 && this.#random.next() < chance;
  }

  /** Milliseconds of one way, or those that a late request takes more. */
  draw(which: "delayMs" | "lateMs"): Millis {
    const [from, to] = this.#faults()[which];
    return from === to ? from : randomBetween(this.#random, from, to);
  }

  /** Does something when so much time has passed, and not before this turn is over. */
  later(delay: Millis, work: () => void): void {
    const timer = delay > 0
      ? this.#clock.setTimer(delay, () => this.#take(timer, work))
      : { cancel() {} };
    this.#timers.add(timer);
    if (delay <= 0) queueMicrotask(() => this.#take(timer, work));
  }

  /** Has etcd do something, as soon as it runs. */
  arrive(work: () => void): void {
    if (this.#waiting === undefined) work();
    else this.#waiting.push(work);
  }

  pause(): void {
    this.#waiting ??= [];
  }

  resume(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const work of waiting) work();
  }

  /** Nothing that is under way arrives. */
  clear(): void {
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    if (this.#waiting !== undefined) this.#waiting = [];
  }

  #take(timer: Timer, work: () => void): void {
    if (this.#timers.delete(timer)) work();
  }
}

/** One way of a stream: whatever takes how long, its messages stay in order. */
export class Lane {
  readonly #deliveries: Deliveries;
  readonly #queue: (() => void)[] = [];

  constructor(deliveries: Deliveries) {
    this.#deliveries = deliveries;
  }

  push(work: () => void): void {
    this.#queue.push(work);
    this.#deliveries.later(this.#deliveries.draw("delayMs"), () => this.#queue.shift()?.());
  }
}
