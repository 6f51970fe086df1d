import {
  ClusterError,
  diskMessageOf,
  type DiskSpace,
  type Metric,
  type Millis,
} from "../../../base/core/mod.ts";
import type { DiskReport, DiskRequest } from "../protocol/mod.ts";
import type { DiskDependencies } from "./dependencies.ts";
import {
  CHANGED_PERCENT,
  DISK_MEASURE_MS,
  LARGEST_ROWS,
  MEASURED_BELOW_PERCENT,
  OUTDATED_PERCENT,
  REUSE_FACTOR,
  STEADY_DISK_MS,
} from "./limits.ts";

interface Measurement {
  /** A failure is kept too, so that it is not repeated for every request. */
  readonly result: Omit<DiskReport, "ageMs"> | ClusterError;
  /** The disk's free space at the start. */
  readonly space: DiskSpace | undefined;
  readonly endedAt: Millis;
  readonly reusedUntil: Millis;
}

/** Serves `muster.disk`. It has no timer: only requests and metrics start a measurement. */
export class MemberDisk {
  readonly #dependencies: DiskDependencies;
  readonly #stopping = new AbortController();
  #last: Measurement | undefined;
  #inFlight: Promise<Measurement> | undefined;

  /** Measures nothing yet. */
  constructor(dependencies: DiskDependencies) {
    this.#dependencies = dependencies;
  }

  /** Serves one request. A measurement continues if its caller gives up, for the next caller. */
  async serve(request: DiskRequest): Promise<DiskReport | boolean> {
    if (request.op === "usage") {
      const { result, endedAt } = await this.#recent();
      if (result instanceof ClusterError) throw result;
      return { ...result, ageMs: Math.round(this.#dependencies.clock.now() - endedAt) };
    }
    const hadFiles = request.op === "delete-logs"
      ? await this.#dependencies.logs.delete(request.app)
      : await this.#emptyHome(request.app);
    this.#last = undefined;
    return hadFiles;
  }

  /** Imports the code that measures, which otherwise loads on first use. */
  preload(): Promise<unknown> {
    return import("./measure.ts");
  }

  /** The largest uses of a low disk, as last measured. Starts the next measurement if it is due. */
  *metrics(): Iterable<Metric> {
    const space = this.#space();
    if (space === undefined) return;
    if (!isLow(space.freeBytes, space.bytes) && !isLow(space.freeInodes, space.inodes)) return;
    const { result, space: before, endedAt = 0 } = this.#last ?? {};
    const change = before === undefined ? Infinity : changePercent(before, space);
    const ageMs = this.#dependencies.clock.now() - endedAt;
    if (change >= CHANGED_PERCENT || ageMs >= STEADY_DISK_MS) void this.#recent();
    if (result instanceof ClusterError || change >= OUTDATED_PERCENT) return;
    const rows = result?.disks[0]?.rows ?? [];
    for (const unit of ["bytes", "inodes"] as const) {
      const metric = unit === "bytes" ? "muster_disk_used_bytes" : "muster_disk_used_inodes";
      const sorted = rows.toSorted((a, b) => (b[unit] ?? 0) - (a[unit] ?? 0));
      for (const { kind, apps, name = "", [unit]: value } of sorted.slice(0, LARGEST_ROWS)) {
        if (value) yield [metric, value, { kind, app: apps.join(), name }];
      }
    }
  }

  /** Ends a measurement in flight. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error("the node is stopping"));
    await this.#inFlight;
  }

  #space(): DiskSpace | undefined {
    const { system, data } = this.#dependencies.files;
    return system.space?.(data);
  }

  #recent(): Promise<Measurement> {
    const last = this.#last;
    if (last && this.#dependencies.clock.now() < last.reusedUntil) return Promise.resolve(last);
    return this.#inFlight ??= this.#measure().finally(() => this.#inFlight = undefined);
  }

  async #measure(): Promise<Measurement> {
    const { clock } = this.#dependencies;
    const startedAt = clock.now();
    const space = this.#space();
    const countsInodes = space !== undefined && isLow(space.freeInodes, space.inodes);
    const usedInodes = countsInodes ? space.inodes - space.freeInodes : undefined;
    const overdue = new AbortController();
    const timer = clock.setTimer(DISK_MEASURE_MS, () => overdue.abort(new Error("it timed out")));
    const signal = AbortSignal.any([overdue.signal, this.#stopping.signal]);
    const result = await import("./measure.ts")
      .then(({ measure }) => measure(this.#dependencies, signal, usedInodes))
      .catch((cause) =>
        new ClusterError("FAILED", `Cannot measure the disk: ${diskMessageOf(cause)}`, { cause })
      );
    timer.cancel();
    const endedAt = clock.now();
    const reusedUntil = endedAt + REUSE_FACTOR * (endedAt - startedAt);
    return this.#last = { result, space, endedAt, reusedUntil };
  }

  /** Returns whether it had any files. */
  async #emptyHome(app: string): Promise<boolean> {
    const { files } = this.#dependencies;
    const home = files.homeOf(app);
    const isEmpty = async () => (await files.system.list(home)).length === 0;
    if (await isEmpty()) return false;
    // Running programs have the directory mounted, so it must stay. In the sandbox it is a mount
    // point, whose removal deletes the contents and then fails.
    await (files.system.confinedTo?.(home) ?? files.system).remove(home).catch(() => {});
    if (await isEmpty()) return true;
    throw new ClusterError("FAILED", "some files remain, perhaps because a program is writing");
  }
}

function isLow(free: number, total: number): boolean {
  return free < total * MEASURED_BELOW_PERCENT / 100;
}

/** The change in free space or inodes, whichever is the larger share of the disk. */
function changePercent(before: DiskSpace, after: DiskSpace): number {
  // A file system without a limit reports a total of 0.
  const bytes = Math.abs(after.freeBytes - before.freeBytes) / (after.bytes || Infinity);
  const inodes = Math.abs(after.freeInodes - before.freeInodes) / (after.inodes || Infinity);
  return 100 * Math.max(bytes, inodes);
}
