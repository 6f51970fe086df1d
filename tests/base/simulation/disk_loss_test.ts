import { assert, assertEquals, assertThrows } from "@std/assert";
import { ClusterError, SeededRandom } from "../../../lib/base/core/mod.ts";
import { HostWorld, SimDisk } from "../../support/simulation/mod.ts";
import { DiskContents } from "../../support/simulation/disk_contents.ts";
import { entries, metaOf } from "../io/disk/store_compliance.ts";

/**
 * A disk with the entries of one node, the first three behind a snapshot; its process is dead.
 */
function written(isSnapshotTaken = false, last = 5) {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  const process = world.boot(1);
  const store = disk.mount(process);
  store.saveIdentity({ id: "a", cluster: "c" });
  store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, last) });
  if (isSnapshotTaken) {
    store.saveChunks(3, 0, [{ a: 1 }, { b: 2 }]);
    store.compact(3, metaOf(3));
  }
  world.advance(1_000);
  process.kill();
  return { world, disk };
}

Deno.test("a disk's durable contents are what its process has synced", () => {
  const { disk } = written();
  assertEquals([1, 5, 6].map((index) => disk.holds(index, undefined)), [true, true, false]);
  assertEquals([disk.holds(2, 1), disk.holds(2, 7)], [true, false]);
  const world = new HostWorld(new SeededRandom(1));
  const fresh = new SimDisk(1);
  fresh.mount(world.boot(1)).persist({ entries: entries(1, 1) });
  assertEquals(fresh.holds(1, undefined), false, "its sync has not returned");
  world.advance(1_000);
  assertEquals(fresh.holds(1, undefined), true);
});

Deno.test("an entry is held by the snapshot that stands for it", () => {
  const { world, disk } = written(true);
  assertEquals([3, 4, 5, 6].map((index) => disk.holds(index, undefined)), [
    true,
    true,
    true,
    false,
  ]);
  const store = disk.mount(world.boot(1));
  const { meta, chunks } = store.latestSnapshot() ?? { meta: undefined, chunks: [] };
  assertEquals([meta, [...chunks]], [metaOf(3), [{ a: 1 }, { b: 2 }]]);
  assertEquals(store.load()?.entries.length, 2);
});

Deno.test("a disk that has lost something is not opened, and its record says what it had", () => {
  const left = {
    "its last entries": [true, true],
    "its log": [true, false],
    "everything": [false, false],
  } as const;
  for (const what of ["its last entries", "its log", "everything"] as const) {
    const { world, disk } = written(false, 9);
    assertEquals(disk.lose(what), true);
    const { contents } = disk.copy(world.now);
    assertEquals([contents.identity !== undefined, contents.holds(1, 1)], [...left[what]], what);
    assertThrows(() => disk.mount(world.boot(1)), ClusterError, "Cannot use the simulated disk");
  }
});

Deno.test("a disk that holds only a node's identity shows that everything else is gone", () => {
  for (let seed = 1; seed <= 10; seed++) {
    for (const how of ["kill", "silence"] as const) {
      const world = new HostWorld(new SeededRandom(seed));
      const disk = new SimDisk(seed);
      const process = world.boot(1);
      disk.mount(process).saveIdentity({ id: "a", cluster: "c" });
      world.advance(1_000);
      process[how]();
      disk.lose("everything");
      assertThrows(() => disk.mount(world.boot(1)), ClusterError, "node identity");
    }
  }
});

Deno.test("losing all entries covered by a snapshot goes unnoticed, but losing only the last does not", () => {
  const contents = () => {
    const made = new DiskContents();
    const [snapshot, texts] = [JSON.stringify(metaOf(3)), entries(1, 3).map((each) => each)];
    made.apply({ type: "state", index: 3, first: 0, chunks: ["{}"] });
    made.apply({
      ...{ type: "log", vote: undefined, snapshot, truncateFrom: undefined },
      entries: texts.map((each) => [each.index, JSON.stringify(each)]),
    });
    return made;
  };
  assertEquals([1, 2, 3, Infinity].map((count) => contents().lose(count)), [
    true,
    true,
    false,
    false,
  ]);
});

