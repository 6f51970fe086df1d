import { ClusterError } from "../../core/mod.ts";
import { checkFilePermission, mayUse, standardStreamAt, useFile } from "../read_file.ts";
import { syncFolder } from "./file_access.ts";

/** Characters of a file's name used in its temporary name, which must fit 255 bytes. */
const NAME_REPEATED = 60;

const SECRET_MODE = 0o600;

/**
 * Characters written between two syncs. Syncing a large backup all at once would hold up the log of
 * a node on the same disk for longer than an election timeout.
 */
const SYNC_CHARACTERS = 8_388_608;

/** A file being replaced. Disposing of it before `finish` discards it and keeps the old file. */
export interface ReplacedFile extends AsyncDisposable {
  /** Appends text. */
  write(text: string): Promise<void>;
  /** Durably replaces the old file. */
  finish(): Promise<void>;
}

/**
 * Starts to replace or create a file, by writing a temporary file, syncing and renaming it.
 * Symlinks are followed, and the old mode and owner are kept.
 *
 * If no temporary file may be created, the contents are buffered and written in place at the end.
 * Pipes and devices are written directly.
 *
 * @param isSecret makes it readable only by this user, whatever the old mode.
 * @param makesFolder whether a missing directory is created.
 * @throws {ClusterError} `NOT_PERMITTED` with the missing permission or the failure.
 */
export async function replaceFile(
  path: string,
  isSecret = false,
  makesFolder: boolean = isSecret,
): Promise<ReplacedFile> {
  checkFilePermission("write", path);
  const stream = standardStreamAt(path);
  if (stream === "stdout" || stream === "stderr") return StreamedFile.onto(path, Deno[stream]);
  // A new user has no configuration directory. A failure here surfaces on the next use.
  if (makesFolder) {
    await Deno.mkdir(folderOf(path), { recursive: true, mode: 0o700 }).catch(() => {});
  }
  if (!mayUse("read", path)) return await InPlaceFile.open(path, isSecret);
  // A symlink such as /dev/fd/63 may lead to a pipe without a path, so let the OS follow it.
  const there = await useFile(path, () => statOf(path));
  if (there !== undefined && !there.isFile && !there.isDirectory) {
    return await StreamedFile.open(path);
  }
  const target = await useFile(path, () => followed(path));
  const old = await useFile(path, () => statOf(target));
  if (old?.isDirectory === true) {
    throw new ClusterError("NOT_PERMITTED", `Cannot write ${path}: it is a directory`);
  }
  const beside = besideOf(target);
  if (!mayUse("read", beside) || !mayUse("write", beside)) {
    return await InPlaceFile.open(path, isSecret);
  }
  try {
    return await BesideFile.open(path, target, beside, old, isSecret);
  } catch (error) {
    const isForbidden = error instanceof ClusterError &&
      error.cause instanceof Deno.errors.PermissionDenied;
    if (old === undefined || !isForbidden) throw error;
    return await InPlaceFile.open(path, isSecret);
  }
}

/** Replaces or creates a file with `text`; see {@linkcode replaceFile}. */
export async function replaceFileBy(path: string, text: string): Promise<void> {
  await using file = await replaceFile(path);
  await file.write(text);
  await file.finish();
}

/** Writes a temporary file, then renames it. */
class BesideFile implements ReplacedFile {
  readonly #path: string;
  readonly #target: string;
  readonly #beside: string;
  readonly #file: Deno.FsFile;
  #isOver = false;
  #unsynced = 0;

  private constructor(path: string, target: string, beside: string, file: Deno.FsFile) {
    this.#path = path;
    this.#target = target;
    this.#beside = beside;
    this.#file = file;
  }

  static async open(
    path: string,
    target: string,
    beside: string,
    old: Deno.FileInfo | undefined,
    isSecret: boolean,
  ): Promise<BesideFile> {
    const mode = isSecret ? SECRET_MODE : old?.mode ?? null;
    // Never more permissive than the old file, even briefly.
    const opening = mode === null ? {} : { mode: mode & 0o777 };
    const made = await useFile(
      path,
      () => Deno.open(beside, { write: true, createNew: true, ...opening }),
    );
    const file = new BesideFile(path, target, beside, made);
    try {
      if (old !== undefined) await useFile(path, () => takeOver(beside, { ...old, mode }));
      return file;
    } catch (error) {
      await file[Symbol.asyncDispose]();
      throw error;
    }
  }

