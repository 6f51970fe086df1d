import { readdirSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { ClusterError, diskMessageOf, type FileInfo, type FileSystem } from "../../core/mod.ts";
import { diskSpace } from "../measure_disk.ts";
import { checkFilePermission } from "../read_file.ts";
import { readWholeSync } from "../../whole_files/mod.ts";
import { withReserve } from "./ballast.ts";
import { forIsolation } from "./confined_files.ts";
import { diskRoom, inodeRoom } from "./disk_space.ts";
import { FileThread } from "./file_thread.ts";
import { canFlush, flushFileSystem } from "./flush.ts";
import { removeTree } from "./remove_tree.ts";

/** Bytes of one read: most files fit, and the pool of buffers stays at 2 MiB. */
const READ_BYTES = 65_536;
/** Bytes written between two syncs: a large file's all at once would hold up the node's log. */
const SYNC_BYTES = 4_194_304;
/** Read buffers that are kept: as many as are in use while a few members fetch files. */
const POOLED_BUFFERS = 32;
const IS_WINDOWS = Deno.build.os === "windows";

/** This machine's files. Changes run in a thread: on a busy disk, even the smallest can block. */
export const SYSTEM_FILES: FileSystem = {
  resolve(directory, access) {
    checkFilePermission("read", directory);
    checkFilePermission(access, directory);
    try {
      if (!Deno.statSync(directory).isDirectory) throw new Error("it is not a directory");
      return Deno.realPathSync(directory);
    } catch (cause) {
      const why = isAbsent(cause) ? "there is no such directory" : diskMessageOf(cause);
      throw new ClusterError("NOT_PERMITTED", `Cannot use ${directory}: ${why}`, { cause });
    }
  },
  info,
  list: (directory, options) =>
    Promise.try(() => options?.mayBlock ? readdirSync(directory) : readdir(directory))
      .catch((error) => orAbsent(error, [])),
  read: pooledReader(),
  readWhole: readWholeSync,
  async readAt(path, position, into) {
    // A volume's source may be anywhere, and a prompt would stop the node.
    checkFilePermission("read", path);
    using file = await Deno.open(path).catch((error) => orAbsent(error, undefined));
    file?.seekSync(position, Deno.SeekMode.Start);
    return await file?.read(into) ?? 0;
  },
  async writeAt(path, position, bytes, isSynced) {
    using file = await Deno.open(path, { write: true, create: position === 0, mode: 0o600 });
    file.seekSync(position, Deno.SeekMode.Start);
    for (let left = bytes; left.length > 0;) left = left.subarray(await file.write(left));
    if (isSynced) await file.syncData();
  },
  readLink: (path) => Deno.readLinkSync(path),
  ...writer(),
  async createDirectory(path, mode) {
    await Deno.mkdir(path, { mode });
    await undoUmask(path, mode);
  },
  async createLink(path, target) {
    for (const name of ["read", "write"] as const) {
      if (Deno.permissions.querySync({ name }).state === "granted") continue;
      throw new Error("symbolic links need --allow-read and --allow-write without a list of paths");
    }
    await Deno.symlink(target, path);
  },
  createHardLink: (path, existing) => Deno.link(existing, path),
  setMode,
  rename: (from, to) => Deno.rename(from, to),
  remove: removeTree,
  space: diskSpace,
  room: diskRoom,
  inodeRoom,
  withReserve(data) {
    return withReserve(this, data);
  },
  forIsolation: (processes) => forIsolation(SYSTEM_FILES, processes),
  watch(directory, changed) {
    const watcher = Deno.watchFs(directory, { recursive: false });
    let isOpen = true;
    const follow = async () => {
      for await (const { kind, paths, flag } of watcher) {
        if (flag === "rescan") changed(undefined);
        if (kind === "access") continue;
        for (const path of paths) changed(IS_WINDOWS ? path.replaceAll("\\", "/") : path);
      }
    };
    const ended = follow().catch(() => isOpen && changed(undefined)).finally(() => isOpen = false);
    return async () => {
      if (isOpen) watcher.close();
      isOpen = false;
      await ended;
    };
  },
};

/** Where a whole file system cannot be flushed, no file is deferred. */
function writer(): Pick<FileSystem, "create" | "syncDirectory" | "flush" | "inBulk"> {
  let checked: Promise<boolean> | undefined;
  const mayDefer = () => checked ??= canFlush();
  return {
    async create(path, mode, contents, options) {
      const isDeferred = options?.isDeferred === true && await mayDefer();
      using file = await Deno.open(path, { write: true, createNew: true, mode });
      let unsynced = 0;
      for await (const piece of contents) {
        for (let left = piece; left.length > 0;) left = left.subarray(await file.write(left));
        if ((unsynced += piece.length) < SYNC_BYTES) continue;
        unsynced = 0;
        await file.syncData();
      }
      await undoUmask(path, mode);
      if (!isDeferred) await file.sync();
    },
    async syncDirectory(path, options) {
      // Windows cannot open directories as files, and does not need this.
      if (IS_WINDOWS || (options?.isDeferred === true && await mayDefer())) return;
      using directory = await Deno.open(path);
      await directory.sync();
    },
    async flush(directory, options) {
      if (options?.isWhole || await checked) await flushFileSystem(directory);
    },
    inBulk: async () => await mayDefer() ? await FileThread.start() : undefined,
  };
}

/** Reuses its buffers: they would outlive minor collections, and add up to tens of megabytes. */
function pooledReader(): FileSystem["read"] {
  const pool: Uint8Array[] = [];
  return async function* (path, limit, options) {
    using file = Deno.openSync(path);
    const whole = pool.pop() ?? new Uint8Array(READ_BYTES);
    try {
      for (let left = limit + 1; left > 0;) {
        const buffer = whole.subarray(0, left);
        // The last byte only checks for the end of the file.
        const mayBlock = left === 1 || options?.mayBlock === true;
        const bytes = mayBlock ? file.readSync(buffer) : await file.read(buffer);
        if (bytes === null) return;
        left -= bytes;
        yield buffer.subarray(0, bytes);
      }
    } finally {
      if (pool.length < POOLED_BUFFERS) pool.push(whole);
    }
  };
}

function info(path: string): FileInfo | undefined {
  try {
    const { isFile, isDirectory, isSymlink, size, mode, uid, ino, mtime, ctime } = Deno.lstatSync(
      path,
    );
    return {
      kind: isFile ? "file" : isDirectory ? "directory" : isSymlink ? "link" : "other",
      size,
      mode: IS_WINDOWS || mode === null ? 0o755 : mode & 0o7777,
      owner: uid ?? undefined,
      inode: ino ?? 0,
      modifiedAt: mtime?.getTime() ?? 0,
      changedAt: (ctime ?? mtime)?.getTime() ?? Infinity,
    };
  } catch (error) {
    return orAbsent(error, undefined);
  }
}

async function setMode(path: string, mode: number): Promise<void> {
  if (!IS_WINDOWS) await Deno.chmod(path, mode);
}

async function undoUmask(path: string, mode: number): Promise<void> {
  if (info(path)?.mode !== mode) await setMode(path, mode);
}

function isAbsent(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code;
  // The second means that the path leads through a file.
  return code === "ENOENT" || code === "ENOTDIR";
}

function orAbsent<T>(error: unknown, absent: T): T {
  if (isAbsent(error)) return absent;
  throw error;
}
