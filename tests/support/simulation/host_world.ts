import {
  type Clock,
  type Link,
  type Message,
  type Millis,
  type Random,
  randomBelow,
  randomBetween,
  SeededRandom,
  type Timer,
} from "../../../lib/base/core/mod.ts";
import {
  type Conditions,
  DriftingClock,
  SimProcess,
  SimWorld,
  type Sleeper,
} from "../../../lib/base/simulation/mod.ts";

/** Added to a timer's delay, so that rounding never makes it fire early. */
const TIMER_MARGIN_MS = 1e-6;
/** Milliseconds since 1970 at which simulated time begins. */
export const WALL_EPOCH_MS = 1_790_000_000_000;
/** Ephemeral ports start after this one. */
const EPHEMERAL_PORT = 40_000;

/** The queue of connections at a listener. */
export interface Backlog {
  /** A connection was established. */
  add(link: Link): void;
  /** A connection was reset before it was accepted. */
  died(): void;
}

/** A deferred action. */
interface Waiting {
  readonly at: Millis;
  readonly run: () => void;
}

/** A simulated world of hosts, whose processes use it through `Ports`. */
export class HostWorld extends SimWorld {
  /**
   * Whether received messages are parsed from JSON. Otherwise the receiver gets the sender's
   * object, which is faster, and equivalent as long as neither mutates it.
   */
  readonly isDecoding: boolean;
  /** Called with every message sent. */
  onMessage: (from: HostProcess, message: Message) => void = () => {};
  /** The latest process on each host. */
  readonly #processes = new Map<string, HostProcess>();
  #lastId = 0;
  #lastPort = EPHEMERAL_PORT;

  /** Starts without processes. */
  constructor(random: Random, conditions: Partial<Conditions> = {}, isDecoding = true) {
    super(random, conditions);
    this.isDecoding = isDecoding;
  }

