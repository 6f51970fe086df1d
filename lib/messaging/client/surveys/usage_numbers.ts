/** Extracts the CPU, memory and disk usage of hosts and programs from a member's metrics. */
import type { MetricSample } from "../../../base/wire/mod.ts";

/**
 * The capacity and usage of a member's host, within its cgroup's limits. Unreported values are
 * `null`.
 */
export interface HostNumbers {
  /** The number of CPU cores, which a CPU quota can make fractional. */
  readonly cores: number | null;
  /** Cores in use. `null` until the member has been polled twice. */
  readonly cpu: number | null;
  /** The size of its memory. */
  readonly memoryBytes: number | null;
  /** Memory that is free, or holds caches that the kernel can drop. */
  readonly availableMemoryBytes: number | null;
  /** The size of the data directory's disk. */
  readonly diskBytes: number | null;
  /** Free space on that disk. */
  readonly freeDiskBytes: number | null;
}

/** What a program's workers and their subprocesses use on one member. */
export interface ProgramNumbers {
  /** The program's name. */
  readonly program: string;
  /** The member's name. */
  readonly member: string;
  /** Cores in use. `null` until the member has been polled twice. */
  readonly cpu: number | null;
  /** Resident memory. */
  readonly memoryBytes: number;
}

/** The host's usage, given a lookup of metrics; `undefined` if the member reports none of it. */
export function hostNumbers(valueOf: (metric: string) => number | null): HostNumbers | undefined {
  const host: HostNumbers = {
    cores: valueOf("muster_host_cpu_cores"),
    cpu: valueOf("muster_host_cpu_used_cores"),
    memoryBytes: valueOf("muster_host_memory_bytes"),
    availableMemoryBytes: valueOf("muster_host_memory_available_bytes"),
    diskBytes: valueOf("muster_disk_size_bytes"),
    freeDiskBytes: valueOf("muster_disk_free_bytes"),
  };
  return Object.values(host).some((value) => value !== null) ? host : undefined;
}

/** The shares of a host's CPU, memory and disk that are in use, from 0 to 1. */
export function hostShares(
  host: HostNumbers | undefined,
): Record<"cpu" | "memory" | "disk", number | null> {
  const used = (free?: number | null, all?: number | null): number | null =>
    typeof free === "number" && all ? 1 - free / all : null;
  return {
    cpu: host?.cores && host.cpu !== null ? host.cpu / host.cores : null,
    memory: used(host?.availableMemoryBytes, host?.memoryBytes),
    disk: used(host?.freeDiskBytes, host?.diskBytes),
  };
}

/** The usage of each program that appears in a member's metrics. */
export function programNumbers(member: string, samples: readonly MetricSample[]): ProgramNumbers[] {
  const valuesOf = (metric: string): [program: string, value: number][] =>
    samples.filter(({ name }) => name === metric)
      .map(({ labels, value }) => [String(labels["program"]), Number(value)]);
  const cpus = new Map(valuesOf("muster_program_cpu_used_cores"));
  return valuesOf("muster_program_memory_bytes")
    .map(([program, memoryBytes]) => ({
      program,
      member,
      cpu: cpus.get(program) ?? null,
      memoryBytes,
    }));
}
