/**
 * Copies and measures directories with `tar` and `du`. They keep times, hard links, sparse files
 * and names that are not UTF-8, and a million files cost the node no time or memory.
 */
import {
  type ImageUser,
  lastWords,
  MOUNT_POINT_MODES,
  onAbort,
  type Processes,
  type ProgramStart,
} from "../../../base/core/mod.ts";
import type { Conversion } from "../records.ts";
import { VOLUME_ERROR_CHARACTERS } from "./limits.ts";

/** Where a tool runs, and what stops it. */
export interface ToolSetting {
  /** Starts it. */
  readonly processes: Processes;
  /** Whether it runs in a sandbox, where it can write only the directory. */
  readonly isIsolated?: boolean;
  /** Whether that sandbox is in the pool of user ids, where it can use and keep any owner. */
  readonly hasImageUsers?: boolean | undefined;
  /** The fence of the volume's programs, if it needs their lease. */
  readonly fence?: string | undefined;
  /** What it works on. */
  readonly directory: string;
  /** Stops it. */
  readonly signal: AbortSignal;
  /** See `ProgramStart.isProbe`. */
  readonly isProbe?: boolean;
}

/** The standard streams of a tool. */
export interface ToolStreams {
  /** What it reads. */
  readonly input?: AsyncIterable<Uint8Array> | Iterable<Uint8Array> | undefined;
  /** Takes its standard output. */
  readonly output?: (bytes: Uint8Array) => Promise<void> | void;
  /** Takes its standard error. */
  readonly errors?: (bytes: Uint8Array) => void;
}

/**
 * Copies a directory's files into the empty directory `to`, durably, and gives them one owner.
 * Unlike `chown`, an archive keeps setuid bits, and lets `checkRoom` see each piece.
 */
export async function convertFiles(
  from: ToolSetting,
  to: string,
  { users, owner }: Conversion,
  checkRoom: (bytes: number) => Promise<void>,
): Promise<void> {
  const [uid, gid] = owner.split(":");
  // An image's root could read files whose mode lets nobody, but one user cannot.
  const changes = [`--owner=:${uid}`, `--group=:${gid}`, ...users === "one" ? ["--mode=u+rX"] : []];
  const ended = new AbortController();
  const signal = AbortSignal.any([from.signal, ended.signal]);
  const setting = { ...from, hasImageUsers: true, signal };
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>({
    transform: (bytes, queue) => checkRoom(bytes.length).then(() => queue.enqueue(bytes)),
  });
  const writer = writable.getWriter();
  const pack = ["tar", "-cSf", "-", "--format=pax", "--numeric-owner", ...changes, "."];
  // `tar` accepts an archive that is cut off between two files, so a failure must end in an error.
  const sending = runInDirectory(setting, pack, { output: (bytes) => writer.write(bytes) })
    .then(() => writer.close(), (error) => writer.abort(error)).catch(() => {});
  try {
    const unpack = ["tar", "-xpf", "-", "--same-owner", "--numeric-owner"];
    await runInDirectory({ ...setting, directory: to }, unpack, { input: readable });
    await syncFiles({ ...setting, directory: to });
  } finally {
    ended.abort();
    // A sender that waits for the receiver must not wait for ever.
    await readable.cancel().catch(() => {});
    await sending;
  }
}

/** Whether the pool's root cannot write a top-level file, whose owner is then not in the pool. */
export async function hasFilesOutsidePool(setting: ToolSetting): Promise<boolean> {
  const command = ["find", ".", "-maxdepth", "1", "!", "-type", "l", "!", "-writable"];
  let hasFound = false;
  await runInDirectory(setting, command, { output: () => void (hasFound = true) });
  return hasFound;
}

/** Makes all files in a directory durable. */
export function syncFiles(setting: ToolSetting): Promise<void> {
  return runInDirectory(setting, ["sync", "-f", "."], {});
}