  /** Starts a process on a host, as the next generation if it had one before. */
  boot(number: number): HostProcess {
    const host = hostOf(number);
    const generation = (this.#processes.get(host)?.generation ?? -1) + 1;
    const random = new SeededRandom(randomBelow(this.random, 2 ** 32));
    const clock = {
      offset: randomBetween(this.random, 0, 1e6),
      rate: 1 + randomBetween(this.random, -1e-4, 1e-4),
    };
    const process = new HostProcess(this, { number, host, generation }, random, clock);
    this.#processes.set(host, process);
    return process;
  }

  /** The latest process on a host. */
  processAt(host: string): HostProcess | undefined {
    return this.#processes.get(host);
  }

  /** An unused port. */
  nextPort(): number {
    return ++this.#lastPort;
  }

  /** A UUID of version 7, greater than all before. */
  nextId(): string {
    const last = (++this.#lastId).toString(16).padStart(12, "0");
    return `01900000-0000-7000-8000-${last}`;
  }

  /** Called with each step that must be deterministic. Override it to compare runs. */
  trace(_text: string): void {}
}

/**
 * One process, with its view of the world.
 *
 * A disk sync blocks it like a system call: incoming events wait, and its output after the sync
 * takes effect only when the sync returns, or never if it dies first.
 */
export class HostProcess extends SimProcess {
  /** Where it runs. */
  readonly world: HostWorld;
  /** The address of its machine. */
  readonly host: string;
  /** Its random number generator. */
  readonly random: Random;
  /** Its clock. */
  readonly clock: HostClock;
  /** Where it listens, by port. */
  readonly listeners: Map<number, Backlog> = new Map();
  /** Its open connections, which are reset when it is killed. */
  readonly links: Set<{ orphan(): void }> = new Set();
  /** Called when it dies. */
  onDeath: () => void = () => {};
  #diskBusyUntil: Millis = 0;
  /** Output held back by a sync in progress, in order. */
  readonly #outbox: Waiting[] = [];
  #dieInSync: (() => void) | undefined;

  /** Use {@linkcode HostWorld.boot}. */
  constructor(
    world: HostWorld,
    identity: { number: number; host: string; generation: number },
    random: Random,
    clock: { offset: Millis; rate: number },
  ) {
    super(world, identity.number, identity.generation);
    this.world = world;
    this.host = identity.host;
    this.random = random;
    this.clock = new HostClock(this, clock.offset, clock.rate);
  }

  /** Whether it waits for its disk. */
  get isSyncing(): boolean {
    return this.blockedUntil > this.world.now;
  }

  /** The time as its code sees it, which includes any sync that it has started. */
  get time(): Millis {
    return Math.max(this.world.now, this.blockedUntil);
  }

  /** Delivers an event: now, once the process can run, or never if it is dead. */
  override perform(run: () => void): void {
    if (this.isDead) return;
    super.perform(run, this.slowMs === 0 ? 0 : this.slowMs * this.world.random.next());
  }

  /** Whether its output takes effect at once, with no sync ahead of it. */
  get actsNow(): boolean {
    return !this.isDead && !this.isSyncing && this.#outbox.length === 0;
  }

  /** Performs an output: now, or when the preceding sync returns. */
  emit(run: () => void): void {
    if (this.actsNow) run();
    else this.#outbox.push({ at: this.blockedUntil, run });
  }

  /** Syncs its disk, blocking if `isAwaited`. Returns the start and end; syncs never overlap. */
  sync(durationMs: Millis, isAwaited = true): { from: Millis; to: Millis } {
    const { world } = this;
    const from = Math.max(this.time, this.#diskBusyUntil);
    const to = from + durationMs;
    this.#diskBusyUntil = to;
    if (isAwaited) {
      this.blockedUntil = to;
      world.at(to, () => this.goOn());
    }
    const die = this.#dieInSync;
    this.#dieInSync = undefined;
    if (die !== undefined) world.at(from + durationMs * world.random.next(), die);
    return { from, to };
  }

  /** Makes it die during its next sync, or after `withinMs` at the latest. */
  dieInSync(how: "kill" | "silence", withinMs: Millis): void {
    const die = () => this[how]();
    this.#dieInSync = die;
    this.world.after(withinMs, die);
  }

  /** kill -9: the system closes its links and listeners. */
  kill(): void {
    if (!this.end("killed")) return;
    for (const link of this.links) link.orphan();
  }

  /** Its machine loses power. */
  silence(): void {
    this.end("silent");
  }

  /** Ends it, discarding the output that was held back. */
  override end(how: "killed" | "silent"): boolean {
    if (!super.end(how)) return false;
    this.listeners.clear();
    this.onDeath();
    return true;
  }

  /** Releases output held back by a finished sync before delivering new events. */
  protected override goOn(): void {
    const { now } = this.world;
    while (this.isRunning && (this.#outbox[0]?.at ?? Infinity) <= now) this.#outbox.shift()?.run();
    super.goOn();
  }
}

/** The clock of one process: it may run fast or slow, and jump. */
export class HostClock extends DriftingClock implements Clock {
  readonly #process: HostProcess;
  readonly #rate: number;
  #wallOffset = 0;

  /** Creates the clock of `process`. */
  constructor(process: HostProcess, offset: Millis, rate: number) {
    super(offset, rate);
    this.#process = process;
    this.#rate = rate;
  }

  /** The monotonic time. */
  now(): Millis {
    return this.localTime(this.#process.time);
  }

  /** The wall time, in milliseconds since 1970. */
  wallTime(): number {
    return WALL_EPOCH_MS + this.#process.time + this.#wallOffset;
  }

  /** Fires once, after the delay and when the process can run. */
  setTimer(delay: Millis, callback: () => void): Timer {
    const timer = new HostTimer(this.#process, callback);
    const { world, time } = this.#process;
    const waitMs = time - world.now + Math.max(0, delay) / this.#rate + TIMER_MARGIN_MS;
    world.after(waitMs, timer);
    return timer;
  }

  /** Shifts the wall clock. */
  setWall(byMs: number): void {
    this.#wallOffset += byMs;
  }
}

class HostTimer implements Timer, Sleeper {
  readonly #process: HostProcess;
  /** Cleared on cancel, since the timer may stay queued for long. */
  #callback: (() => void) | undefined;

  constructor(process: HostProcess, callback: () => void) {
    this.#process = process;
    this.#callback = callback;
  }

  cancel(): void {
    this.#callback = undefined;
  }

  /**
   * A blocked process may still cancel the timer. A cancelled one counts as an event too, since the
   * run of a seed depends on the promise turns that follow each event.
   */
  wake(): boolean {
    if (this.#callback !== undefined) this.#process.perform(() => this.#callback?.());
    return true;
  }
}

/** The address of a machine. */
export function hostOf(number: number): string {
  return `10.0.${number >> 8}.${number & 255}`;
}
