/**
 * A process in a container image writes to a temporary overlay layer of its own. This file decides
 * where those layers are stored, and knows whose they are.
 */
import { sleep } from "../../../core/mod.ts";
import { SystemClock } from "../../clock_and_entropy.ts";
import { diskSpace } from "../../measure_disk.ts";
import { hostShell } from "./host_tools.ts";
import { removeCommand } from "./root.ts";

/** Free bytes and inodes below which the disk counts as full: a sandbox takes about 30 files. */
const FULL = { bytes: 1_048_576, inodes: 64 } as const;
/** MiB of a layer in memory: enough for sockets and small temporary files. */
const MEMORY_MIB = 64;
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
 * Places the writable layers. On a full disk they go into memory, because the checks,
 * commands and restarts that deal with a full disk each need one.
 */
export class WritableLayers {
  readonly #directory: string;
  /** The parent of all scratch directories on disk. */
  readonly #roots: string;
  readonly #layers = new Set<WritableLayer>();

  constructor(directory: string) {
    this.#directory = directory;
    this.#roots = `${directory}/roots`;
  }

  /**
   * Starts to remove the layers that an earlier run left behind, as after a power failure.
   *
   * @param pool the command prefix that enters the user pool (the user namespace with the ids of
   *   images' users), to remove their files. If that fails, the node's own user tries.
   */
  async sweep(pool: readonly string[] | undefined): Promise<void> {
    const left = await Array.fromAsync(Deno.readDir(this.#roots)).catch(() => []);
    const paths = left.map(({ name }) => `${this.#roots}/${name}`);
    const script = `nice ${removeCommand(pool)} "$@" || nice ${removeCommand()} "$@"`;
    if (paths.length > 0) await hostShell(`(${script}) >/dev/null &`, paths);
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
   * Stops counting a layer whose sandbox has ended. On a full disk it also waits for the sandbox's
   * scripts to remove the layer, since the next process needs the space.
   */
  async release(layer: WritableLayer): Promise<void> {
    this.#layers.delete(layer);
    // A sandbox that was killed before its keeper started leaves the directory and its FIFO.
    for (const path of [`${layer.scratch}/alive`, layer.scratch]) {
      await Deno.remove(path).catch(() => {});
    }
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

  /** The owners of the layers on disk, by directory. */
  owners(): Map<string, string> {
    const onDisk = [...this.#layers].filter(({ isInMemory }) => !isInMemory);
    return new Map(onDisk.flatMap(({ scratch, owner }) => owner ? [[scratch, owner]] : []));
  }

  #isDiskFull(): boolean {
    const space = diskSpace(this.#directory);
    if (space === undefined) return false;
    // A file system without a limit reports a total of 0.
    return space.freeBytes < Math.min(FULL.bytes, space.bytes) ||
      space.freeInodes < Math.min(FULL.inodes, space.inodes);
  }
}
