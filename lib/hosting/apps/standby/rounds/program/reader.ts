/**
 * Reads the volumes on the member that runs the application, and emits *patches* for its standby.
 * The node calls it through `main.ts`. A *round* is a series of *passes*, each of which sends the
 * paths that the feed (`feed.ts`) has *marked* as changed since the one before. Once nothing
 * changes during a pass, the patches give the files of one moment. The calls of a round are `pass`
 * (repeated), `confirmGrowth`, `flush` and `sync`, and then `end`.
 */
import { Buffer } from "node:buffer";
import { BlockHasher, SentFiles } from "./blocks.ts";
import { CHANGED, Feed, isCovered, LOGGED, type Marks, REPLACED } from "./feed.ts";
import { OpenFile, statusOf } from "./libc.ts";
import { PAUSED_BYTES, PIECE_BYTES, SYNCED_FILES } from "./limits.ts";
import {
  type BlockHashes,
  encodeFrame,
  type PassReport,
  type Patch,
  type ProgramEvent,
} from "./messages.ts";
import { Pass, type PassContext } from "./pass.ts";
import { type MappingScan, SilentWrites } from "./silent_writes.ts";

/** The node calls one method at a time, apart from `answer` and `interrupt`. */
export class Reader {
  readonly #tell: (event: ProgramEvent, data?: Uint8Array) => Promise<void>;
  readonly #context: PassContext;
  /** The patches that the node has not got yet. */
  #output: Uint8Array[] = [];
  #outputBytes = 0;
  #outputLimit = PIECE_BYTES;
  /** How long the current pass has waited for the node. */
  #waitedMs = 0;
  /** What this round has sent and not synced; `undefined` once that is too much to keep open. */
  #unsynced: Map<string, OpenFile> | undefined = new Map();
  #hashes: PromiseWithResolvers<BlockHashes | null> | undefined;
  #isInterrupted = false;
  #hasToldOfChange = false;

  /** Takes the directory of each volume, and starts to watch. */
  constructor(
    directories: Readonly<Record<string, string>>,
    tell: (event: ProgramEvent, data?: Uint8Array) => Promise<void>,
  ) {
    const feed = new Feed(directories);
    const sent = new SentFiles();
    this.#tell = tell;
    this.#context = {
      feed,
      sent,
      silent: new SilentWrites(feed, sent),
      hasher: new BlockHasher(),
      patched: new Map(),
      unverified: new Set(),
      assumed: new Set(),
      emit: (patch, data) => this.#emit(patch, data),
      askHashes: (path) => this.#askHashes(path),
      announce: (file) => void tell({ op: "reading", ...file }),
      keepForSync: (path, file) => this.#keepForSync(path, file),
    };
    void feed.follow(() => this.#tellOfChange());
  }

  /** See `PassReport.gap`. */
  gap(): PassReport["gap"] {
    return this.#context.feed.gap;
  }

  /** Marks everything, for a standby that has nothing. */
  markAll(): void {
    const { feed } = this.#context;
    for (const volume of feed.volumes) feed.mark(volume, REPLACED);
  }

  /** Marks the paths that rsync has found to differ, in a comparison that began at `since`. */
  markDifferences(paths: readonly string[], since: number): void {
    const { feed, sent, patched } = this.#context;
    feed.drain();
    for (const path of paths) {
      // The feed knows of these, and a file that is forgotten has to be hashed on both sides.
      const isKnown = feed.has(path) || patched.has(path) || (sent.get(path)?.readAt ?? 0) > since;
      if (isKnown) continue;
      sent.delete(path);
      feed.mark(path, CHANGED);
      feed.maxMarks++;
    }
    if (feed.isDue) this.#tellOfChange();
  }

  /** Rounds read only the end of a log. This has the next read all of it, up to a size. */
  verifyLogs(maxBytes: number): void {
    const { feed, sent, unverified } = this.#context;
    for (const path of unverified) {
      if ((sent.get(path)?.size ?? 0) > maxBytes) continue;
      feed.mark(path, CHANGED);
      unverified.delete(path);
    }
  }

