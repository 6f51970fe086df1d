import { type Clock, ClusterError, type Processes, type Timer } from "../../core/mod.ts";
import { MEMORY_LOOK_MS } from "../limits.ts";
import type { ProgramInput, WorkerNumber } from "../supervision/mod.ts";

/** A program with a memory limit. */
export interface BoundedProgram {
  /** The process ids of its workers. */
  readonly pids: ReadonlyMap<WorkerNumber, number>;
  /** Feeds its supervision state machine. */
  input(input: ProgramInput): void;
}

/**
 * Periodically reports workers' memory use to their programs. One check covers all programs,
 * because it spawns a process.
 */
export class MemoryWatch {
  readonly #clock: Clock;
  readonly #processes: Processes;
  readonly #programs = new Set<BoundedProgram>();
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(clock: Clock, processes: Processes) {
    this.#clock = clock;
    this.#processes = processes;
  }

  /** Watches a program until it has no workers. */
  add(program: BoundedProgram): void {
    this.#programs.add(program);
    this.#timer ??= this.#clock.setTimer(MEMORY_LOOK_MS, () => this.#look());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #look(): void {
    for (const program of this.#programs) {
      if (program.pids.size === 0) this.#programs.delete(program);
    }
    const leaders = [...this.#programs].flatMap(({ pids }) => [...pids.values()]);
    this.#timer = undefined;
    if (leaders.length === 0) return;
    this.#processes.usage(leaders, (usage) => {
      if (this.#isStopped) return;
      for (const program of this.#programs) {
        // After a failed check, wait for the next one.
        if (!(usage instanceof ClusterError)) this.#tell(program, usage);
        this.add(program);
      }
    });
  }

  #tell(program: BoundedProgram, usage: ReadonlyMap<number, { residentBytes: number }>): void {
    for (const [worker, pid] of program.pids) {
      const residentBytes = usage.get(pid)?.residentBytes;
      if (residentBytes !== undefined) program.input({ type: "memory", worker, residentBytes });
    }
  }
}
