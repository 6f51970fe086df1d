/**
 * Tests that the SQLite store keeps every durable change when background syncs stall or fail. The
 * store holds the Raft log in a database with a write-ahead log (WAL). A third file, the record,
 * summarizes the database so that lost data can be detected.
 */
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ClusterError, randomBelow, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { DatabaseFile } from "../../../../lib/base/io/disk/database_file.ts";
import { DATABASE_FILE, RECORD_FILE } from "../../../../lib/base/io/disk/folder_files.ts";
import { Prefetcher } from "../../../../lib/base/io/disk/prefetcher.ts";
import { SpaceReserve } from "../../../../lib/base/io/disk/space_reserve.ts";
import { SqliteStore } from "../../../../lib/base/io/disk/sqlite_store.ts";
import { SyncedFile } from "../../../../lib/base/io/disk/synced_file.ts";
import { WalFile } from "../../../../lib/base/io/disk/wal_file.ts";
import { NO_FULL_DISK, onSmallDisk } from "../../../support/full_disk.ts";

const WAL_FILE = `${DATABASE_FILE}-wal`;
const SECTOR_BYTES = 512;

/** A store with frequent checkpoints, whose background syncs return when the test says so. */
class StalledDisk {
  readonly #cleanup = new DisposableStack();
  /** Each file's contents as of its last completed sync. */
  readonly #durable = new Map<string, Uint8Array>();
  readonly folder = this.#temporary();
  readonly store = new SqliteStore(this.folder);
  /** The pending syncs, oldest first, with the names of their files. */
  readonly syncs: { name: string; end(error?: Error): void }[] = [];
  readonly failures: unknown[] = [];
  /**
   * What each prefetch returns. Before a commit, the store reads the pages that it will overwrite
   * into the page cache.
   */
  prefetched = Promise.resolve();

  constructor() {
    this.store.persist({ vote: { term: 1, votedFor: null } });
    for (const name of [DATABASE_FILE, WAL_FILE, RECORD_FILE]) {
      this.#durable.set(name, this.#read(name));
    }
    this.#replace(SpaceReserve.prototype, "checkpointPages", { get: () => 12 });
    this.#replace(Prefetcher.prototype, "load", { value: () => this.prefetched });
    const begin = (file: object) => this.#beginSync(fileNameOf(file));
    for (const { prototype } of [SyncedFile, DatabaseFile]) {
      this.#replace(prototype, "syncInBackground", {
        value() {
          return begin(this);
        },
      });
    }
    this.store.syncInBackground((error) => this.failures.push(error));
  }

  /** Completes the oldest pending sync, or fails it with `error`. */
  async endSync(error?: Error) {
    await nextTurn();
    this.syncs.shift()?.end(error);
    await nextTurn();
  }

  /** The Raft log after a power failure that keeps a random part of the unsynced sectors. */
  afterPowerFailure(random: SeededRandom) {
    const copy = this.#temporary();
    for (const [name, durable] of this.#durable) {
      const bytes = this.#read(name);
      const lossRate = [0, 0.1, 0.9, 1][randomBelow(random, 4)]!;
      for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
        if (random.next() >= lossRate) continue;
        bytes.fill(0, at, at + SECTOR_BYTES).set(durable.subarray(at, at + SECTOR_BYTES), at);
      }
      Deno.writeFileSync(`${copy}/${name}`, bytes);
    }
    return loadLog(copy);
  }

  [Symbol.dispose]() {
    this.store.close();
    this.#cleanup.dispose();
  }

  #beginSync(name: string) {
    const bytes = this.#read(name);
    return new Promise<void>((resolve, reject) => {
      const end = (error?: Error) => {
        if (error !== undefined) return reject(error);
        this.#durable.set(name, bytes);
        resolve();
      };
      this.syncs.push({ name, end });
    });
  }

  #read(name: string) {
    return Deno.readFileSync(`${this.folder}/${name}`);
  }

  #temporary() {
    return this.#cleanup.adopt(
      Deno.makeTempDirSync(),
      (path) => Deno.removeSync(path, { recursive: true }),
    );
  }

  #replace(target: object, name: string, descriptor: PropertyDescriptor) {
    const original = Object.getOwnPropertyDescriptor(target, name)!;
    Object.defineProperty(target, name, descriptor);
    this.#cleanup.defer(() => Object.defineProperty(target, name, original));
  }
}

