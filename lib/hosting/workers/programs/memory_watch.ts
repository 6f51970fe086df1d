import {
  type Clock,
  ClusterError,
  type Millis,
  type Processes,
  type Timer,
  type UsageOfGroups,
} from "../../../base/core/mod.ts";
import {
  MEMORY_BURST_BYTES_PER_MS,
  MEMORY_GROWING_LOOK_MS,
  MEMORY_LOOK_MS,
  MEMORY_STEADY_LOOK_MS,
} from "../limits.ts";
import { MEMORY_KILL_PERCENT, type ProgramInput, type WorkerNumber } from "../supervision/mod.ts";

/** A program with a memory limit. */
export interface BoundedProgram {
  /** The process ids of its workers. */
  readonly pids: ReadonlyMap<WorkerNumber, number>;
  /** Feeds its supervision state machine. */
  input(input: ProgramInput): void;
}

/**
 * Reports workers' memory use to their programs. A check spawns a process, so one covers all
 * programs, and the next is due only when some worker could have outgrown its limit.
 */
export class MemoryWatch {
  readonly #clock: Clock;
  readonly #processes: Processes;
  /** The programs, with their limits in bytes. */
  readonly #programs = new Map<BoundedProgram, number>();
  /** The workers that have been over their limit, by process id, until they have ended. */
  readonly #oversized = new Map<number, BoundedProgram>();
  #previous: { readonly at: Millis; readonly usage: UsageOfGroups } = { at: 0, usage: new Map() };
  #next: { readonly at: Millis; readonly timer: Timer } | undefined;
  #isLooking = false;
  #isStopped = false;

  constructor(clock: Clock, processes: Processes) {
    this.#clock = clock;
    this.#processes = processes;
  }

  /** Watches a program until it has no workers. Call it for each new worker. */
  add(program: BoundedProgram, limitBytes: number): void {
    this.#programs.set(program, limitBytes);
    // The check in flight schedules the next one.
    if (!this.#isLooking) this.#lookWithin(MEMORY_STEADY_LOOK_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#next?.timer.cancel();
  }

  #lookWithin(ms: Millis): void {
    const at = this.#clock.now() + ms;
    if (this.#next !== undefined && this.#next.at <= at) return;
    this.#next?.timer.cancel();
    this.#next = { at, timer: this.#clock.setTimer(ms, () => this.#look()) };
  }

  #look(): void {
    this.#next = undefined;
    this.#killRemains();
    for (const program of this.#programs.keys()) {
      if (program.pids.size === 0) this.#programs.delete(program);
    }
    const leaders = [...this.#programs.keys()].flatMap(({ pids }) => [...pids.values()]);
    if (leaders.length === 0) return;
    const at = this.#clock.now();
    this.#isLooking = true;
    this.#processes.usage(leaders, (usage) => {
      this.#isLooking = false;
      if (this.#isStopped) return;
      const waitMs = usage instanceof ClusterError ? MEMORY_STEADY_LOOK_MS : this.#tell(at, usage);
      // On a busy machine the check itself takes long, while the workers go on growing.
      this.#lookWithin(Math.max(MEMORY_GROWING_LOOK_MS, at + waitMs - this.#clock.now()));
    });
  }

  /** A child that has left its group would keep its memory, and each new worker would add one. */
  #killRemains(): void {
    for (const [pid, { pids }] of this.#oversized) {
      if ([...pids.values()].includes(pid)) continue;
      this.#oversized.delete(pid);
      void this.#processes.killRemains?.(pid);
    }
  }

  /** Reports a check that began `at`. Returns the time from then to the next one. */
  #tell(at: Millis, usage: UsageOfGroups): Millis {
    const previous = this.#previous;
    this.#previous = { at, usage };
    let waitMs = MEMORY_LOOK_MS;
    for (const [program, limitBytes] of this.#programs) {
      for (const [worker, pid] of program.pids) {
        const residentBytes = usage.get(pid)?.residentBytes;
        if (residentBytes === undefined) {
          waitMs = Math.min(waitMs, MEMORY_STEADY_LOOK_MS);
          continue;
        }
        const before = previous.usage.get(pid)?.residentBytes;
        const bytesPerMs = before === undefined
          ? residentBytes / MEMORY_STEADY_LOOK_MS
          : (residentBytes - before) / (at - previous.at);
        waitMs = Math.min(waitMs, safeMs(residentBytes, bytesPerMs, limitBytes));
        if (residentBytes > limitBytes) this.#oversized.set(pid, program);
        program.input({ type: "memory", worker, residentBytes });
      }
    }
    return waitMs;
  }
}

/**
 * How long a worker can go unchecked: until a sudden burst would get it killed, or until twice its
 * present growth would take it over the next threshold.
 */
function safeMs(residentBytes: number, bytesPerMs: number, limitBytes: number): Millis {
  const fatalBytes = MEMORY_KILL_PERCENT / 100 * limitBytes;
  const burstMs = (fatalBytes - residentBytes) / MEMORY_BURST_BYTES_PER_MS;
  const steadyMs = Math.max(MEMORY_STEADY_LOOK_MS, burstMs);
  if (bytesPerMs <= 0) return steadyMs;
  const untilMs = (bytes: number) => (bytes - residentBytes) / (2 * bytesPerMs);
  return residentBytes <= limitBytes
    ? Math.min(steadyMs, untilMs(limitBytes))
    : Math.min(burstMs, untilMs(fatalBytes));
}