Deno.test("a disk is copied as it is in that moment, with what was noted of it", () => {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  const process = world.boot(1);
  disk.mount(process).persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 5) });
  const before = disk.copy(process.time - 0.01);
  assertEquals([before.contents.holds(5, 1), before.held.last], [false, 0]);
  const then = disk.copy(process.time);
  assertEquals([then.contents.holds(5, 1), then.held.last], [true, 5]);
});

Deno.test("nothing is lost with the log entries that a snapshot replaces", () => {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  const process = world.boot(1);
  const store = disk.mount(process);
  store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 3) });
  store.saveChunks(3, 0, [{ a: 1 }]);
  // The snapshot is taken, and the entries that it stands for are kept.
  store.compact(0, metaOf(3));
  world.advance(1_000);
  process.kill();
  assertEquals(disk.lose("its log"), false);
  assertEquals(disk.mount(world.boot(1)).load()?.entries, []);
});

Deno.test("a lost log shows where the snapshot does not stand for all of it", () => {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  const process = world.boot(1);
  const store = disk.mount(process);
  store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 4) });
  store.saveChunks(3, 0, [{ a: 1 }]);
  store.compact(0, metaOf(3));
  world.advance(1_000);
  process.kill();
  assertEquals(disk.lose("its log"), true);
  assertEquals([disk.holds(3, undefined), disk.holds(4, undefined)], [true, false]);
});

Deno.test("one to five of the last entries are lost", () => {
  const left = new Set<number>();
  for (let seed = 1; seed <= 40; seed++) {
    const world = new HostWorld(new SeededRandom(1));
    const disk = new SimDisk(seed);
    const process = world.boot(1);
    disk.mount(process).persist({ entries: entries(1, 9) });
    world.advance(1_000);
    process.kill();
    assertEquals(disk.lose("its last entries"), true);
    left.add(Array.from({ length: 9 }, (_, at) => disk.holds(at + 1, 1)).lastIndexOf(true) + 1);
  }
  assertEquals([...left].toSorted(), [4, 5, 6, 7, 8]);
});

Deno.test("a disk restored from a copy opens without detecting a loss", () => {
  const { world, disk } = written();
  const copy = disk.copy(world.now);
  const process = world.boot(1);
  disk.mount(process).persist({ entries: entries(6, 9) });
  world.advance(1_000);
  process.kill();
  disk.putBack(copy);
  assertEquals([disk.holds(5, undefined), disk.holds(6, undefined)], [true, false]);
  const again = disk.mount(world.boot(1));
  assertEquals(again.load()?.entries.length, 5);
  assertEquals(again.identity(), { id: "a", cluster: "c" });
});

Deno.test("a process dies in the sync of the selected record only", () => {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  const process = world.boot(1);
  const store = disk.mount(process);
  disk.dieWriting("silence", (record) => record.type === "log" && record.vote !== undefined);
  store.persist({ entries: entries(1, 2) });
  world.advance(1_000);
  assert(process.isRunning);
  store.persist({ vote: { term: 1, votedFor: "a" } });
  world.advance(100);
  assertEquals(process.state, "silent");
  // It was that life's: the next one writes its vote, and lives.
  disk.dieWriting("silence", (record) => record.type === "log");
  const next = world.boot(1);
  disk.mount(next).persist({ vote: { term: 2, votedFor: "a" } });
  world.advance(1_000);
  assert(next.isRunning);
});

Deno.test("a state that was not saved to its end is gone when the disk is opened again", () => {
  const { world, disk } = written();
  const process = world.boot(1);
  const store = disk.mount(process);
  store.saveChunks(5, 0, [{ a: 1 }]);
  world.advance(1_000);
  process.kill();
  const again = disk.mount(world.boot(1));
  assertEquals([disk.unfinished, again.latestSnapshot()], [1, undefined]);
  assertThrows(() => again.compact(5, metaOf(5)), ClusterError, "no state of index 5");
  again.saveChunks(5, 0, [{ a: 1 }]);
  again.compact(5, metaOf(5));
  again.saveChunks(8, 0, [{ b: 2 }]);
  again.compact(5, metaOf(8));
  world.advance(1_000);
  assertEquals(disk.mount(world.boot(1)).latestSnapshot()?.meta, metaOf(8));
  assertEquals(disk.unfinished, 1, "what was adopted is finished");
});

