import {
  type Clock,
  diskMessageOf,
  type FileSystem,
  firstWords,
  LOG_LINE_CHARACTERS,
  type Millis,
  piecesOf,
  Semaphore,
  Signal,
  sleep,
  type Timer,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import {
  APP_LOG_AGE_MS,
  APP_LOG_BYTES,
  LOG_CHUNK_BYTES,
  LOG_RETRY_MS,
  LOG_SPARE_BYTES,
  LOG_STOP_MS,
  LOG_SWEEP_MS,
  LOG_WRITE_MS,
  LOGGED_APPS,
} from "../limits.ts";
import { LOGGED_APP, type LogPage, type LogRequest, type StoredLine } from "../protocol/mod.ts";
import type { LogRetention } from "../retention.ts";
import { LineBuffer } from "./line_buffer.ts";
import { formatLine, type NewLine } from "./line_format.ts";
import { LogFiles } from "./log_files.ts";
import { type Extent, Scanner } from "./scan.ts";

/** Where a member's logs are stored. */
export interface LogDisk {
  /** The member's files. */
  readonly files: FileSystem;
  /** The data directory. The logs are in its `logs`. */
  readonly data: string;
}

/** What logs need from their node. */
export interface LoggingNode extends Pick<HostNode, "events"> {
  /** Its clock. */
  readonly ports: { readonly clock: Clock };
}

interface AppLog {
  readonly buffer: LineBuffer;
  /** Absent without a disk. */
  readonly stored: LogFiles | undefined;
  /** Why its last write failed. */
  problem?: string | undefined;
}

/**
 * A log starts at this multiple of the time, at least. Its positions then exceed those that a
 * follower has from before a restart, even of lines that never reached the disk.
 */
const POSITIONS_PER_MS = 1_000;

/** The logs of all applications on one member. */
export class MemberLogs {
  readonly #node: LoggingNode;
  readonly #clock: Clock;
  readonly #disk: LogDisk | undefined;
  readonly #retention: LogRetention;
  readonly #apps = new Map<string, AppLog>();
  readonly #added = new Signal<[app: string]>();
  readonly #searches = new Semaphore(1);
  /** One write or deletion at a time, so that a slow disk holds only one of the node's threads. */
  readonly #changes = new Semaphore(1);
  readonly #stopping = new AbortController();
  readonly #unsubscribe: () => void;
  #scanner: Scanner | undefined;
  /** Set from when a write is scheduled until it has ended. */
  #writing: Timer | undefined;
  #sweeping: Timer | undefined;
  #time = { at: -1, text: "" };

  /** Collects the lines of deployed programs from the node's events, in memory without `disk`. */
  constructor(node: LoggingNode, disk?: LogDisk, retention: Partial<LogRetention> = {}) {
    const { bytes = APP_LOG_BYTES, ageMs = APP_LOG_AGE_MS } = retention;
    this.#node = node;
    this.#clock = node.ports.clock;
    this.#disk = disk;
    this.#retention = { bytes, ageMs };
    this.#unsubscribe = node.events.listen((event) => {
      if (event.event !== "line" && event.event !== "program") return;
      const { program, worker } = event;
      const slash = program.indexOf("/");
      if (slash < 0) return;
      const [app, source] = [program.slice(0, slash), program.slice(slash + 1)];
      const { level, trace, text } = event.event === "line"
        ? event
        : { level: "info", trace: undefined, text: event.message };
      this.add({ app, source, worker, level, trace, text });
    });
  }

  /** Opens the logs in a node's data directory, or in memory if it has none. */
  static async open(node: HostNode, retention: Partial<LogRetention>): Promise<MemberLogs> {
    const { ports: { loadFileSystem }, store: { directory } } = node;
    if (loadFileSystem === undefined || directory === undefined) return new MemberLogs(node);
    const files = await new Promise<FileSystem>((loaded) => loadFileSystem(loaded));
    const logs = new MemberLogs(
      node,
      { files, data: files.resolve(directory, "write") },
      retention,
    );
    await logs.load();
    return logs;
  }

  /** Finds the logs of earlier starts. It must precede the first line, and never throws. */
  async load(): Promise<void> {
    try {
      const names = await this.#disk?.files.list(`${this.#disk.data}/logs`) ?? [];
      for (const app of names.filter((name) => LOGGED_APP.test(name))) {
        const { stored, buffer } = this.#logOf(app);
        await stored?.load();
        const last = stored?.files.at(-1);
        if (last === undefined) this.#apps.delete(app);
        else buffer.end = Math.max(buffer.end, last.start + last.size);
      }
    } catch (error) {
      this.#warn(`Cannot read the stored logs: ${diskMessageOf(error)}`);
    }
    if (this.#apps.size > 0) this.#sweepIn(0);
  }

  /** Adds a masked line. It never waits for the disk. */
  add(line: NewLine): void {
    if (this.#stopping.signal.aborted || !LOGGED_APP.test(line.app)) return;
    const at = Math.floor(this.#clock.wallTime());
    if (at !== this.#time.at) this.#time = { at, text: new Date(at).toISOString() };
    const { buffer } = this.#logOf(line.app);
    for (const piece of piecesOf(line.text, LOG_LINE_CHARACTERS)) {
      buffer.add(at, formatLine(this.#time.text, line, piece));
    }
    this.#writeIn(LOG_WRITE_MS);
    this.#added.emit(line.app);
  }

  /** Serves one request. */
  async read(request: LogRequest, signal?: AbortSignal): Promise<LogPage> {
    const { app, after, before, waitMs = 0 } = request;
    if (after !== undefined && waitMs > 0 && after >= (this.#apps.get(app)?.buffer.end ?? 0)) {
      const news = new AbortController();
      const stop = this.#added.subscribe((name) => name === app && news.abort());
      await sleep(this.#clock, waitMs, news.signal, this.#stopping.signal, signal);
      stop();
    }
    const log = this.#apps.get(app);
    if (log === undefined || (after ?? before) === undefined) {
      return { lines: [], next: after ?? 0, end: log?.buffer.end ?? 0, isKnown: log !== undefined };
    }
    return await this.#searches.run(async () => {
      // While reads keep completing, the runtime polls its sockets only rarely.
      if (this.#searches.waiting > 0) await sleep(this.#clock, 0);
      signal?.throwIfAborted();
      const { end } = log.buffer;
      const since = Math.max(request.since ?? 0, this.#clock.wallTime() - this.#retention.ageMs);
      this.#scanner ??= new Scanner(this.#clock);
      const found = await this.#scanner.scan(extentsOf(log), end, { ...request, since });
      // Checked last, because a file may be deleted while it is read.
      const deletedTo = log.stored?.deletedTo ?? 0;
      if (after !== undefined && after > 0 && after < deletedTo) {
        const line = overtaken(app, after, extentsOf(log)[0]?.firstAt ?? this.#clock.wallTime());
        return { lines: [line], next: deletedTo, end, isKnown: true };
      }
      return { ...found, end, isKnown: true };
    });
  }

  /** Deletes an application's log files, and returns whether it had any. Unwritten lines stay. */
  delete(app: string): Promise<boolean> {
    return this.#changes.run(async () => {
      const stored = this.#apps.get(app)?.stored;
      if (!stored?.files.length) return false;
      await stored.trim(Infinity);
      return true;
    });
  }

  /** Writes what is left, unless the disk takes too long. */
  async stop(): Promise<void> {
    this.#unsubscribe();
    this.#stopping.abort();
    this.#writing?.cancel();
    this.#sweeping?.cancel();
    if (this.#disk === undefined) return;
    const written = new AbortController();
    void this.#write().then(() => written.abort());
    await sleep(this.#clock, LOG_STOP_MS, written.signal);
  }

  #logOf(app: string): AppLog {
    const known = this.#apps.get(app);
    if (known !== undefined) return known;
    const disk = this.#disk;
    const otherwise = disk === undefined ? "this node has no --data" : "the disk is too slow";
    const start = Math.floor(this.#clock.wallTime()) * POSITIONS_PER_MS;
    const log: AppLog = {
      buffer: new LineBuffer(start, () => log.problem ?? otherwise),
      stored: disk && new LogFiles(disk.files, `${disk.data}/logs/${app}`, this.#retention),
    };
    this.#apps.set(app, log);
    return log;
  }

  #writeIn(delayMs: Millis): void {
    if (this.#disk === undefined || this.#stopping.signal.aborted) return;
    this.#writing ??= this.#clock.setTimer(delayMs, async () => {
      await this.#write();
      this.#writing = undefined;
      const waiting = [...this.#apps.values()].filter(({ buffer }) => buffer.chunks.length > 0);
      if (waiting.some(({ problem }) => problem === undefined)) this.#writeIn(LOG_WRITE_MS);
      else if (waiting.length > 0) this.#writeIn(LOG_RETRY_MS);
      this.#sweepIn(LOG_SWEEP_MS);
    });
  }

  /** The applications take turns, a chunk each, so that a noisy one does not starve the others. */
  #write(): Promise<void> {
    return this.#changes.run(async () => {
      // A chunk that is still filling waits for the next time, unless the node is stopping.
      const isDue = ({ buffer, problem }: AppLog) =>
        problem === undefined && buffer.chunks.length > (this.#stopping.signal.aborted ? 0 : 1);
      do {
        for (const [app, log] of this.#apps) await this.#writeChunk(app, log);
      } while (this.#apps.values().some(isDue));
    });
  }

  async #writeChunk(app: string, log: AppLog): Promise<void> {
    const { buffer, stored } = log;
    const disk = this.#disk;
    if (disk === undefined || stored === undefined || buffer.chunks.length === 0) return;
    let problem: string | undefined;
    try {
      await stored.trim(this.#clock.wallTime(), LOG_CHUNK_BYTES);
      if ((disk.files.room(disk.data) ?? Infinity) < LOG_SPARE_BYTES) problem = "the disk is full";
      else {
        const isLast = this.#stopping.signal.aborted && buffer.chunks.length === 1;
        await buffer.writeOldest((chunk) => stored.write(chunk, isLast));
      }
    } catch (error) {
      problem = firstWords(diskMessageOf(error), 200);
    }
    if (problem !== undefined && log.problem === undefined) {
      this.#warn(`Cannot store the log of ${app}, so only its newest lines are kept: ${problem}`);
    }
    log.problem = problem;
  }

  #sweepIn(delayMs: Millis): void {
    if (this.#stopping.signal.aborted) return;
    this.#sweeping ??= this.#clock.setTimer(delayMs, async () => {
      await this.#changes.run(() => this.#sweep());
      this.#sweeping = undefined;
      if (this.#apps.size > 0) this.#sweepIn(LOG_SWEEP_MS);
    });
  }

  /** Deletes what is too old, and the logs that have been idle longest if there are too many. */
  async #sweep(): Promise<void> {
    const lastAt = (log: AppLog) => extentsOf(log).at(-1)?.lastAt ?? 0;
    const newestFirst = [...this.#apps].sort(([, a], [, b]) => lastAt(b) - lastAt(a));
    for (const [rank, [app, log]] of newestFirst.entries()) {
      await log.stored?.trim(rank < LOGGED_APPS ? this.#clock.wallTime() : Infinity)
        .catch((error) => this.#warn(`Cannot delete old logs of ${app}: ${diskMessageOf(error)}`));
      if (extentsOf(log).length === 0) this.#apps.delete(app);
    }
  }

  #warn(message: string): void {
    this.#node.events.emit({ event: "warning", code: "STORE_FAILED", message });
  }
}

function extentsOf({ stored, buffer }: AppLog): Extent[] {
  return [...stored?.files ?? [], ...buffer.chunks];
}

/** The note for a reader that is slower than the log is deleted. */
function overtaken(app: string, seq: number, at: Millis): StoredLine {
  const text = "lines are missing here: they were deleted before they were read";
  return { seq, at: Math.floor(at), program: `${app}/`, level: "warning", text };
}
