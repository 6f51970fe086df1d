/**
 * Linux's file calls. Deno's own cannot name a file that is not UTF-8, read times in nanoseconds or
 * find holes, and its `watchFs` loses events. A path has one character for each byte.
 */
import { Buffer } from "node:buffer";
import { type Attributes, shownPath } from "./messages.ts";

const { symbols: libc } = Deno.dlopen("libc.so.6", {
  __errno_location: { parameters: [], result: "pointer" },
  strerror: { parameters: ["i32"], result: "pointer" },
  statx: { parameters: ["i32", "buffer", "i32", "u32", "buffer"], result: "i32" },
  open: { parameters: ["buffer", "i32", "u32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
  read: { parameters: ["i32", "buffer", "usize"], result: "i32" },
  pread: { parameters: ["i32", "buffer", "usize", "i64"], result: "i32" },
  pwrite: { parameters: ["i32", "buffer", "usize", "i64"], result: "i32" },
  lseek: { parameters: ["i32", "i64", "i32"], result: "i64" },
  ftruncate: { parameters: ["i32", "i64"], result: "i32" },
  getdents64: { parameters: ["i32", "buffer", "usize"], result: "i32" },
  readlink: { parameters: ["buffer", "buffer", "usize"], result: "i32" },
  mkdir: { parameters: ["buffer", "u32"], result: "i32" },
  mkfifo: { parameters: ["buffer", "u32"], result: "i32" },
  chmod: { parameters: ["buffer", "u32"], result: "i32" },
  symlink: { parameters: ["buffer", "buffer"], result: "i32" },
  link: { parameters: ["buffer", "buffer"], result: "i32" },
  rename: { parameters: ["buffer", "buffer"], result: "i32" },
  remove: { parameters: ["buffer"], result: "i32" },
  lchown: { parameters: ["buffer", "u32", "u32"], result: "i32" },
  utimensat: { parameters: ["i32", "buffer", "buffer", "i32"], result: "i32" },
  inotify_init1: { parameters: ["i32"], result: "i32" },
  inotify_add_watch: { parameters: ["i32", "buffer", "u32"], result: "i32" },
  ioctl: { parameters: ["i32", "u64", "buffer"], result: "i32" },
  poll: { parameters: ["buffer", "usize", "i32"], result: "i32", nonblocking: true },
  fsync: { parameters: ["i32"], result: "i32", nonblocking: true },
  syncfs: { parameters: ["i32"], result: "i32", nonblocking: true },
});
const errno = new Int32Array(
  Deno.UnsafePointerView.getArrayBuffer(libc.__errno_location() as Deno.PointerObject, 4),
);

/** ENOENT, ENXIO, ENOTDIR, EINVAL and ELOOP: the entry is gone, or has another type by now. */
const GONE = [2, 6, 20, 22, 40];
const [EISDIR, ENOSPC] = [21, 28];
const [AT_FDCWD, AT_SYMLINK_NOFOLLOW, AT_EMPTY_PATH, STATX_BASIC_STATS] = [-100, 256, 4_096, 2_047];
const [O_RDWR, O_CREAT, O_NONBLOCK] = [2, 0o100, 0o4000];
const O_NOFOLLOW = Deno.build.arch === "aarch64" ? 0o100000 : 0o400000;
const [SEEK_DATA, SEEK_HOLE, UTIME_OMIT] = [3, 4, 2n ** 30n - 2n];
/** By the four highest bits of a mode, which are also a directory entry's type. */
const TYPES: Record<number, Status["type"]> = {
  1: "fifo",
  4: "directory",
  8: "file",
  10: "symlink",
};
const scratch = Buffer.alloc(65_536);

/** What `statx` says of an entry. Sockets and devices have no `type`. */
export interface Status extends Attributes {
  readonly type: "file" | "directory" | "symlink" | "fifo" | undefined;
  readonly inode: bigint;
  readonly links: number;
  readonly size: number;
  /** Whether it takes less space than its size, and so has holes. */
  readonly isSparse: boolean;
  /** The ctime, in Unix milliseconds with a fraction. */
  readonly changedAt: number;
}

/** An entry of a directory. */
export interface Child extends Pick<Status, "type" | "inode"> {
  readonly name: string;
}

/** An open file or directory. */
export class OpenFile implements Disposable {
  readonly #fd: number;
  readonly #path: string;

  private constructor(fd: number, path: string) {
    this.#fd = fd;
    this.#path = path;
  }

  /** Opens an entry for reading, if it exists. It follows no final link, and waits for no FIFO. */
  static read(path: string): OpenFile | undefined {
    const fd = check(libc.open(name(path), O_NOFOLLOW | O_NONBLOCK, 0), "read", path, GONE);
    return fd < 0 ? undefined : new OpenFile(fd, path);
  }

  /** Opens a file for reading and writing, and creates it if it is absent. */
  static write(path: string): OpenFile {
    const fd = libc.open(name(path), O_RDWR | O_CREAT | O_NOFOLLOW, 0o600);
    return new OpenFile(check(fd, "write", path), path);
  }

  status(): Status {
    const result = libc.statx(this.#fd, name(""), AT_EMPTY_PATH, STATX_BASIC_STATS, scratch);
    check(result, "read", this.#path);
    return parseStatus();
  }

  /** Returns the part of `into` that it has filled. */
  readAt(at: number, into: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
    const bytes = libc.pread(this.#fd, into, BigInt(into.length), BigInt(at));
    return into.subarray(0, Math.max(0, check(bytes, "read", this.#path, [EISDIR])));
  }

  writeAt(at: number, bytes: Uint8Array): void {
    for (let done = 0; done < bytes.length;) {
      const rest = bytes.subarray(done) as Uint8Array<ArrayBuffer>;
      const result = libc.pwrite(this.#fd, rest, BigInt(rest.length), BigInt(at + done));
      done += check(result, "write", this.#path);
    }
  }

  truncate(size: number): void {
    check(libc.ftruncate(this.#fd, BigInt(size)), "write", this.#path);
  }

  /** The start and end of the first range from `at` on that is no hole. */
  dataFrom(at: number): [start: number, end: number] | undefined {
    const start = libc.lseek(this.#fd, BigInt(at), SEEK_DATA);
    if (check(Number(start), "read", this.#path, GONE) < 0) return undefined;
    return [Number(start), Number(libc.lseek(this.#fd, start, SEEK_HOLE))];
  }

  /** The next entries of a directory, in up to `bytes` of records; `undefined` at its end. */
  nextChildren(bytes: number = scratch.length): Child[] | undefined {
    const end = check(libc.getdents64(this.#fd, scratch, BigInt(bytes)), "list", this.#path, GONE);
    if (end <= 0) return undefined;
    const children: Child[] = [];
    for (let at = 0; at < end; at += scratch.readUInt16LE(at + 16)) {
      const name = scratch.toString("latin1", at + 19, scratch.indexOf(0, at + 19));
      if (name === "." || name === "..") continue;
      children.push({
        name,
        type: TYPES[scratch[at + 18] ?? 0],
        inode: scratch.readBigUInt64LE(at),
      });
    }
    // Some file systems do not store the types.
    return children.map((each) =>
      each.type ? each : { ...each, type: statusOf(`${this.#path}/${each.name}`)?.type }
    );
  }

  /** Makes it durable, or with `isWholeDisk` its whole file system. */
  async sync(isWholeDisk = false): Promise<void> {
    if (await (isWholeDisk ? libc.syncfs : libc.fsync)(this.#fd) === 0) return;
    throw new Error(`cannot sync ${JSON.stringify(shownPath(this.#path))}: check the disk`);
  }

  [Symbol.dispose](): void {
    libc.close(this.#fd);
  }
}

/** An instance of inotify(7). Without one left for the user, it can watch nothing. */
export class Inotify {
  readonly #fd = libc.inotify_init1(O_NONBLOCK);
  readonly #events = Buffer.alloc(65_536);

  /** Returns the watch of a directory, `"gone"`, or `"full"` at the kernel's limit. */
  watch(path: string, mask: number): number | "gone" | "full" {
    if (this.#fd < 0) return "full";
    const watch = libc.inotify_add_watch(this.#fd, name(path), mask);
    if (watch < 0 && errno[0] === ENOSPC) return "full";
    return check(watch, "watch", path, GONE) < 0 ? "gone" : watch;
  }

  /**
   * Passes on the events that are queued now, and returns their bytes. The kernel queues each
   * before its system call returns.
   */
  drain(take: (watch: number, mask: number, name: string) => void): number {
    const FIONREAD = 0x541bn;
    const queued = new Int32Array(1);
    const events = this.#events;
    libc.ioctl(this.#fd, FIONREAD, queued);
    for (let left = queued[0] ?? 0; left > 0;) {
      const end = check(libc.read(this.#fd, events, BigInt(events.length)), "watch", "");
      left -= end;
      for (let at = 0; at < end; at += 16 + events.readUInt32LE(at + 12)) {
        const hasName = events.readUInt32LE(at + 12) > 0;
        const text = hasName ? events.toString("latin1", at + 16, events.indexOf(0, at + 16)) : "";
        take(events.readInt32LE(at), events.readUInt32LE(at + 4), text);
      }
    }
    return queued[0] ?? 0;
  }

  /** Waits for an event, or for that time. With -1, it waits without a limit. */
  async wait(limitMs: number): Promise<void> {
    const POLLIN = 1;
    await libc.poll(new Int32Array([this.#fd, POLLIN]), 1n, limitMs);
  }
}

/** The status of an entry, if it exists. It follows no final link. */
export function statusOf(path: string): Status | undefined {
  const result = libc.statx(AT_FDCWD, name(path), AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS, scratch);
  return check(result, "read", path, GONE) < 0 ? undefined : parseStatus();
}

/** The entries of a directory; none if it is gone. */
export function* childrenOf(path: string): Generator<Child> {
  using directory = OpenFile.read(path);
  for (let some; (some = directory?.nextChildren());) yield* some;
}

/** The target of a symbolic link, if it still is one. */
export function readLink(path: string): string | undefined {
  const result = libc.readlink(name(path), scratch, BigInt(scratch.length));
  return check(result, "read", path, GONE) < 0 ? undefined : scratch.toString("latin1", 0, result);
}

/** Creates a directory or FIFO with a mode, or changes an entry's mode. */
export function withMode(call: "mkdir" | "mkfifo" | "chmod", path: string, mode: number): void {
  check(libc[call](name(path), mode), "write", path);
}

/** Makes `path` a link to `from`, or gives `from` that name. */
export function withSource(call: "symlink" | "link" | "rename", from: string, path: string): void {
  check(libc[call](name(from), name(path)), "write", path);
}

/** Deletes a file or an empty directory, if it exists. */
export function remove(path: string): void {
  check(libc.remove(name(path)), "delete", path, GONE);
}

/** Sets an entry's owner and group. It follows no final link. */
export function setOwner(path: string, { uid, gid }: Attributes): void {
  check(libc.lchown(name(path), uid, gid), "write", path);
}

/** Sets an entry's mtime. It follows no final link. */
export function setTime(path: string, { mtime }: Attributes): void {
  const times = new BigInt64Array([0n, UTIME_OMIT, ...mtime.map(BigInt)]);
  check(libc.utimensat(AT_FDCWD, name(path), times, AT_SYMLINK_NOFOLLOW), "write", path);
}

function name(path: string): Uint8Array<ArrayBuffer> {
  return Buffer.from(`${path}\0`, "latin1");
}

/** Throws if a call has failed, unless its error is `expected`. No other call may come between. */
function check(result: number, verb: string, path: string, expected: number[] = []): number {
  const code = errno[0] as number;
  if (result >= 0 || expected.includes(code)) return result;
  const reason = Deno.UnsafePointerView.getCString(libc.strerror(code) as Deno.PointerObject);
  throw new Error(`cannot ${verb} ${JSON.stringify(shownPath(path))}: ${reason}`);
}

/** Reads the `struct statx` in `scratch`, whose layout is the same on every architecture. */
function parseStatus(): Status {
  const view = new DataView(scratch.buffer, scratch.byteOffset);
  const long = (at: number): number => Number(view.getBigInt64(at, true));
  const mode = view.getUint16(28, true);
  return {
    type: TYPES[mode >> 12],
    mode: mode & 0o7777,
    links: view.getUint32(16, true),
    uid: view.getUint32(20, true),
    gid: view.getUint32(24, true),
    inode: view.getBigUint64(32, true),
    size: long(40),
    isSparse: long(48) * 512 < long(40),
    changedAt: long(96) * 1_000 + view.getUint32(104, true) / 1_000_000,
    mtime: [long(112), view.getUint32(120, true)],
  };
}