/** Deletes the empty mount points in a volume: see `mount_points.ts`. */
export function removeMountPoints(setting: ToolSetting): Promise<void> {
  // A directory's mode has all the bits of a file's.
  const mode = `-${MOUNT_POINT_MODES.file.toString(8)}`;
  const command = ["find", ".", "-mindepth", "1", "-perm", mode, "-empty", "-delete"];
  return runInDirectory(setting, command, {});
}

/** Gives a directory and all its files to one of an image's users. No link is followed. */
export function changeOwner(
  setting: ToolSetting,
  { uid, gid }: Pick<ImageUser, "uid" | "gid">,
): Promise<void> {
  return runInDirectory(setting, ["chown", "-hR", `+${uid}:+${gid}`, "."], {});
}

/** Gives a directory, but not its files, to a user of an image if it is root's. */
export function takeFromRoot(
  setting: ToolSetting,
  { uid, gid }: Pick<ImageUser, "uid" | "gid">,
): Promise<void> {
  return runInDirectory(setting, ["chown", "--from=0:0", `+${uid}:+${gid}`, "."], {});
}

/** Hard-links files into the directory `target`. A symbolic link is not followed. */
export function linkFiles(
  setting: ToolSetting,
  paths: readonly string[],
  target: string,
): Promise<void> {
  const input = [new TextEncoder().encode(paths.join("\0"))];
  return runInDirectory(setting, ["xargs", "-0", "ln", "-P", "-t", target, "--"], { input });
}

/** The disk space that a directory takes; `null` if it cannot be measured. */
export async function diskUsage(setting: ToolSetting): Promise<number | null> {
  let text = "";
  const output = (bytes: Uint8Array) => void (text += new TextDecoder().decode(bytes));
  // It fails if a file is deleted meanwhile, but still prints the total.
  await runInDirectory({ ...setting, isProbe: true }, ["du", "-sk", "."], { output }).catch(
    () => {},
  );
  return /^\d+\s/.test(text) ? 1_024 * parseInt(text) : null;
}

/** Runs a tool as its setting says. If that fails, it throws the end of its standard error. */
export async function runInDirectory(
  { processes, isIsolated, hasImageUsers, fence, directory: cwd, signal, isProbe = false }:
    ToolSetting,
  command: readonly string[],
  streams: ToolStreams,
): Promise<void> {
  if (hasImageUsers) await processes.enableImages?.("users");
  let said = "";
  // The node's own PATH may have a relative entry, which would lead into the volume.
  const env: Record<string, string> = isIsolated ? { PATH: "/usr/bin:/bin" } : { TAR_OPTIONS: "" };
  // As root, `tar` expects that it can unpack into a read-only directory.
  const hidesRoot = streams.input !== undefined;
  const isolation = isIsolated
    ? { release: cwd, home: cwd, volumes: [], hidesRoot, hasImageUsers, ...fence && { fence } }
    : undefined;
  const code = await runTool(processes, { command, cwd, env, isolation, isProbe }, signal, {
    ...streams,
    errors(bytes) {
      said = lastWords(said + new TextDecoder().decode(bytes), VOLUME_ERROR_CHARACTERS / 2);
    },
  });
  if (code !== 0) throw new Error(said.trim() || `${command[0]} exited with status ${code}`);
}

/** Runs a process at low priority, and returns its exit code. An abort stops it, and is thrown. */
export async function runTool(
  processes: Processes,
  start: ProgramStart,
  signal: AbortSignal,
  { input, output, errors }: ToolStreams,
): Promise<number> {
  signal.throwIfAborted();
  const process = await processes.startCommand({ ...start, priority: "background" }, {
    bytes: async (stream, bytes) => await (stream === "out" ? output : errors)?.(bytes),
  });
  const stopListening = onAbort(signal, () => process.stop());
  try {
    signal.throwIfAborted();
    for await (const bytes of input ?? []) {
      // `tar` need not read the padding at the end.
      const early = await process.write(bytes).catch(() => process.ended);
      if (early && early.code !== 0) break;
    }
    process.end();
    const { code } = await process.ended;
    signal.throwIfAborted();
    return code;
  } finally {
    stopListening();
    process.stop();
    await process.ended;
  }
}
