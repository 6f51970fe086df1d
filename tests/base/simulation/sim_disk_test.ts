import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  ClusterError,
  type LogChange,
  SeededRandom,
  SNAPSHOT_ENTRIES,
} from "../../../lib/base/core/mod.ts";
import { HostWorld, SimDisk } from "../../support/simulation/mod.ts";
import { entries, testStore } from "../io/disk/store_compliance.ts";

const FOUNDED: LogChange = { vote: { term: 1, votedFor: "a" }, entries: entries(1, 3) };

testStore("simulated disk", () => ({
  store: new SimDisk(1).mount(new HostWorld(new SeededRandom(1)).boot(1)),
  end: () => {},
}));

/**
 * The log on a disk whose process died while its last write was under way, and what became of it.
 */
function logAfterCrash(seed: number, how: "kill" | "silence") {
  const world = new HostWorld(new SeededRandom(seed));
  const disk = new SimDisk(seed);
  const process = world.boot(1);
  const store = disk.mount(process);
  store.persist(FOUNDED);
  world.advance(1_000);
  process.dieInSync(how, 1_000);
  store.persist({ truncateFrom: 3, entries: entries(3, 4, 2) });
  // It never comes to this: the one before has not returned.
  store.persist({ entries: entries(5, 5, 2) });
  world.advance(1_000);
  const lives = [1, 2].map(() => {
    const life = world.boot(1);
    const log = disk.mount(life).load()?.entries as { index: number; term: number }[];
    world.advance(1_000);
    life.kill();
    return log.map(({ index, term }) => `${index}:${term}`);
  });
  assertEquals(lives[0], lives[1], "what became of it once stays so");
  return { log: lives[0], fates: disk.fates };
}

Deno.test("what was whole at a crash is there once, and not again over what came later", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const world = new HostWorld(new SeededRandom(seed));
    const disk = new SimDisk(seed);
    const [first, second] = [world.boot(1), world.boot(2)];
    const store = disk.mount(first);
    store.persist(FOUNDED);
    world.advance(1_000);
    first.dieInSync("kill", 1_000);
    store.persist({ entries: entries(4, 6) });
    world.advance(1_000);
    disk.mount(second).persist({ truncateFrom: 2, entries: entries(2, 2, 2) });
    world.advance(1_000);
    second.kill();
    assertEquals(disk.mount(world.boot(1)).load()?.entries, [
      ...entries(1, 1),
      ...entries(2, 2, 2),
    ]);
  }
});

Deno.test("a write whose sync was cut off by a crash is there whole or not at all, and all before it are", () => {
  const total = { whole: 0, torn: 0, lost: 0 };
  for (let seed = 1; seed <= 40; seed++) {
    const { log, fates } = logAfterCrash(seed, seed % 2 === 0 ? "kill" : "silence");
    const wasWhole = fates.whole === 1;
    assertEquals(fates.whole + fates.torn + fates.lost, 1);
    assertEquals(log, wasWhole ? ["1:1", "2:1", "3:2", "4:2"] : ["1:1", "2:1", "3:1"]);
    for (const fate of ["whole", "torn", "lost"] as const) total[fate] += fates[fate];
  }
  assert(Math.min(total.whole, total.torn, total.lost) > 0, JSON.stringify(total));
});

Deno.test("a process blocked in a sync neither sends nor receives until it returns", () => {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  disk.syncMs = [100, 100];
  const process = world.boot(1);
  const store = disk.mount(process);
  const seen: string[] = [];
  store.persist(FOUNDED);
  process.emit(() => seen.push(`sent at ${Math.round(world.now)}`));
  world.after(50, () =>
    process.perform(() => {
      seen.push(`woken at ${Math.round(world.now)}`);
      process.emit(() => seen.push(`answered at ${Math.round(world.now)}`));
    }));
  world.advance(99);
  assertEquals(seen, []);
  world.advance(2);
  assertEquals(seen, ["sent at 100", "woken at 100", "answered at 100"]);
});

Deno.test("a process that does not wait for its disk goes on, and may lose what it relies on", () => {
  const world = new HostWorld(new SeededRandom(1));
  const disk = new SimDisk(1);
  disk.syncMs = [5, 5];
  const process = world.boot(1);
  const store = disk.mount(process, (record) => record.type !== "log");
  store.persist(FOUNDED);
  assertEquals([process.isSyncing, disk.holds(3, 1)], [false, false]);
  store.saveIdentity({ id: "a" });
  assertEquals(process.isSyncing, true);
});

Deno.test("a disk says after how many entries its node takes a snapshot", () => {
  const of = (disk: SimDisk) =>
    disk.mount(new HostWorld(new SeededRandom(1)).boot(1)).snapshotEntries;
  assertEquals([of(new SimDisk(1, 7)), of(new SimDisk(1))], [7, SNAPSHOT_ENTRIES]);
});

Deno.test("a failed sync may or may not store its record", () => {
  const counts = new Set<number | undefined>();
  for (let seed = 1; seed <= 20; seed++) {
    const world = new HostWorld(new SeededRandom(seed));
    const disk = new SimDisk(seed);
    const store = disk.mount(world.boot(1));
    store.persist(FOUNDED);
    disk.fault = "failing";
    assertThrows(() => store.persist({ entries: entries(4, 4) }), ClusterError);
    counts.add(disk.mount(world.boot(1)).load()?.entries.length);
  }
  assertEquals(counts, new Set([3, 4]));
});

Deno.test("a disk with a vote alone has a log, without entries, and an empty one has none", () => {
  const store = new SimDisk(1).mount(new HostWorld(new SeededRandom(1)).boot(1));
  assertEquals(store.load(), undefined);
  const vote = { term: 3, votedFor: "a" };
  store.persist({ vote });
  assertEquals(store.load(), { ...vote, entries: [] });
});

Deno.test("what a process did behind a sync in which it died never happened", () => {
  const world = new HostWorld(new SeededRandom(1));
  const process = world.boot(1);
  const store = new SimDisk(1).mount(process);
  process.dieInSync("kill", 1_000);
  store.persist(FOUNDED);
  process.emit(() => assert(false, "it spoke"));
  world.advance(1_000);
  assert(process.isDead);
});

for (const fault of ["full", "failing"] as const) {
  Deno.test(`a disk that is ${fault} says so, and takes nothing more in this life`, () => {
    const world = new HostWorld(new SeededRandom(1));
    const disk = new SimDisk(1);
    const store = disk.mount(world.boot(1));
    store.persist(FOUNDED);
    disk.fault = fault;
    assertThrows(() => store.persist({ entries: entries(4, 4) }), ClusterError);
    disk.fault = undefined;
    assertThrows(() => store.persist({ entries: entries(4, 4) }), ClusterError, "failed before");
    const log = disk.mount(world.boot(1)).load();
    assert(log?.entries.length === 3 || (fault === "failing" && log?.entries.length === 4));
  });
}