  /** See `SilentWrites.update`. Returns its milliseconds, since a new mapping needs a walk. */
  noteMappings(scan: MappingScan): number {
    const startedAt = performance.now();
    this.#context.silent.update(scan);
    if (this.#context.feed.isDue) this.#tellOfChange();
    return performance.now() - startedAt;
  }

  /** Whether the standby lacks any change but those of logs. It sends nothing. */
  async hasChanges(): Promise<boolean> {
    const { feed, patched } = this.#context;
    this.#hasToldOfChange = false;
    feed.drain();
    if (!feed.isDue && patched.size === 0) await this.#markSilentWrites();
    return feed.isDue || patched.size > 0;
  }

  /** Makes a pass. While the programs are paused, it keeps more in memory. */
  async pass(isPaused: boolean): Promise<PassReport> {
    const { feed, patched } = this.#context;
    const startedAt = performance.now();
    this.#waitedMs = 0;
    this.#outputLimit = isPaused ? PAUSED_BYTES : PIECE_BYTES;
    this.#hasToldOfChange = false;
    feed.drain();
    const hasSent = await this.#send(feed.take());
    const readMs = performance.now() - startedAt - this.#waitedMs;
    feed.drain();
    // Silent writes show only if a second look finds other contents.
    if (hasSent && !isPaused && !feed.hasMarks) await this.#markSilentWrites();
    const isMoment = !feed.hasMarks;
    return { hasPatches: patched.size > 0, isMoment, readMs, gap: feed.gap };
  }

  /**
   * Whether the growing files, of which passes have read only the end, still begin as they did.
   * They then did so at the round's moment too, and no pause had to last while they were read.
   */
  async confirmGrowth(): Promise<boolean> {
    const { feed, sent, hasher, assumed } = this.#context;
    let isConfirmed = true;
    for (const path of assumed) {
      const old = sent.get(path);
      const isFile = statusOf(feed.locate(path))?.type === "file";
      using file = isFile ? OpenFile.read(feed.locate(path)) : undefined;
      if (old && file && await hasher.startsWith(file, old.blocks, old.size)) continue;
      if (old) sent.set(path, { ...old, isGrowing: false });
      feed.mark(path, CHANGED);
      isConfirmed = false;
    }
    assumed.clear();
    return isConfirmed;
  }

  /** Passes on the patches that are left. */
  async flush(): Promise<void> {
    const bytes = Buffer.concat(this.#output.splice(0));
    this.#outputBytes = 0;
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      await this.#wait(this.#tell({ op: "patches" }, bytes.subarray(at, at + PIECE_BYTES)));
    }
  }

  /**
   * Makes what the round has sent durable. Otherwise a power cut could take a write from the
   * holder, and the next round would take it from the standby too.
   */
  async sync(): Promise<void> {
    if (this.#unsynced === undefined) await this.syncAll();
    else await Promise.all(this.#unsynced.values().map((file) => file.sync()));
  }

  /** Makes the volumes durable. */
  async syncAll(): Promise<void> {
    const { feed } = this.#context;
    for (const volume of feed.volumes) {
      using directory = OpenFile.read(feed.locate(volume));
      await directory?.sync(true);
    }
  }

  /** Ends the round. Unless the standby has confirmed it, its paths are marked again. */
  end(isConfirmed: boolean): void {
    const { feed, sent, patched } = this.#context;
    if (!isConfirmed) {
      for (const [path, mark] of patched) feed.mark(path, mark);
      sent.deleteIf((path) => patched.has(path) || isCovered(patched, path));
    }
    patched.clear();
    this.#closeUnsynced();
    this.#unsynced = new Map();
    this.#output = [];
    this.#outputBytes = 0;
    this.#isInterrupted = false;
    if (feed.isDue) this.#tellOfChange();
  }

  /** Takes the answer to the event `hashes`. */
  answer(hashes: BlockHashes | null): void {
    this.#hashes?.resolve(hashes);
  }

  /** Makes a pass fail soon, until `end` is called. */
  interrupt(): void {
    this.#isInterrupted = true;
    this.answer(null);
  }

  /** Marks the files that have changed without an event since they were sent. */
  async #markSilentWrites(): Promise<void> {
    const { feed, silent, sent, hasher } = this.#context;
    for (const path of silent.suspects()) {
      if (statusOf(feed.locate(path))?.type !== "file") continue;
      using file = OpenFile.read(feed.locate(path));
      if (file && !await hasher.matchesFile(file, sent.get(path))) feed.mark(path, CHANGED);
    }
  }

  /** Returns whether it has sent any patch. After a failure, all its paths are marked again. */
  async #send(marks: Marks): Promise<boolean> {
    const { feed, sent, silent } = this.#context;
    const pass = new Pass(this.#context);
    await pass.run(marks, silent.suspects()).catch((error) => {
      for (const [path, mark] of marks) feed.mark(path, Math.max(mark, LOGGED));
      sent.deleteIf((path) => marks.has(path));
      throw error;
    });
    return pass.hasPatches;
  }

  #emit(patch: Patch, data?: Uint8Array): Promise<void> | void {
    const frame = encodeFrame(patch, data);
    this.#output.push(frame);
    this.#outputBytes += frame.length;
    if (this.#outputBytes > this.#outputLimit) return this.flush();
  }

  async #askHashes(path: string): Promise<BlockHashes | null> {
    this.#hashes = Promise.withResolvers();
    await this.#wait(this.#tell({ op: "hashes", path, key: this.#context.hasher.key }));
    return await this.#wait(this.#hashes.promise);
  }

  async #wait<Value>(node: Promise<Value>): Promise<Value> {
    const startedAt = performance.now();
    const value = await node;
    this.#waitedMs += performance.now() - startedAt;
    this.#context.feed.drain();
    if (this.#isInterrupted) throw new Error("the round has ended");
    return value;
  }

  /** Keeps the entry open, since it may have another name by the end of the round. */
  #keepForSync(path: string, file: OpenFile | undefined): void {
    if (file === undefined) return;
    if (this.#unsynced?.size === SYNCED_FILES) this.#closeUnsynced();
    (this.#unsynced ? this.#unsynced.get(path) : file)?.[Symbol.dispose]();
    this.#unsynced?.set(path, file);
  }

  #closeUnsynced(): void {
    for (const file of this.#unsynced?.values() ?? []) file[Symbol.dispose]();
    this.#unsynced = undefined;
  }

  #tellOfChange(): void {
    if (!this.#hasToldOfChange) void this.#tell({ op: "changed" });
    this.#hasToldOfChange = true;
  }
}
