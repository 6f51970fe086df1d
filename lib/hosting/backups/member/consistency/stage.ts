/**
 * Makes up for what has changed in a volume since restic read it into a snapshot, the *bulk*. Each
 * *pass*, which `moment.ts` runs, *stages* (copies locally) the entries that the bulk lacks. The
 * last pass becomes the *overlay*, which a restore puts on top of the bulk.
 */
import { basename, dirname } from "node:path";
import { Bulk, comparable } from "./bulk.ts";
import { Copy } from "./copies.ts";
import {
  childOf,
  inodeOf,
  isUndecodable,
  keepAttributes,
  namesIn,
  readJson,
  statOf,
  targetOf,
  usedBytes,
  versionOf,
} from "./files.ts";

/** The file that keeps a backup from being one moment. */
export interface Tear {
  /** The home directory of its volume. */
  readonly home: string;
  readonly path: string;
  /**
   * `slow`: a pause is too short. `busy`: a process that was not paused keeps writing. `room`: it
   * does not fit on the disk. `name`: that is not UTF-8. `access`: it cannot be read.
   */
  readonly cause: "slow" | "busy" | "room" | "name" | "access";
}

/** One pass over all volumes of an application. */
export interface Pass {
  /** Whether any further write to a file is sure to show in its times: see `settledTest`. */
  readonly isSettled: (info: Deno.FileInfo) => boolean;
  /**
   * If set, the pass takes shortcuts: it skips unchanged files and the start of growing ones. For
   * each it adds a check, to run after the pause, that the skipped data has not changed.
   */
  readonly checks: (() => boolean)[] | undefined;
  /** The disk space that is left for copies. */
  readonly room: { bytes: number };
  /** The largest entry that differs from the pass before, if any does. */
  changed?: { readonly home: string; readonly path: string; readonly bytes: number };
}

/** An entry of the overlay. */
interface Staged {
  readonly info: Deno.FileInfo;
  /** Of a directory: all its names, also of the entries that only the bulk has. */
  readonly names?: ReadonlySet<string>;
  /** Of a symbolic link. */
  readonly target?: string | undefined;
}

/** The stage of one volume. */
export class Stage {
  readonly #home: string;
  readonly #bulk: Bulk;
  /** By inode. */
  readonly #copies = new Map<string, Copy>();
  /** The entries of the latest pass. A directory comes after its contents. */
  #entries = new Map<string, Staged>();
  #previous = new Map<string, Staged>();
  /** The first entry that the latest pass could not stage. */
  #unstaged: Tear | undefined;
  /** Whether a file that a pass has skipped was then found changed. */
  #hasMisjudged = false;

  constructor(home: string) {
    this.#home = home;
    this.#bulk = new Bulk(`${home}/copies/work`);
  }

  /** Brings the stage up to date. */
  update(pass: Pass): void {
    this.#previous = this.#entries;
    this.#entries = new Map();
    this.#unstaged = undefined;
    this.#visit(pass, ".", true);
  }

