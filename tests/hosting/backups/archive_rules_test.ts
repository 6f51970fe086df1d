/** Tests the periods, retention and schedule of archives, without restic. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { randomBelow, SeededRandom, shuffle } from "../../../lib/base/core/mod.ts";
import { SLOWING_SNAPSHOTS } from "../../../lib/hosting/backups/limits.ts";
import { DeletionGate } from "../../../lib/hosting/backups/master/deletion_gate.ts";
import { ArchiveTracker } from "../../../lib/hosting/backups/master/archives/tracker.ts";
import { parseFlushReport } from "../../../lib/hosting/backups/member/archive_reports.ts";
import {
  ARCHIVE_TAG,
  archiveHistories,
  type ArchiveHistory,
  type ArchiveSnapshot,
  parseArchives,
  parseSnapshots,
  periodsOf,
  planArchiveExpiry,
  planExpiry,
  planReplay,
  retentionStart,
  spanText,
  TAG,
  tagsOf,
} from "../../../lib/hosting/backups/repository/mod.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const VOLUME = { cluster: "own", part: "volume:db/data", volume: "v" };
const SOURCE = { history: "0", copy: "ada" };

/** A repository of one volume, which writes the file N at the hour N. */
class Repository {
  listed: { id: string; tags: string[] }[] = [];
  epoch = 0;
  #ids = 0;
  #run = 0;

  get histories(): ArchiveHistory[] {
    const snapshots = parseSnapshots(this.listed);
    return archiveHistories({ snapshots, archives: parseArchives(this.listed) }, ["own"]);
  }

  archive(after: number, last: number, hour = last, storedHour = last): ArchiveSnapshot {
    const stored = Math.round(storedHour * HOUR_MS);
    const fields = { epoch: this.epoch, stored, span: span(after, last, hour) };
    this.#store([ARCHIVE_TAG, ...tagsOf({ ...VOLUME, ...fields })]);
    return parseArchives(this.listed.slice(-1))[0]!;
  }

  base(file: number, hour = file): void {
    const run = ++this.#run;
    const fields = { ...VOLUME, run, epoch: this.epoch, span: span(file - 1, file, hour) };
    const has = `${VOLUME.part}@${this.#store([TAG, ...tagsOf(fields)])}`;
    const manifest = { cluster: "own", run, part: "manifest", started: file * HOUR_MS, has };
    this.#store([TAG, ...tagsOf(manifest)]);
  }

