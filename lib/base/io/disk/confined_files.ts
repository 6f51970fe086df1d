/**
 * File operations for directories that isolated programs can write. Each change is made by a tool
 * such as `mv`, in a sandbox that has only that directory, so no symbolic link leads it elsewhere.
 *
 * That also goes for a directory whose processes have all ended: one may have passed a descriptor
 * of it to another sandbox, over an abstract socket.
 *
 * A node may have a *user pool*: a user namespace with the ids of container images' users. The tool
 * then always runs as the pool's root, which is the node's user with access to the files of all
 * those ids. So no caller has to know who owns a directory's files.
 */
import { Buffer } from "node:buffer";
import { constants } from "node:fs";
import { lstat, open } from "node:fs/promises";
import { posix } from "node:path";
import {
  type ConfinedFiles,
  type FileSystem,
  isWithin,
  lastWords,
  type Processes,
} from "../../core/mod.ts";
import { checkFilePermission } from "../read_file.ts";
import { REMOVE, removeEntry } from "./remove_tree.ts";
import { parseSnapshot, snapshotCommand } from "./tree_snapshot.ts";

/** Milliseconds for one tool: enough for millions of files. A program could keep it running. */
const TOOL_MS = 600_000;
/** Characters of a tool's errors that are kept: a path and a reason. */
const REASON_CHARACTERS = 200;
/** Prints `$3` bytes from position `$2` of `$1`, if that is a regular file. */
const READ = '[ -L "$1" ] || [ ! -f "$1" ] || dd "if=$1" "skip=$2" "count=$3" status=none ' +
  "iflag=nofollow,nonblock,skip_bytes,count_bytes";

type Contents = Parameters<FileSystem["create"]>[2];

/** See `FileSystem.forIsolation`. */
export function forIsolation(files: FileSystem, processes: Processes): FileSystem {
  const confined = (directory: string) => confinedTo(files, processes, directory);
  const setMode = (path: string, mode: number) =>
    orInPool(processes, files.setMode(path, mode), async () => {
      // With five digits, `chmod` also clears a directory's setgid bit.
      const digits = mode.toString(8).padStart(5, "0");
      await run(processes, [posix.dirname(path)], ["chmod", digits, path]);
    });
  return {
    ...files,
    confinedTo: confined,
    setMode,
    list: (directory) =>
      orInPool(processes, files.list(directory), async () => {
        const command = ["find", ".", "-mindepth", "1", "-maxdepth", "1", "-printf", "%f\\0"];
        const printed = await run(processes, [directory], command);
        return printed.toString().split("\0").slice(0, -1);
      }),
    // Between two mounts of a sandbox, `mv` would copy. So it gets one that has both paths.
    rename: (from, to) =>
      orInPool(processes, files.rename(from, to), () => {
        return confined(commonParent(from, to)).rename(from, to);
      }),
    syncDirectory: (path, options) =>
      orInPool(
        processes,
        files.syncDirectory(path, options),
        () => confined(path).syncDirectory(path),
      ),
    async remove(path) {
      if (await removeEntry(path)) return;
      await setMode(path, 0o700);
      // This empties the directory, and then fails on it, since the sandbox has it mounted.
      await confined(path).remove(path).catch(() => {});
      if (!await removeEntry(path)) throw new Error(`some files in ${path} cannot be deleted`);
    },
  };
}

