/**
 * Watches volumes with inotify, and *marks* the paths that may differ from the standby's copy.
 * `Reader` takes the marks in each *pass*. A *round* of passes is one update of the standby.
 * A new or moved directory is marked as a whole, and is watched when it is next read, before it is
 * listed. So nothing in it is missed, and an event with its old path only causes a needless look.
 */
import { Buffer } from "node:buffer";
import { type Child, childrenOf, Inotify } from "./libc.ts";
import {
  BUSY_FEED_BYTES,
  DELETION_QUIET_MS,
  EMPTIED_FILES,
  FEED_REST_MS,
  MARKED_PATHS,
  ROUND_PATH_BYTES,
} from "./limits.ts";
import { parentOf, type PassReport, shownPath, volumeOf } from "./messages.ts";

/** A log has been written, which starts no round. */
export const LOGGED = 1;
/** The entry has changed, or is new or gone. */
export const CHANGED = 2;
/** The entry and everything below it may be different. */
export const REPLACED = 3;

/** The highest of those marks for each path. */
export type Marks = Map<string, number>;

const [MODIFY, ATTRIB, CLOSE_WRITE, MOVED_FROM, MOVED_TO] = [0x2, 0x4, 0x8, 0x40, 0x80];
const [CREATE, DELETE, OVERFLOW, IGNORED, IS_DIRECTORY] = [
  0x100,
  0x200,
  0x4000,
  0x8000,
  0x40000000,
];
const [ONLY_DIRECTORY, DO_NOT_FOLLOW] = [0x1000000, 0x2000000];
const NAME_EVENTS = CREATE | DELETE | MOVED_FROM | MOVED_TO;
const MASK = MODIFY | ATTRIB | CLOSE_WRITE | NAME_EVENTS | ONLY_DIRECTORY | DO_NOT_FOLLOW;
/** Names of logs. Not `000003.log`, in which LevelDB, RocksDB and Kafka keep their data. */
const LOG = /^(?!\d+\.log$).*\.log$/s;

/** Whether a directory above a path is marked as a whole. */
export function isCovered(marks: Marks, path: string): boolean {
  for (let above = parentOf(path); above !== ""; above = parentOf(above)) {
    if (marks.get(above) === REPLACED) return true;
  }
  return false;
}

/** Raises the mark of a path. */
export function addMark(marks: Marks, path: string, mark: number): void {
  if ((marks.get(path) ?? 0) < mark && !isCovered(marks, path)) marks.set(path, mark);
}

/** Throws if the tools could not handle an entry with this path. */
export function checkLength(path: string): void {
  if (path.length <= ROUND_PATH_BYTES) return;
  const problem = `the path ${JSON.stringify(shownPath(path))} has over ${ROUND_PATH_BYTES} bytes`;
  throw new Error(`${problem}: shorten or delete it`);
}

/** The feed of changes. A path starts with its volume's name. */
export class Feed {
  /** Set once it has missed changes: see `PassReport.gap`. It is never cleared. */
  gap: PassReport["gap"];
  /** With more marks, it reports an overflow. Each mark from rsync's comparison raises this. */
  maxMarks: number = MARKED_PATHS;
  /** The files that a writer has closed. It may have written them through a mapping. */
  readonly closed: Set<string> = new Set();
  /** When each file was created that is still open. Its writer may have mapped it. */
  readonly created: Map<string, number> = new Map();
  /** All names of each file that has several, by each of those. */
  readonly links: Map<string, ReadonlySet<string>> = new Map();
  readonly #inotify = new Inotify();
  readonly #directories: ReadonlyMap<string, string>;
  readonly #watched = new Map<number, string>();
  #marks: Marks = new Map();
  /** The values of `links` whose names are all marked. */
  readonly #markedLinks = new Set<ReadonlySet<string>>();
  #isDue = false;
  /** The deletions of files that the standby has, and the time of the last. */
  #deleted = { count: 0, at: 0 };

  /** Takes the directory of each volume, by its name. It returns once it watches all. */
  constructor(directories: Readonly<Record<string, string>>) {
    const asBytes = (text: string): string => Buffer.from(text).toString("latin1");
    this.#directories = new Map(Object.entries(directories).map(([k, v]) => [k, asBytes(v)]));
    for (const volume of this.volumes) this.watch(volume);
    const seen = new Set<number>();
    const linked = new Map<number, Set<string>>();
    this.walk((path, { type, inode }) => {
      if (type === "directory") this.watch(path);
      else if (seen.has(Number(inode))) linked.set(Number(inode), new Set());
      else seen.add(Number(inode));
    });
    if (linked.size === 0) return;
    this.walk((path, { inode }) => {
      const names = linked.get(Number(inode));
      if (names?.add(path)) this.links.set(path, names);
    });
  }