function fileNameOf(file: object): string {
  if (file instanceof WalFile) return WAL_FILE;
  return file instanceof DatabaseFile ? DATABASE_FILE : RECORD_FILE;
}

function loadLog(folder: string) {
  const store = new SqliteStore(folder);
  const log = store.load()!;
  store.close();
  return log;
}

function entryOf(index: number, term = 1, bytes = 3_000) {
  return { index, term, data: `${index} `.padEnd(bytes, "x") };
}

Deno.test("a power failure during any sync keeps a prefix of the changes, with all durable ones", async () => {
  using disk = new StalledDisk();
  const { store } = disk;
  const random = new SeededRandom(1);
  // Each change has a new term, so the term that survives says which log to expect.
  const logs = new Map([[1, [] as ReturnType<typeof entryOf>[]]]);
  const synced = new Set<string | undefined>();
  let durableTerm = 1;
  for (let step = 0; step < 80; step++) {
    for (let changes = randomBelow(random, 3); changes > 0; changes--) {
      const term = logs.size + 1;
      const truncates = random.next() < 0.2;
      const kept = logs.get(term - 1)!.slice(0, truncates ? -3 : undefined);
      const added = entryOf(kept.length + 1, term, randomBelow(random, 9_000));
      logs.set(term, [...kept, added]);
      const vote = { term, votedFor: null };
      store.persist({ vote, entries: [added], ...truncates && { truncateFrom: added.index } });
      store.whenDurable(() => durableTerm = term);
    }
    store.blobs.put([[step + 1, `blob ${step}`]]);
    assertEquals(store.load()!.entries, logs.get(logs.size));
    await nextTurn();
    const { term, entries } = disk.afterPowerFailure(random);
    assert(term >= durableTerm, `step ${step}`);
    assertEquals(entries, logs.get(term));
    synced.add(disk.syncs[0]?.name);
    await disk.endSync();
  }
  assert(durableTerm > 40 && synced.has(DATABASE_FILE) && synced.has(RECORD_FILE));
  assertEquals([...store.blobs.ids()].length, 80);
  assertEquals(disk.failures, []);
});

Deno.test("a commit index is not recorded before its entries are durable", async () => {
  for (const error of [undefined, new Error("Input/output error")]) {
    using disk = new StalledDisk();
    let isDurable = false;
    disk.store.persist({ entries: [entryOf(1)] });
    disk.store.noteCommit(1);
    disk.store.whenDurable(() => isDurable = true);
    await disk.endSync(error);
    disk.store.close();
    assertEquals([isDurable, loadLog(disk.folder).commit], error ? [false, undefined] : [true, 1]);
  }
});

Deno.test("a failed background sync stops the store, even if a later flush succeeded", async () => {
  using disk = new StalledDisk();
  disk.store.persist({ entries: [entryOf(1)] });
  await nextTurn();
  disk.store.flush();
  await disk.endSync(new Error("Input/output error"));
  assertStringIncludes(String(disk.failures), "Input/output error");
  assertThrows(() => disk.store.persist({ entries: [entryOf(2)] }), ClusterError, "failed before");
});

Deno.test("a commit waits for the prefetch, and succeeds even if the prefetch fails", async () => {
  using disk = new StalledDisk();
  const prefetch = Promise.withResolvers<void>();
  disk.prefetched = prefetch.promise;
  const readWal = () => Deno.readFileSync(`${disk.folder}/${WAL_FILE}`);
  const before = readWal();
  let isDurable = false;
  disk.store.persist({ entries: [entryOf(1)] });
  disk.store.whenDurable(() => isDurable = true);
  await nextTurn();
  assertEquals([readWal(), isDurable], [before, false]);
  prefetch.reject(new Error("Input/output error"));
  await disk.endSync();
  assertEquals([isDurable, disk.failures], [true, []]);
});