function confinedTo(files: FileSystem, processes: Processes, top: string): ConfinedFiles {
  const tool = async (...command: string[]) => void await run(processes, [top], command);
  return {
    info: files.info,
    readLink: files.readLink,
    readAt: (path, position, into) =>
      orInPool(processes, readAt(path, position, into), async () => {
        const args = [path, String(position), String(into.length)];
        const printed = await run(processes, [top], ["sh", "-c", READ, "sh", ...args]);
        return printed.copy(into);
      }),
    async create(path, mode, contents) {
      const script = 'dd "of=$1" conv=excl,fsync status=none && chmod "$2" "$1"';
      await run(processes, [top], ["sh", "-c", script, "sh", path, mode.toString(8)], contents);
    },
    createDirectory: (path, mode) => tool("mkdir", "-m", mode.toString(8), path),
    createLink: (path, target) => tool("ln", "-sT", "--", target, path),
    rename: (from, to) => tool("mv", "-fT", from, to),
    remove: (path) => tool("sh", "-c", REMOVE, "sh", path),
    // Without an option, uutils' `sync` waits for every disk, and reports no error.
    syncDirectory: (path) => tool("sync", "-d", `${path}/.`),
    async copy(path, to) {
      await run(processes, [top, to], ["cp", "-RP", "--preserve=mode,links", "--", path, to]);
    },
    snapshot: async (limit) =>
      parseSnapshot(top, (await run(processes, [top], snapshotCommand(limit))).toString()),
    realPath: () => Deno.realPath(top),
  };
}

/** The result of the node's `own` attempt, unless that is denied and the pool can do it instead. */
async function orInPool<Result>(
  processes: Processes,
  own: Promise<Result>,
  inPool: () => Promise<Result>,
): Promise<Result> {
  try {
    return await own;
  } catch (error) {
    const { code } = error as { code?: unknown };
    const isDenied = code === "EACCES" || code === "EPERM";
    if (!isDenied || !await hasUserPool(processes)) throw error;
  }
  return await inPool();
}

async function hasUserPool(processes: Processes): Promise<boolean> {
  return await processes.enableImages?.("users").then(() => true, () => false) ?? false;
}

function commonParent(one: string, other: string): string {
  const parent = posix.dirname(one);
  return isWithin(other, parent) ? parent : commonParent(parent, other);
}

/** Needs no sandbox, since a program can replace only the last component of `path`. */
async function readAt(path: string, position: number, into: Uint8Array): Promise<number> {
  checkFilePermission("read", path);
  const named = () =>
    lstat(path).catch((error) => {
      if (error.code !== "ENOENT" && error.code !== "ENOTDIR") throw error;
    });
  if (!(await named())?.isFile()) return 0;
  const { O_NOCTTY, O_NOFOLLOW, O_NONBLOCK } = constants;
  await using file = await open(path, O_NOCTTY | O_NOFOLLOW | O_NONBLOCK);
  // Without --allow-all, the runtime resolves links before it opens a file, despite `O_NOFOLLOW`.
  const [opened, there] = [await file.stat(), await named()];
  if (!opened.isFile() || opened.ino !== there?.ino || opened.dev !== there.dev) {
    throw new Error(`${path} was replaced while it was read`);
  }
  return (await file.read(into, 0, into.length, position)).bytesRead;
}

/** Runs a tool in a sandbox with these directories, and returns what it has printed. */
async function run(
  processes: Processes,
  [cwd, ...volumes]: readonly [string, ...string[]],
  command: readonly string[],
  input: Contents = [],
): Promise<Buffer> {
  const printed: Uint8Array[] = [];
  let said = "";
  const hasImageUsers = await hasUserPool(processes);
  const isolation = { release: cwd, home: cwd, volumes, hasImageUsers };
  const start = { command, cwd, env: { PATH: "/usr/bin:/bin" }, isolation };
  const process = await processes.startCommand(start, {
    bytes(stream, bytes) {
      if (stream === "out") printed.push(Buffer.from(bytes));
      else said = lastWords(said + new TextDecoder().decode(bytes), REASON_CHARACTERS);
      return Promise.resolve();
    },
  });
  const limit = setTimeout(() => process.stop(), TOOL_MS);
  try {
    for await (const piece of input) await process.write(piece);
  } finally {
    process.end();
    await process.ended;
    clearTimeout(limit);
  }
  const { code } = await process.ended;
  if (code === 0) return Buffer.concat(printed);
  throw new Error(said.trim() || `${command[0]} exited with status ${code}`);
}