  /**
   * Builds the overlay from the latest pass, and returns its size. If that lacks a file, a restore
   * deletes nothing: the bulk may have the file under an old name.
   */
  finish(): { bytes: number; tear: Tear | undefined } {
    this.#checkUndecodable();
    const copies = `${this.#home}/copies`;
    const sparse = new Set(readJson(`${copies}/sparse.json`));
    const sizes = new Map<string, number>();
    for (const [path, { info, target }] of [...this.#entries].reverse()) {
      const to = `${copies}/files/${path}`;
      if (info.isDirectory) Deno.mkdirSync(path === "." ? `${copies}/files` : to);
      else if (target !== undefined) Deno.symlinkSync(target, to);
      else if (info.isFifo) new Deno.Command("mkfifo", { args: [to] }).outputSync();
      else Deno.linkSync(this.#copyOf(info).path, to);
      if (info.isFile) sizes.set(inodeOf(info), usedBytes(info));
      if (info.isFile && usedBytes(info) < info.size) sparse.add(path);
    }
    for (const [path, { info }] of this.#entries) keepAttributes(info, `${copies}/files/${path}`);
    const deleted = this.#bulk.entries.keys().filter((path) =>
      !this.#unstaged && path !== "." &&
      this.#entries.get(dirname(path))?.names?.has(basename(path)) === false
    );
    Deno.writeTextFileSync(`${copies}/deleted.json`, JSON.stringify([...deleted]));
    Deno.writeTextFileSync(`${copies}/sparse.json`, JSON.stringify([...sparse]));
    return { bytes: sizes.values().reduce((sum, bytes) => sum + bytes, 0), tear: this.#unstaged };
  }

  /** Passes cannot open a path that is not UTF-8, so `find` says whether one has changed. */
  #checkUndecodable(): void {
    const stored = [...this.#bulk.entries.keys().filter(isUndecodable)];
    if (stored.length === 0) return;
    const args = ["data", "-cnewer", "copies/work/before.json", "-printf", "%P\\0"];
    const { stdout } = new Deno.Command("find", { args, cwd: this.#home }).outputSync();
    const changed = new TextDecoder().decode(stdout).split("\0")
      .find((path) => isUndecodable(path) && !statOf(this.#fileOf(path)));
    // A deletion inside such a directory changes that, so only the topmost names are left.
    const deleted = stored.find((path) =>
      !isUndecodable(dirname(path)) && this.#entries.get(dirname(path))?.names?.values()
        .every((name) => comparable(name) !== comparable(basename(path)))
    );
    const path = changed ?? deleted;
    if (path !== undefined) this.#unstaged ??= { home: this.#home, path, cause: "name" };
  }

  /** `isInPlace` is about the entry's directory: see `Bulk.isInPlace`. */
  #visit(pass: Pass, path: string, isInPlace: boolean): void {
    const file = this.#fileOf(path);
    const info = statOf(file);
    if (info === undefined && !isUndecodable(path)) return this.#noteChange(pass, path, 0);
    if (info?.isDirectory) return this.#visitDirectory(pass, path, info);
    // A socket is useless without its process.
    if (info && (info.isSocket || (isInPlace && this.#isStored(path, info)))) return;
    if (info?.isFile) return this.#stageFile(pass, path, info);
    if (info?.isFifo) return this.#add(pass, path, { info });
    if (info?.isSymlink) {
      const target = targetOf(file);
      if (target === undefined) return this.#noteChange(pass, path, 0);
      if (!isUndecodable(target)) return this.#add(pass, path, { info, target });
    }
    // Only restic can read the rest.
    const isStored = info ? this.#bulk.hasVersion(path, info) : this.#bulk.hasUndecodable(path);
    if (!isStored || !isInPlace) this.#leaveOut(path, "name");
  }

  #visitDirectory(pass: Pass, directory: string, info: Deno.FileInfo): void {
    const isInPlace = this.#bulk.isInPlace(directory, info);
    const stagedBefore = this.#entries.size;
    const listed = namesIn(this.#fileOf(directory));
    const skipped: string[] = [];
    const maySkip = pass.checks && isInPlace && !this.#hasMisjudged;
    for (const { name, isFile } of listed) {
      const path = childOf(directory, name);
      // A file that is unchanged since before restic's read is unlikely to change now.
      const isQuiet = maySkip && isFile && !this.#previous.has(path) &&
        this.#bulk.entries.has(path);
      try {
        if (isQuiet && !isUndecodable(path)) skipped.push(path);
        else this.#visit(pass, path, isInPlace);
      } catch (error) {
        if (!(error instanceof Deno.errors.PermissionDenied)) throw error;
        this.#leaveOut(path, "access");
      }
    }
    if (skipped.length > 0) pass.checks?.push(() => this.#checkSkipped(skipped));
    if (isInPlace && this.#entries.size === stagedBefore && this.#isStored(directory, info)) return;
    this.#add(pass, directory, { info, names: new Set(listed.map(({ name }) => name)) });
  }

  #checkSkipped(paths: readonly string[]): boolean {
    this.#hasMisjudged ||= !paths.every((path) => {
      const info = statOf(this.#fileOf(path));
      return info !== undefined && this.#isStored(path, info);
    });
    return !this.#hasMisjudged;
  }

  /** If one name of a file is staged, all must be, or a restore would separate them. */
  #isStored(path: string, info: Deno.FileInfo): boolean {
    const hasStagedLink = info.isFile && info.nlink !== 1 && this.#copies.has(inodeOf(info));
    return !hasStagedLink && this.#bulk.isSettled(info) && this.#bulk.hasVersion(path, info);
  }

  #stageFile(pass: Pass, path: string, info: Deno.FileInfo): void {
    const copy = this.#copyOf(info);
    const neededBytes = Math.max(0, usedBytes(info) - copy.reservedBytes);
    if (neededBytes > Math.max(0, pass.room.bytes)) return this.#leaveOut(path, "room");
    pass.room.bytes -= neededBytes;
    copy.reservedBytes += neededBytes;
    this.#add(pass, path, { info });
    if (copy.isCurrent(info)) return;
    const check = pass.checks && copy.append(this.#fileOf(path), info);
    if (check) return void pass.checks?.push(check);
    const isSame = copy.update(this.#fileOf(path), info, pass.isSettled(info));
    if (!isSame) this.#noteChange(pass, path, info.size);
  }

  #add(pass: Pass, path: string, entry: Staged): void {
    const { info, names, target } = entry;
    const old = this.#previous.get(path);
    const isSame = old && versionOf(old.info) === versionOf(info) && old.info.mode === info.mode &&
      old.target === target && !(names && old.names?.symmetricDifference(names).size);
    if (!isSame) this.#noteChange(pass, path, info.isFile ? info.size : 0);
    this.#entries.set(path, entry);
  }

  #leaveOut(path: string, cause: Tear["cause"]): void {
    this.#entries.delete(path);
    this.#unstaged ??= { home: this.#home, path, cause };
  }

  #noteChange(pass: Pass, path: string, bytes: number): void {
    if (bytes > (pass.changed?.bytes ?? -1)) pass.changed = { home: this.#home, path, bytes };
  }

  #copyOf(info: Deno.FileInfo): Copy {
    const inode = inodeOf(info);
    const copy = this.#copies.get(inode) ?? new Copy(`${this.#home}/copies/work/${inode}`);
    this.#copies.set(inode, copy);
    return copy;
  }

  #fileOf(path: string): string {
    return `${this.#home}/data/${path}`;
  }
}