Deno.test("a disk takes as long for a sync as it is told, but for one in a hundred", () => {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  disk.syncMs = [5, 6];
  const process = world.boot(1);
  const store = disk.mount(process);
  const tookMs: number[] = [];
  for (let index = 1; index <= 1_000; index++) {
    const before = process.time;
    store.persist({ entries: entries(index, index) });
    tookMs.push(process.time - before);
    world.advance(200);
  }
  assert(Math.min(...tookMs) >= 5 && Math.max(...tookMs) <= 80);
  const stalls = tookMs.filter((ms) => ms > 6.001);
  assert(stalls.length > 1 && stalls.length < 30 && Math.min(...stalls) >= 10, stalls.join());
});

Deno.test("a dead process or a closed store writes nothing", () => {
  const { world, disk } = written();
  const process = world.boot(1);
  const store = disk.mount(process);
  store.close();
  assertThrows(() => store.persist({ entries: entries(6, 6) }), ClusterError, "is closed");
  process.kill();
  store.persist({ entries: entries(6, 6) });
  const other = world.boot(1);
  const late = disk.mount(other);
  other.kill();
  late.persist({ entries: entries(6, 6) });
  late.noteCommit(4);
  world.advance(1_000);
  assertEquals([disk.holds(5, undefined), disk.holds(6, undefined)], [true, false]);
  assertEquals([disk.held.last, disk.held.commit], [5, 0]);
});

Deno.test("a power loss rolls the side record back no further than its last sync", () => {
  const commits = new Set<number | null>();
  for (let seed = 1; seed <= 60; seed++) {
    const world = new HostWorld(new SeededRandom(seed));
    const disk = new SimDisk(seed);
    const process = world.boot(1);
    const store = disk.mount(process);
    store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 3) });
    store.noteCommit(1);
    world.advance(1_000);
    process.kill();
    const next = world.boot(1);
    const again = disk.mount(next);
    for (const index of [2, 3]) again.noteCommit(index);
    next[seed % 2 === 0 ? "silence" : "kill"]();
    disk.mount(world.boot(1));
    if (seed % 2 === 0) commits.add(disk.held.commit);
    else assertEquals(disk.held.commit, 3, "the machine's memory outlives a process");
  }
  assertEquals([...commits].toSorted(), [1, 2, 3]);
});

Deno.test("a crash at any point of a snapshot install is not reported as a loss", () => {
  for (let seed = 1; seed <= 60; seed++) {
    const [how, index] = [seed % 2 === 0 ? "kill" : "silence", seed % 3 === 0 ? 20 : 3] as const;
    const world = new HostWorld(new SeededRandom(seed));
    const disk = new SimDisk(seed);
    const process = world.boot(1);
    const store = disk.mount(process);
    store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 9) });
    store.saveChunks(index, 0, [{ a: 1 }]);
    world.advance(1_000);
    disk.dieWriting(how, (record) => record.type === "adopt");
    store.install(metaOf(index));
    world.advance(1_000);
    assert(process.isDead);
    const left = disk.mount(world.boot(1)).load()?.entries.length;
    assert(left === 0 || left === 9, `${left} entries`);
  }
});

Deno.test("a crash at any point of a log truncation is not reported as a loss", () => {
  const counts = new Set<number | undefined>();
  for (let seed = 1; seed <= 60; seed++) {
    const world = new HostWorld(new SeededRandom(seed));
    const disk = new SimDisk(seed);
    const process = world.boot(1);
    const store = disk.mount(process);
    store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 9) });
    world.advance(1_000);
    disk.dieWriting(seed % 2 === 0 ? "kill" : "silence", (record) => record.type === "log");
    store.persist({ truncateFrom: 4, entries: [] });
    world.advance(1_000);
    assertEquals([process.isDead, disk.held.last], [true, 3]);
    counts.add(disk.mount(world.boot(1)).load()?.entries.length);
  }
  assertEquals(counts, new Set([3, 9]));
});