Deno.test("a commit starts all its prefetches at once, with one read for each", async () => {
  using cleanup = new DisposableStack();
  const folder = Deno.makeTempDirSync();
  cleanup.defer(() => Deno.removeSync(folder, { recursive: true }));
  const store = new SqliteStore(folder);
  cleanup.defer(() => store.close());
  const { prototype } = Deno.FsFile;
  const { read } = prototype;
  cleanup.defer(() => prototype.read = read);
  let reads = 0;
  prototype.read = function (buffer) {
    reads++;
    return read.call(this, buffer);
  };
  const durable = Promise.withResolvers<void>();
  store.syncInBackground(durable.reject);
  store.persist({ vote: { term: 1, votedFor: null } });
  const readsAtOnce = reads;
  store.whenDurable(durable.resolve);
  await durable.promise;
  // The WAL's header, the WAL's end and the record.
  assertEquals([readsAtOnce, reads], [3, 3]);
});

Deno.test("the WAL is kept if a checkpoint's pages never reach the disk", async () => {
  using disk = new StalledDisk();
  const path = `${disk.folder}/${DATABASE_FILE}`;
  const before = Deno.readFileSync(path);
  const entries = [entryOf(1, 1, 200_000)];
  disk.store.persist({ entries });
  await disk.endSync();
  assertEquals(disk.syncs[0]?.name, DATABASE_FILE);
  await disk.endSync(new Error("Input/output error"));
  disk.store.close();
  Deno.writeFileSync(path, before);
  assertEquals(loadLog(disk.folder).entries, entries);
});

Deno.test("checkpoints bound the WAL, sync in the background, and keep SQLite's lock", async () => {
  const folder = Deno.makeTempDirSync();
  const store = new SqliteStore(folder);
  const { syncDataSync } = Deno.FsFile.prototype;
  try {
    const failed = Promise.withResolvers<void>();
    store.syncInBackground(failed.reject);
    Deno.FsFile.prototype.syncDataSync = () => assert(false, "A sync blocks");
    for (let index = 1; index <= 16; index++) {
      store.persist({ entries: [entryOf(index, 1, 1_000_000)] });
      await Promise.race([new Promise<void>((done) => store.whenDurable(done)), failed.promise]);
    }
    await new Promise<void>((done) => store.whenIdle(done));
    assert(Deno.statSync(`${folder}/${WAL_FILE}`).size < 11_000_000);
    const open = `new (await import("node:sqlite")).DatabaseSync("${DATABASE_FILE}")` +
      `.exec("PRAGMA busy_timeout = 0; SELECT * FROM meta")`;
    const other = await new Deno.Command(Deno.execPath(), { args: ["eval", open], cwd: folder })
      .output();
    assertStringIncludes(new TextDecoder().decode(other.stderr), "database is locked");
  } finally {
    Deno.FsFile.prototype.syncDataSync = syncDataSync;
    store.close();
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test({
  name: `a batch larger than the WAL's preallocated space commits on a full disk${NO_FULL_DISK}`,
  ignore: NO_FULL_DISK !== "",
  fn: () =>
    onSmallDisk(32 << 20, async (folder) => {
      const store = new SqliteStore(folder);
      store.persist({ vote: { term: 1, votedFor: null } });
      store.reserveSpace();
      assertThrows(() => Deno.writeFileSync(`${folder}/filling`, new Uint8Array(32 << 20)));
      const failures: unknown[] = [];
      store.syncInBackground((error) => failures.push(error));
      for (let index = 1; index <= 13; index++) {
        store.persist({ entries: [entryOf(index, 1, 100_000)] });
      }
      await new Promise<void>((done) => store.whenIdle(done));
      store.close();
      assertEquals(failures, []);
      Deno.removeSync(`${folder}/filling`);
      assertEquals(loadLog(folder).entries.length, 13);
    }),
});
