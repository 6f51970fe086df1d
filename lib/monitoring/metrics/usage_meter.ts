import type { MachineUsage, Metric, Millis, Ports } from "../../base/core/mod.ts";
import { USAGE_REUSE_MS, USAGE_SHORTEST_MS, USAGE_STALE_MS, USAGE_WAIT_MS } from "./limits.ts";

/** Program names by the process id of each worker. */
type Workers = ReadonlyMap<number, string>;

interface ProgramUsage {
  /** Never decreases, also when a worker is replaced. */
  cpuMs: Millis;
  memoryBytes: number;
}

interface Measurement extends MachineUsage {
  readonly at: Millis;
  readonly programs: ReadonlyMap<string, ProgramUsage>;
  /** The CPU time of each tree that has been counted already, by process id. */
  readonly countedMs: ReadonlyMap<number, Millis>;
}

/** The CPU and memory of the host and its programs. It measures only when it is asked. */
export class UsageMeter {
  readonly #ports: Pick<Ports, "clock" | "measureUsage">;
  #latest: Measurement | undefined;
  /** The one before the latest, if it was recent enough for rates. */
  #previous: Measurement | undefined;
  /** Set until the measurement ends, even after the wait for it has, so that none pile up. */
  #measuring: Promise<void> | undefined;
  #isOverdue = false;

  constructor(ports: Pick<Ports, "clock" | "measureUsage">) {
    this.#ports = ports;
  }

  /** Whether a measurement has outlasted the wait for it. */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  /** Recent figures; none where nothing can be measured. */
  async metrics(workers: Workers): Promise<Metric[]> {
    const reuseMs = this.#previous === undefined ? USAGE_SHORTEST_MS : USAGE_REUSE_MS;
    if (this.#within(reuseMs) === undefined) await (this.#measuring ?? this.#measure(workers));
    const latest = this.#within(USAGE_STALE_MS);
    return latest === undefined ? [] : [...metricsOf(latest, this.#previous)];
  }

  #within(ageMs: Millis): Measurement | undefined {
    const latest = this.#latest;
    return latest && this.#ports.clock.now() - latest.at < ageMs ? latest : undefined;
  }

  #measure(workers: Workers): Promise<void> | undefined {
    const { clock, measureUsage } = this.#ports;
    if (measureUsage === undefined) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    const deadline = clock.setTimer(USAGE_WAIT_MS, () => {
      this.#isOverdue = true;
      resolve();
    });
    this.#measuring = promise;
    measureUsage([...workers.keys()], (usage) => {
      const programs = programsOf(workers, usage, this.#latest);
      const countedMs = countedOf(usage, this.#latest);
      this.#previous = this.#within(USAGE_STALE_MS);
      this.#latest = { ...usage, programs, countedMs, at: clock.now() };
      this.#isOverdue = false;
      this.#measuring = undefined;
      deadline.cancel();
      resolve();
    });
    return promise;
  }
}

/**
 * An exited child's time leaves its tree until the parent reaps it, and must not count again then.
 * An orphan's time never returns, so a decrease is accepted when the next measurement confirms it.
 */
function countedOf({ trees }: MachineUsage, before: Measurement | undefined): Map<number, Millis> {
  const countedMs = new Map<number, Millis>();
  for (const [pid, { cpuMs }] of trees) {
    countedMs.set(pid, Math.max(cpuMs, before?.trees.get(pid)?.cpuMs ?? 0));
  }
  return countedMs;
}

function programsOf(
  workers: Workers,
  { trees }: MachineUsage,
  before: Measurement | undefined,
): Map<string, ProgramUsage> {
  const programs = new Map<string, ProgramUsage>();
  for (const [pid, name] of workers) {
    const tree = trees.get(pid);
    if (tree === undefined) continue;
    const program = programs.get(name) ??
      { cpuMs: before?.programs.get(name)?.cpuMs ?? 0, memoryBytes: 0 };
    program.cpuMs += Math.max(0, tree.cpuMs - (before?.countedMs.get(pid) ?? 0));
    program.memoryBytes += tree.residentBytes;
    programs.set(name, program);
  }
  return programs;
}

function* metricsOf(
  { at, cpu, memory, programs }: Measurement,
  before: Measurement | undefined,
): Iterable<Metric> {
  if (memory !== undefined) {
    yield ["muster_host_memory_bytes", memory.bytes];
    yield ["muster_host_memory_available_bytes", memory.availableBytes];
  }
  if (cpu !== undefined) {
    yield ["muster_host_cpu_cores", cpu.cores];
    yield ["muster_host_cpu_seconds_total", cpu.busyMs / 1_000];
    // With another quota, the time may be that of another cgroup.
    if (before?.cpu?.cores === cpu.cores) {
      const used = Math.max(0, cpu.busyMs - before.cpu.busyMs) / (at - before.at);
      yield ["muster_host_cpu_used_cores", Math.min(used, cpu.cores)];
    }
  }
  for (const [program, { cpuMs, memoryBytes }] of programs) {
    yield ["muster_program_memory_bytes", memoryBytes, { program }];
    yield ["muster_program_cpu_seconds_total", cpuMs / 1_000, { program }];
    const earlier = before?.programs.get(program);
    if (before === undefined || earlier === undefined) continue;
    const used = (cpuMs - earlier.cpuMs) / (at - before.at);
    yield ["muster_program_cpu_used_cores", Math.min(used, cpu?.cores ?? Infinity), { program }];
  }
}
