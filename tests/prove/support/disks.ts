import { outputOf } from "../../support/output_of.ts";

/** A disk of a test host that can lose power or turn read-only. It needs root and loop devices. */

/** The ioctl `EXT4_IOC_SHUTDOWN`, with the flag that flushes neither data nor the journal. */
const SHUT_DOWN = `import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))`;

/** An ext4 file system of its own, in a sparse file beside its mount point. */
export class LoopDisk {
  /** Its mount point. */
  readonly path: string;
  readonly #image: string;
  /** The number of images that it has had. */
  #boots = 0;

  private constructor(path: string, image: string) {
    this.path = path;
    this.#image = image;
  }

  /** Creates an empty disk, and mounts it at `path`. `size` is as for `truncate`. */
  static async create(path: string, size = "4G", image = `${path}.img`): Promise<LoopDisk> {
    const disk = new LoopDisk(path, image);
    await disk.#run(`mkdir -p "$0"; truncate -s ${size} "$1"; mkfs.ext4 -q -m 0 "$1"`);
    await disk.#attach();
    return disk;
  }

  /**
   * Drops everything that has not been synced, and fails all further I/O. Stop the host's processes
   * with SIGSTOP before, so that none reacts to the errors, and kill them afterward.
   */
  async cutPower(): Promise<void> {
    await outputOf(["python3", "-c", SHUT_DOWN, this.path], "/");
  }

  /** Aborts the journal, as after an I/O error. Files can still be read. */
  async makeReadOnly(): Promise<void> {
    await this.#run('mount -o remount,abort "$0"');
  }

  /** Mounts it again after either fault, as a boot does. The host's processes must have ended. */
  async mount(): Promise<void> {
    // The mount namespace of another host may still hold the failed file system. Mounting the same
    // file would share that, so the disk then continues as a copy.
    const old = `"$1.${this.#boots++}"`;
    await this.#run(`umount --lazy "$0"; users=$(losetup -j "$1"); [ -n "$users" ] || exit 0
      mv "$1" ${old}; cp ${old} "$1"; rm ${old}`);
    await this.#attach();
  }

  /** Unmounts and deletes it. */
  async remove(): Promise<void> {
    await this.#run('umount --lazy "$0"; rm "$1"');
  }

  #attach(): Promise<void> {
    return this.#run('mount -o loop,noinit_itable "$1" "$0"');
  }

  async #run(script: string): Promise<void> {
    await outputOf(["sh", "-ec", script, this.path, this.#image], "/");
  }
}
