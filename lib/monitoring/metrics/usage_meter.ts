import type { MachineUsage, Metric, Millis, Ports } from "../../base/core/mod.ts";
import { USAGE_REUSE_MS, USAGE_SHORTEST_MS, USAGE_STALE_MS, USAGE_WAIT_MS } from "./limits.ts";

/** Program names by the process id of each worker. */
type Workers = ReadonlyMap<number, string>;

interface ProgramUsage {
  /** The program's total CPU time. It never decreases, even when a worker is replaced. */
  cpuMs: Millis;
  memoryBytes: number;
}

interface Measurement extends MachineUsage {
  readonly at: Millis;
  readonly programs: ReadonlyMap<string, ProgramUsage>;
  /** The CPU time already added to `programs` for each worker's process tree, by process id. */
  readonly countedMs: ReadonlyMap<number, Millis>;
}

/** Measures the CPU and memory use of the host and its programs on demand, with a short cache. */
export class UsageMeter {
  readonly #ports: Pick<Ports, "clock" | "measureUsage">;
  readonly #staleMs: Millis;
  #latest: Measurement | undefined;
  /** The measurement before `#latest`, if it was recent enough to compute rates from. */
  #previous: Measurement | undefined;
  /** The measurement in flight. It stays set after a timeout, so that hung ones do not pile up. */
  #measuring: Promise<void> | undefined;
  #isOverdue = false;

  /** A measurement that is older than `staleMs` is neither reported nor used for a rate. */
  constructor(ports: Pick<Ports, "clock" | "measureUsage">, staleMs: Millis = USAGE_STALE_MS) {
    this.#staleMs = staleMs;
    this.#ports = ports;
  }

  /** Whether the measurement in flight has taken longer than `USAGE_WAIT_MS`. */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  /** The metrics of a recent measurement, or an empty array if none is available. */
  async metrics(workers: Workers): Promise<Metric[]> {
    // A CPU rate needs two measurements, so the first one is cached only briefly.
    const reuseMs = this.#previous === undefined ? USAGE_SHORTEST_MS : USAGE_REUSE_MS;
    if (this.#latestWithin(reuseMs) === undefined) {
      await (this.#measuring ?? this.#measure(workers));
    }
    const latest = this.#latestWithin(this.#staleMs);
    return latest === undefined ? [] : [...metricsOf(latest, this.#previous)];
  }

  #latestWithin(ageMs: Millis): Measurement | undefined {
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
      const countedMs = cpuBaselinesOf(usage, this.#latest);
      this.#previous = this.#latestWithin(this.#staleMs);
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
 * The baseline from which each process tree's next CPU increase is counted: the higher of its last
 * two readings. A tree's total dips between a child's exit and its reaping, and the rebound must
 * not count as new work. If a child is orphaned, the drop is permanent, so a second low reading
 * lowers the baseline.
 */
function cpuBaselinesOf(
  { trees }: MachineUsage,
  before: Measurement | undefined,
): Map<number, Millis> {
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
  { at, cpu, memory, needsReboot, needsRestart, programs }: Measurement,
  before: Measurement | undefined,
): Iterable<Metric> {
  if (needsReboot !== undefined) yield ["muster_host_reboot_required", Number(needsReboot)];
  if (needsRestart !== undefined) yield ["muster_host_restart_required", Number(needsRestart)];
  if (memory !== undefined) {
    yield ["muster_host_memory_bytes", memory.bytes];
    yield ["muster_host_memory_available_bytes", memory.availableBytes];
  }
  if (cpu !== undefined) {
    yield ["muster_host_cpu_cores", cpu.cores];
    yield ["muster_host_cpu_seconds_total", cpu.busyMs / 1_000];
    // If the core count has changed, the readings may be from different cgroups, and give no rate.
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