  /** Keeps no run but the last, so that only the archive preserves its bases. */
  expire(hour: number): void {
    const { expired, bases } = planArchiveExpiry(this.histories, hour * HOUR_MS);
    const keep = { hourly: 0, daily: 0, weekly: 0 };
    const runs = planExpiry(parseSnapshots(this.listed), "own", this.#run, keep, {}, bases);
    for (const tags of runs.manifests) this.#store(tags);
    const deleted = new Set([...expired, ...runs.expired]);
    this.listed = this.listed.filter(({ id }) => !deleted.has(id));
  }

  #store(tags: string[]): string {
    const id = (++this.#ids).toString(16).padStart(8, "0").repeat(8);
    this.listed.push({ id, tags });
    return id;
  }
}

function span(after: number, last: number, hour: number): string {
  const position = (file: number) => String(file).padStart(4, "0");
  return spanText({ after: position(after), last: position(last), time: hour * HOUR_MS });
}

/** The model: it replays one file after another, until it finds a marker that is late enough. */
function canRecover(bases: number[], snapshots: readonly ArchiveSnapshot[], hour: number): boolean {
  const spans = snapshots.flatMap(({ spans }) => spans);
  return bases.filter((base) => base <= hour).some((base) => {
    for (let file = base; holds(snapshots, file); file++) {
      if (file >= hour && spans.some(({ time }) => time === file * HOUR_MS)) return true;
    }
    return false;
  });
}

function holds(snapshots: readonly ArchiveSnapshot[], file: number): boolean {
  return snapshots.some(({ spans }) =>
    spans.some(({ after, last }) => Number(after) < file && file <= Number(last))
  );
}

/** Whether the history offers that hour. If so, this checks that its plan has every file. */
function offers(history: ArchiveHistory, hour: number, label: string): boolean {
  const time = hour * HOUR_MS;
  const plan = planReplay(history, time);
  const isInPeriod = periodsOf(history).some(({ from, to }) => from <= time && time <= to);
  assertEquals(plan !== undefined, isInPeriod, label);
  if (plan === undefined) return false;
  assert(plan.base.time <= time && Number(plan.last) >= hour, label);
  for (let file = Number(plan.base.last); file <= Number(plan.last); file++) {
    assert(holds(plan.snapshots, file), label);
  }
  return true;
}

Deno.test("expiry keeps every recent time that a repository without deletions restores", () => {
  for (let seed = 1; seed <= 25; seed++) {
    const random = new SeededRandom(seed);
    const oneIn = (count: number) => randomBelow(random, count) === 0;
    const repository = new Repository();
    const generations = [{ bases: [] as number[], snapshots: [] as ArchiveSnapshot[] }];
    const end = 60 + randomBelow(random, 60);
    const keptHours = 1 + randomBelow(random, 50);
    let dropped = 0;
    for (let hour = 1; hour <= end; hour++) {
      if (oneIn(40)) repository.epoch = generations.push({ bases: [], snapshots: [] }) - 1;
      const { bases, snapshots } = generations.at(-1)!;
      const isRun = oneIn(5);
      if (oneIn(3)) dropped += randomBelow(random, hour - dropped);
      // A run flushes the archive. Until that reaches a base, only the retention of runs keeps it.
      const marker = isRun || !oneIn(4) ? hour : 0;
      if (isRun || oneIn(2)) snapshots.push(repository.archive(dropped, hour, marker));
      if (!isRun) continue;
      bases.push(hour);
      repository.base(hour);
      shuffle(random, repository.listed);
      repository.expire(hour - keptHours);
    }
    const { histories } = repository;
    for (const [epoch, { bases, snapshots }] of generations.entries()) {
      const history = histories.find(({ generation }) => generation === epoch);
      for (let hour = 1; hour <= end; hour++) {
        const label = `seed ${seed}, generation ${epoch}, hour ${hour}`;
        const isOffered = history !== undefined && offers(history, hour, label);
        if (isOffered || hour >= end - keptHours) {
          assertEquals(isOffered, canRecover(bases, snapshots, hour), label);
        }
      }
    }
  }
});

Deno.test("an archive stops growing, and its end outlasts any outage", () => {
  const repository = new Repository();
  for (let hour = 10; hour <= 300; hour++) {
    repository.archive(hour - 10, hour);
    if (hour % 2 === 1) repository.base(hour);
    repository.expire(hour - 48);
  }
  const { archives, bases } = repository.histories[0]!;
  assert(archives.length <= 10 && bases.length <= 4, `${archives.length}, ${bases.length}`);
  repository.expire(9_000);
  const periods = repository.histories.flatMap(periodsOf);
  assertEquals(periods, [{ from: 299 * HOUR_MS, to: 300 * HOUR_MS }]);
  const backedUp = new Set([VOLUME.part]);
  assertEquals(planArchiveExpiry(repository.histories, 9_000 * HOUR_MS, backedUp).bases.size, 0);
});

Deno.test("a clock that jumps ahead does not expire the archive", () => {
  const repository = new Repository();
  const startAt = (hour: number) =>
    retentionStart(repository.histories, hour * HOUR_MS, 48 * HOUR_MS) / HOUR_MS;
  for (let hour = 1; hour <= 100; hour++) repository.archive(hour - 1, hour);
  assertEquals(startAt(100), 52);
  assertEquals(startAt(200), 152, "an archive that has ended still expires");
  repository.archive(100, 9_000);
  assertEquals(startAt(9_000), 56);
  assertEquals(startAt(101), 53, "the clock has been corrected");
});

Deno.test("the few snapshots that a quiet database keeps do not prolong the archive", () => {
  const repository = new Repository();
  const end = 48 * 60;
  // As `flush.py` reports it: a segment takes 90 minutes, and the last whole one is never deleted.
  let after = 0;
  for (let minute = 100; minute <= end; minute += 10) {
    const whole = Math.floor(minute / 90) * 90;
    if (minute % 60 === 0) after = whole - 90;
    repository.archive(after, minute, 0, minute / 60);
  }
  repository.expire(0);
  assertEquals(retentionStart(repository.histories, end * MINUTE_MS, 24 * HOUR_MS), 24 * HOUR_MS);
});

Deno.test("a wrong time from the primary neither expires nor hides other times", () => {
  for (const wrongHour of [1, 9_000]) {
    const repository = new Repository();
    for (let file = 10; file <= 21; file++) {
      const hour = file === 15 ? wrongHour : file;
      repository.archive(file - 1, file, hour);
      if ([10, 15, 18].includes(file)) repository.base(file, hour);
    }
    repository.expire(11);
    const history = repository.histories[0]!;
    assertEquals(periodsOf(history), [{ from: 10 * HOUR_MS, to: 21 * HOUR_MS }]);
    assertEquals(planReplay(history, 12 * HOUR_MS)?.base.last, "0010");
    assertEquals(planReplay(history, 20 * HOUR_MS)?.last, "0020");
  }
});

Deno.test("a copy may delete only what it has stored itself, once an hour", () => {
  const repository = new Repository();
  const tracker = new ArchiveTracker(0);
  const attempts = [
    { minute: 1, copy: "ada" },
    { minute: 2, copy: "ada", kept: "0001" },
    { minute: 61, copy: "ada", fails: true },
    { minute: 62, copy: "ada" },
    { minute: 63, copy: "abe" },
    { minute: 64, copy: "abe", kept: "0063" },
  ];
  for (const { minute, copy, kept, fails } of attempts) {
    const now = minute * MINUTE_MS;
    assertEquals(tracker.begin({ ...SOURCE, copy }, now), kept, `minute ${minute}`);
    tracker.end(fails ? { failure: "away" } : { stored: repository.archive(0, minute) }, now);
  }
});

Deno.test("a gap starts a run, delays are reported, and failing deletions slow it down", () => {
  const repository = new Repository();
  const tracker = new ArchiveTracker(0);
  const store = (after: number, last: number) => {
    tracker.begin(SOURCE, 0);
    tracker.end({ stored: repository.archive(after, last) }, 0);
    tracker.observe(repository.histories, repository.histories[0]);
  };
  const faults = (hour: number, now = 0) =>
    tracker.state("db", "data", now, hour * HOUR_MS).faults.map(({ kind }) => kind);
  store(0, 1);
  assertEquals([tracker.needsBase(0), faults(1)], [true, []]);
  tracker.requestBase(0);
  assert(!tracker.needsBase(MINUTE_MS));
  repository.base(2);
  store(0, 2);
  assertEquals([tracker.needsBase(HOUR_MS), faults(2)], [false, []]);
  store(3, 4);
  assertEquals([tracker.needsBase(HOUR_MS), faults(4)], [true, ["archive-gap"]]);
  repository.base(5);
  store(3, 5);
  assertEquals([faults(5.5), faults(6)], [["archive-gap"], []]);
  assertEquals([faults(6, 9 * MINUTE_MS), faults(6, 10 * MINUTE_MS)], [[], ["archive-stale"]]);

  assert(tracker.isDue(SOURCE, MINUTE_MS));
  for (let count = 0; count < SLOWING_SNAPSHOTS; count++) repository.archive(3, 5);
  store(3, 5);
  assert(!tracker.isDue(SOURCE, 9 * MINUTE_MS) && tracker.isDue(SOURCE, 10 * MINUTE_MS));
  assertMatch(`${tracker.state("db", "data", 0, 6 * HOUR_MS).notice?.text}`, /only every 10/);
  tracker.end({ off: "by choice" }, 0);
  assertEquals(faults(5, HOUR_MS), []);
});

Deno.test("a new master reports an archive as unchecked until it has stored it", () => {
  const tracker = new ArchiveTracker(0);
  tracker.end({ failure: "away" }, 0);
  assert(tracker.state("db", "data", 0, 0).isUnchecked);
  tracker.end({ stored: new Repository().archive(0, 1) }, 0);
  assert(!tracker.state("db", "data", 0, 0).isUnchecked);
});

Deno.test("a deletion waits for reads and stores, and archives continue during a read", async () => {
  const gate = new DeletionGate();
  const { signal } = new AbortController();
  const events: string[] = [];
  const hold = await gate.holdDeletions(signal);
  const deleted = gate.beginDeletion(signal).then((turn) => {
    events.push("deleted");
    turn[Symbol.dispose]();
  });
  const store = await gate.beginStore(signal);
  hold[Symbol.dispose]();
  const cancel = new AbortController();
  const cancelled = gate.beginDeletion(cancel.signal);
  cancel.abort();
  await assertRejects(() => cancelled);
  events.push("stored");
  store[Symbol.dispose]();
  await deleted;
  assertEquals(events, ["stored", "deleted"]);
  await gate.beginStore(signal);
});

Deno.test("other archives are stored while a deletion waits for a long upload", async () => {
  const gate = new DeletionGate();
  const { signal } = new AbortController();
  const events: string[] = [];
  const upload = await gate.beginStore(signal);
  const deletion = gate.beginDeletion(signal).finally(() => events.push("deletion"));
  await setImmediate();
  const second = gate.beginStore(signal).finally(() => events.push("second"));
  await setImmediate();
  assertEquals(events, ["second"]);

  // Stores that keep overlapping must not starve the deletion.
  upload[Symbol.dispose]();
  await setImmediate();
  const third = gate.beginStore(signal).finally(() => events.push("third"));
  for (const turn of [second, deletion, third]) (await turn)[Symbol.dispose]();
  assertEquals(events, ["second", "deletion", "third"]);
});

Deno.test("no output of flush can add a tag, or name a file outside its directory", () => {
  const random = new SeededRandom(1);
  const odd = [
    "",
    "..",
    "../a",
    "a/b",
    "-a",
    "a,b=1",
    "a-b",
    "a\n",
    "a\0b",
    -1,
    0.5,
    1e21,
    null,
    [],
  ];
  const maybe = (valid: unknown) =>
    random.next() < 0.7 ? valid : odd[randomBelow(random, odd.length)];
  let accepted = 0;
  for (let round = 0; round < 2_000; round++) {
    const spans = maybe([maybe({ after: maybe("A"), last: maybe("z"), time: maybe(5) })]);
    const line = JSON.stringify({ spans, files: maybe([maybe("a-b")]) });
    let report;
    try {
      report = parseFlushReport(line);
    } catch (error) {
      assert(String(error).includes("its flush command printed"), line);
      continue;
    }
    assertEquals(report, { spans: [{ after: "A", last: "z", time: 5 }], files: ["a-b"] }, line);
    accepted++;
  }
  assert(accepted > 0);
});
