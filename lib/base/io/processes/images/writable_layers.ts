/**
 * A process in a container image writes to a temporary overlay layer of its own. This file decides
 * where those layers are stored, and measures them when the disk runs low.
 */
import { type LayerUsage, type Millis, sleep } from "../../../core/mod.ts";
import { SystemClock } from "../../clock_and_entropy.ts";
import { diskSpace } from "../../measure_disk.ts";
import { hostShell } from "./host_tools.ts";
import { AS_OWNER, REMOVE } from "./root.ts";

/** Free bytes and inodes below which the disk counts as full: a sandbox takes about 30 files. */
const FULL = { bytes: 1_048_576, inodes: 64 } as const;
/** MiB of a layer in memory: enough for sockets and small temporary files. */
const MEMORY_MIB = 64;
/**
 * Layers are measured once less than this share of the disk is free. That is before the node warns
 * of a low disk (`LOW_DISK_PERCENT`).
 */
const MEASURED_BELOW = 0.15;
/** The pause between measurements: `factor` times the last one's duration, and at least `ms`. */
const MEASURE_PAUSE = { ms: 5_000, factor: 10 } as const;
/** Milliseconds to wait for a layer's removal from a full disk, and between polls. */
const REMOVAL = { ms: 10_000, pollMs: 50 } as const;

/** Mounts a tmpfs of limited size over the scratch directory, in a sandbox's mount namespace. */
export const MOUNT_MEMORY: string =
  `mount -n -t tmpfs -o size=${MEMORY_MIB}m,mode=700 tmpfs "$MUSTER_SCRATCH"; cd "$MUSTER_SCRATCH"`;
/** The warning in the output of a process whose layer is in memory. */
export const MEMORY_NOTE: string = "muster: the disk is full (see muster status), so this " +
  `process can write only ${MEMORY_MIB} MiB outside its volumes, in memory`;

/** Where one process keeps its writable layer. */
export interface WritableLayer {
  /** The temporary directory that holds the layer. The sandbox's scripts create and remove it. */
  readonly scratch: string;
  /** The `APP/PROGRAM` or `APP` whose disk usage includes this layer. */
  readonly owner: string | undefined;
  readonly isInMemory: boolean;
}

/**
 * Places and measures the writable layers. On a full disk they go into memory, because the checks,
 * commands and restarts that deal with a full disk each need one.
 */
export class WritableLayers {
  readonly #directory: string;
  /** The parent of all scratch directories on disk. */
  readonly #roots: string;
  readonly #layers = new Set<WritableLayer>();
  readonly #measured = new WeakMap<WritableLayer, LayerUsage>();
  #measureAt: Millis = 0;

  constructor(directory: string) {
    this.#directory = directory;
    this.#roots = `${directory}/roots`;
  }

  /** Starts to remove the layers that an earlier run left behind, as after a power failure. */
  async sweep(): Promise<void> {
    const left = await Array.fromAsync(Deno.readDir(this.#roots)).catch(() => []);
    const paths = left.map(({ name }) => `${this.#roots}/${name}`);
    if (paths.length > 0) await hostShell(`nice ${REMOVE} "$@" >/dev/null &`, paths);
  }

  /** Chooses the place for a new layer. */
  place(owner: string | undefined): WritableLayer {
    const isInMemory = this.#isDiskFull();
    const prefix = isInMemory ? "/dev/shm/muster-" : `${this.#roots}/`;
    return { scratch: prefix + crypto.randomUUID(), owner, isInMemory };
  }

  /** Counts a layer towards its owner until `release`. */
  add(layer: WritableLayer): void {
    if (layer.owner !== undefined) this.#layers.add(layer);
  }

  /**
   * Stops counting a layer. On a full disk it also waits for the sandbox's scripts to remove the
   * layer, since the next process needs the space.
   */
  async release(layer: WritableLayer): Promise<void> {
    this.#layers.delete(layer);
    const clock = new SystemClock();
    const endAt = clock.now() + REMOVAL.ms;
    while (!layer.isInMemory && this.#isDiskFull() && clock.now() < endAt) {
      const exists = await Deno.lstat(layer.scratch).then(() => true, () => false);
      if (!exists) return;
      await sleep(clock, REMOVAL.pollMs);
    }
  }

  /** The owners whose layers are still in memory although the disk has room again. */
  leftInMemory(): Set<string> {
    const owners = [...this.#layers].filter(({ isInMemory }) => isInMemory)
      .flatMap(({ owner }) => owner ?? []);
    return new Set(owners.length > 0 && this.#isDiskFull() ? [] : owners);
  }

  /**
   * The last measured usage by owner; empty unless the disk is low. Starts the next measurement in
   * the background if that is due.
   */
  usage(): Map<string, LayerUsage> {
    const totals = new Map<string, LayerUsage>();
    if (this.#layers.size === 0 || !this.#isDiskLow()) return totals;
    if (performance.now() >= this.#measureAt) void this.#measure();
    for (const layer of this.#layers) {
      const used = this.#measured.get(layer);
      if (used === undefined || layer.owner === undefined) continue;
      const { bytes = 0, inodes = 0 } = totals.get(layer.owner) ?? {};
      totals.set(layer.owner, { bytes: bytes + used.bytes, inodes: inodes + used.inodes });
    }
    return totals;
  }

  async #measure(): Promise<void> {
    const startedAt = performance.now();
    this.#measureAt = Infinity;
    const script =
      `for unit in -B1 --inodes; do nice ${AS_OWNER} du -s $unit "$1" | cut -f 1; done`;
    for (const layer of [...this.#layers].filter(({ isInMemory }) => !isInMemory)) {
      const printed = await hostShell(script, [layer.scratch]).catch(() => "");
      const [bytes = 0, inodes = 0] = printed.match(/^\d+$/gm)?.map(Number) ?? [];
      this.#measured.set(layer, { bytes, inodes });
    }
    const now = performance.now();
    this.#measureAt = now + Math.max(MEASURE_PAUSE.ms, MEASURE_PAUSE.factor * (now - startedAt));
  }

  #isDiskFull(): boolean {
    const space = diskSpace(this.#directory);
    if (space === undefined) return false;
    // A file system without a limit reports a total of 0.
    return space.freeBytes < Math.min(FULL.bytes, space.bytes) ||
      space.freeInodes < Math.min(FULL.inodes, space.inodes);
  }

  #isDiskLow(): boolean {
    const space = diskSpace(this.#directory);
    if (space === undefined) return false;
    return space.freeBytes < MEASURED_BELOW * space.bytes ||
      space.freeInodes < MEASURED_BELOW * space.inodes;
  }
}