  async write(text: string): Promise<void> {
    await useFile(this.#path, () => writeAll(this.#file, text));
    this.#unsynced += text.length;
    if (this.#unsynced < SYNC_CHARACTERS) return;
    this.#unsynced = 0;
    await useFile(this.#path, () => this.#file.syncData());
  }

  async finish(): Promise<void> {
    await useFile(this.#path, async () => {
      await this.#file.sync();
      await Deno.rename(this.#beside, this.#target);
      this.#isOver = true;
      this.#file.close();
      syncFolder(folderOf(this.#target));
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#file.close();
    // The original error is more useful than a cleanup failure.
    await Deno.remove(this.#beside).catch(() => {});
  }
}

/** Buffers the contents, then overwrites the file. */
class InPlaceFile implements ReplacedFile {
  readonly #path: string;
  readonly #isSecret: boolean;
  /** As bytes, which the size of the JavaScript heap does not limit. */
  readonly #parts: Uint8Array[] = [];
  /** The existing file, opened early to fail fast if it is not writable. */
  #file: Deno.FsFile | undefined;

  private constructor(path: string, file: Deno.FsFile | undefined, isSecret: boolean) {
    this.#isSecret = isSecret;
    this.#path = path;
    this.#file = file;
  }

  static async open(path: string, isSecret: boolean): Promise<InPlaceFile> {
    const there = await useFile(path, async () => {
      try {
        return await Deno.open(path, { write: true });
      } catch (error) {
        if (error instanceof Deno.errors.NotFound) return undefined;
        throw error;
      }
    });
    return new InPlaceFile(path, there, isSecret);
  }

  write(text: string): Promise<void> {
    this.#parts.push(new TextEncoder().encode(text));
    return Promise.resolve();
  }

  async finish(): Promise<void> {
    await useFile(this.#path, async () => {
      const mode = this.#isSecret ? { mode: SECRET_MODE } : {};
      this.#file ??= await Deno.open(this.#path, { write: true, create: true, ...mode });
      const isFile = await emptied(this.#file);
      // Only its owner may change the mode, and the old contents are gone by now.
      if (isFile && this.#isSecret) await Deno.chmod(this.#path, SECRET_MODE).catch(() => {});
      for (const part of this.#parts) await writeAll(this.#file, part);
      if (isFile) await this.#file.sync();
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#file?.close();
    this.#file = undefined;
    return Promise.resolve();
  }
}

/** Writes directly to a pipe or device. */
class StreamedFile implements ReplacedFile {
  readonly #path: string;
  readonly #file: Pick<Deno.FsFile, "write" | "close">;

  private constructor(path: string, file: Pick<Deno.FsFile, "write" | "close">) {
    this.#path = path;
    this.#file = file;
  }

  /** Writes to a stream that stays open. */
  static onto(path: string, stream: Pick<Deno.FsFile, "write">): StreamedFile {
    return new StreamedFile(path, { write: (bytes) => stream.write(bytes), close: () => {} });
  }

  static async open(path: string): Promise<StreamedFile> {
    return new StreamedFile(path, await useFile(path, () => Deno.open(path, { append: true })));
  }

  async write(text: string): Promise<void> {
    await useFile(this.#path, () => writeAll(this.#file, text));
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#file.close();
    return Promise.resolve();
  }
}

/** Truncates a file. Returns `false` if it is not a regular file; `stat` needs read permission. */
async function emptied(file: Deno.FsFile): Promise<boolean> {
  try {
    await file.truncate(0);
    return true;
  } catch (error) {
    if ((error as { code?: unknown }).code === "EINVAL") return false;
    throw error;
  }
}

/** Resolves symlinks, even to a missing target. An earlier `stat` has ruled out cycles. */
async function followed(path: string): Promise<string> {
  let at = path;
  while (true) {
    let info: Deno.FileInfo;
    try {
      info = await Deno.lstat(at);
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return at;
      throw error;
    }
    if (!info.isSymlink) return at;
    const link = await Deno.readLink(at);
    at = /^([/\\]|[A-Za-z]:)/.test(link) ? link : `${folderOf(at)}/${link}`;
  }
}

async function statOf(path: string): Promise<Deno.FileInfo | undefined> {
  try {
    return await Deno.stat(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** Gives a file the mode and, where this user may, the owner of another. */
async function takeOver(path: string, { mode, uid, gid }: Deno.FileInfo): Promise<void> {
  if (Deno.build.os === "windows" || mode === null) return;
  const made = await Deno.stat(path);
  if (made.uid !== uid || made.gid !== gid) await Deno.chown(path, uid, gid).catch(() => {});
  await Deno.chmod(path, mode & 0o777);
}

/** A unique name in the same directory: a rename is atomic only within a file system. */
function besideOf(path: string): string {
  const name = path.slice(folderEnd(path)).slice(0, NAME_REPEATED);
  const own = crypto.getRandomValues(new Uint32Array(1))[0]?.toString(16);
  return `${folderOf(path)}/.${name}.${own}.part`;
}

function folderOf(path: string): string {
  const end = folderEnd(path);
  if (end === 0) return ".";
  return end === 1 ? path.slice(0, 1) : path.slice(0, end - 1);
}

/** The index at which the last path component begins. */
function folderEnd(path: string): number {
  const isWindows = Deno.build.os === "windows";
  return Math.max(path.lastIndexOf("/"), isWindows ? path.lastIndexOf("\\") : -1) + 1;
}

async function writeAll(
  file: Pick<Deno.FsFile, "write">,
  data: string | Uint8Array,
): Promise<void> {
  let left = typeof data === "string" ? new TextEncoder().encode(data) : data;
  while (left.length > 0) left = left.subarray(await file.write(left));
}
