/**
 * Works in directories that isolated programs can write. Changes run in a sandbox that has only
 * that directory, so no link can lead them elsewhere, whenever it is planted.
 *
 * That also goes for a directory whose processes have all ended: one may have passed a descriptor
 * of it to another sandbox, over an abstract socket.
 */
import { constants } from "node:fs";
import { lstat, open } from "node:fs/promises";
import { type ConfinedFiles, type FileSystem, lastWords, type Processes } from "../../core/mod.ts";
import { checkFilePermission } from "../read_file.ts";
import { REMOVE, removeEntry } from "./remove_tree.ts";

/** Milliseconds for one tool: enough for millions of files. A program could keep it running. */
const TOOL_MS = 600_000;
/** Characters of a tool's errors that are kept: a path and a reason. */
const REASON_CHARACTERS = 200;

type Contents = Parameters<FileSystem["create"]>[2];

/** See `FileSystem.forIsolation`. */
export function forIsolation(files: FileSystem, processes: Processes): FileSystem {
  return {
    ...files,
    confinedTo: (directory) => confinedTo(files, processes, directory),
    async remove(path) {
      if (await removeEntry(path)) return;
      await files.setMode(path, 0o700);
      // It always fails for the directory itself, which is a mount point there.
      await confinedTo(files, processes, path).remove(path).catch(() => {});
      if (!await removeEntry(path)) throw new Error(`some files in ${path} cannot be deleted`);
    },
  };
}

function confinedTo(files: FileSystem, processes: Processes, top: string): ConfinedFiles {
  const tool = (...command: string[]) => run(processes, [top], command);
  return {
    info: files.info,
    readLink: files.readLink,
    readAt,
    create(path, mode, contents) {
      const script = 'dd "of=$1" conv=excl,fsync status=none && chmod "$2" "$1"';
      return run(processes, [top], ["sh", "-c", script, "sh", path, mode.toString(8)], contents);
    },
    createDirectory: (path, mode) => tool("mkdir", "-m", mode.toString(8), path),
    createLink: (path, target) => tool("ln", "-sT", "--", target, path),
    rename: (from, to) => tool("mv", "-fT", from, to),
    remove: (path) => tool("sh", "-c", REMOVE, "sh", path),
    syncDirectory: (path) => tool("sync", `${path}/.`),
    copy(paths, to) {
      const command = ["cp", "-RP", "--preserve=mode,links", "--parents", "--", ...paths, to];
      return run(processes, [top, to], command);
    },
    realPath: () => Deno.realPath(top),
  };
}

/** Needs no sandbox, since only the last name can change. */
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

async function run(
  processes: Processes,
  [cwd, ...volumes]: readonly [string, ...string[]],
  command: readonly string[],
  input: Contents = [],
): Promise<void> {
  let said = "";
  const isolation = { release: cwd, home: cwd, volumes };
  const start = { command, cwd, env: { PATH: "/usr/bin:/bin" }, isolation };
  const process = await processes.startCommand(start, {
    bytes(_stream, bytes) {
      said = lastWords(said + new TextDecoder().decode(bytes), REASON_CHARACTERS);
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
  if (code === 0) return;
  throw new Error(said.trim() || `${command[0]} exited with status ${code}`);
}