  /** The names of the volumes. */
  get volumes(): string[] {
    return [...this.#directories.keys()];
  }

  /** Whether anything but a log has changed since `take`. */
  get isDue(): boolean {
    return this.#isDue || this.gap !== undefined;
  }

  /** Whether anything has changed since `take`. */
  get hasMarks(): boolean {
    return this.#marks.size > 0;
  }

  /** Where a path is on the disk. */
  locate(path: string): string {
    const volume = volumeOf(path);
    return this.#directories.get(volume) + path.slice(volume.length);
  }

  /** Watches a directory, or notes its new path. */
  watch(path: string): void {
    const watch = this.#inotify.watch(this.locate(path), MASK);
    if (watch === "full") this.gap = "watches";
    else if (watch !== "gone") this.#watched.set(watch, path);
  }

  /** Visits every entry, each directory before it is listed. It reads no inode. */
  walk(visit: (path: string, child: Child) => unknown): void {
    const directories = this.volumes;
    for (let directory; (directory = directories.pop()) !== undefined;) {
      for (const child of childrenOf(this.locate(directory))) {
        const path = `${directory}/${child.name}`;
        checkLength(path);
        visit(path, child);
        if (child.type === "directory") directories.push(path);
      }
      this.drain();
    }
  }

  /** Whether a path is marked. */
  has(path: string): boolean {
    return this.#marks.has(path) || isCovered(this.#marks, path);
  }

  /** Marks a path. */
  mark(path: string, mark: number): void {
    addMark(this.#marks, path, mark);
    this.#isDue ||= mark > LOGGED;
  }

  /** Returns the marks, and starts again without any. */
  take(): Marks {
    const marks = this.#marks;
    this.#marks = new Map();
    this.#markedLinks.clear();
    this.#isDue = false;
    this.#deleted.count = 0;
    return marks;
  }

  /** Marks every change whose system call has returned. Returns the bytes of their events. */
  drain(): number {
    return this.#inotify.drain((watch, mask, name) => {
      const directory = this.#watched.get(watch);
      if (mask & OVERFLOW) this.gap ??= "overflow";
      else if (mask & IGNORED) this.#watched.delete(watch);
      else if (directory === undefined || this.gap !== undefined) return;
      else if (name === "") this.mark(directory, CHANGED);
      else this.#note(`${directory}/${name}`, name, mask);
    });
  }

  /**
   * Keeps the kernel's queue short, and calls `onDue` while a round is due. It waits for the end of
   * a large deletion, which the standby notices only if one round has all of it.
   */
  async follow(onDue: () => void): Promise<never> {
    let isBusy = false;
    while (true) {
      const isDeleting = this.#deleted.count >= EMPTIED_FILES &&
        Date.now() - this.#deleted.at < DELETION_QUIET_MS;
      if (!isDeleting && (this.isDue || this.closed.size > 0)) onDue();
      await this.#inotify.wait(isDeleting ? DELETION_QUIET_MS : -1);
      if (!isBusy) await new Promise((resolve) => setTimeout(resolve, FEED_REST_MS));
      isBusy = this.drain() > BUSY_FEED_BYTES;
    }
  }

  #note(path: string, name: string, mask: number): void {
    if (mask & (CLOSE_WRITE | DELETE | MOVED_FROM)) this.created.delete(path);
    // An event names one link, which may be gone before a pass can look for the others.
    const names = this.links.get(path);
    if (mask === DELETE) this.links.delete(path);
    else if (names && !this.#markedLinks.has(names)) {
      this.#markedLinks.add(names);
      for (const other of names) this.mark(other, CHANGED);
    }
    const isLog = LOG.test(name);
    if (mask === CREATE && !isLog) this.created.set(path, Date.now());
    if (mask === DELETE && !this.#marks.has(path)) {
      this.#deleted = { count: this.#deleted.count + 1, at: Date.now() };
    }
    if (mask & IS_DIRECTORY && mask & NAME_EVENTS) this.mark(path, REPLACED);
    else if (isLog && mask & (MODIFY | CLOSE_WRITE)) this.mark(path, LOGGED);
    else if (mask !== CLOSE_WRITE) this.mark(path, CHANGED);
    else if (!this.has(path)) this.closed.add(path);
    if (this.#marks.size > this.maxMarks) this.gap = "overflow";
  }
}
