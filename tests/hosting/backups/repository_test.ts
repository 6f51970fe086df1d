import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { DEFAULT_RETENTION } from "../../../lib/hosting/backups/backups_table.ts";
import {
  repositoryKind,
  sftpServerOf,
  shownAddress,
} from "../../../lib/hosting/backups/protocol/mod.ts";
import {
  BULK_TAG,
  chooseRun,
  type Forgotten,
  lastCopy,
  lineReader,
  parseSnapshots,
  planExpiry,
  runId,
  runsOf,
  selectRun,
  type Snapshot,
  TAG,
  tagsOf,
  tornReference,
} from "../../../lib/hosting/backups/repository/mod.ts";
import { ClusterError, randomBelow, SeededRandom, shuffle } from "../../../lib/base/core/mod.ts";

const HOUR_MS = 3_600_000;
const START = Date.UTC(2026, 0, 5);

/** The snapshots that runs leave, without restic. */
class Repository {
  snapshots: Snapshot[] = [];
  #ids = 0;

  store(tags: string[]) {
    const id = (++this.#ids).toString(16).padStart(8, "0").repeat(8);
    this.snapshots.push(...parseSnapshots([{ id, tags }]));
    return id;
  }

  add(fields: Parameters<typeof tagsOf>[0]) {
    const id = this.store([TAG, ...tagsOf(fields)]);
    return `${fields["part"]}@${id.slice(0, 8)}`;
  }

  /** `volumes` has the epoch of each, or `null` if it is missed. */
  run(run: number, hour: number, volumes: Record<string, number | null> = {}, cluster = "own") {
    const has = [this.add({ cluster, run, part: "state" })];
    const missed = [];
    for (const [part, epoch] of Object.entries(volumes)) {
      if (epoch === null) missed.push(part);
      else has.push(this.add({ cluster, run, part, volume: part, epoch }));
    }
    this.add({ cluster, run, part: "manifest", started: START + hour * HOUR_MS, has, missed });
  }

  prune(latest: number, keep = DEFAULT_RETENTION, forgotten: Forgotten = {}) {
    const plan = () => planExpiry(this.snapshots, "own", latest, keep, forgotten);
    const { manifests, expired } = plan();
    for (const tags of manifests) this.store(tags);
    // The deletion may be interrupted or refused. A second plan must not store the manifests again.
    assertEquals(plan(), { manifests: [], expired });
    const deleted = new Set(expired);
    this.snapshots = this.snapshots.filter(({ id }) => !deleted.has(id));
    return runsOf(this.snapshots).filter(({ cluster }) => cluster === "own");
  }
}

Deno.test("retention keeps 24 hourly, 14 daily and 8 weekly runs", () => {
  const repository = new Repository();
  const hours = 70 * 24;
  for (let run = 1; run <= hours; run++) repository.run(run, run - 1);
  const last = (count: number, step: number) =>
    Array.from({ length: count }, (_, at) => hours - at * step);
  assertEquals(
    new Set(repository.prune(hours).map(({ number }) => number)),
    new Set([...last(24, 1), ...last(14, 24), ...last(8, 168)]),
  );
});

Deno.test("retention keeps the last good copies, and others' snapshots, under any clock", () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = new SeededRandom(seed);
    const repository = new Repository();
    repository.run(1, 0, { a: 0 }, "other");
    repository.add({ cluster: "own", run: 99, part: "state" });
    const foreign = [...repository.snapshots];
    const mustKeep = new Map<string, number>();
    const missedBy = new Map<number, string[]>();
    for (let run = 1; run <= 40; run++) {
      if (randomBelow(random, 5) === 0) {
        repository.add({ cluster: "own", run, part: "fragment" });
        continue;
      }
      const epoch = randomBelow(random, 3) === 0 ? null : Math.floor(run / 10);
      repository.run(run, randomBelow(random, 2_000), { a: epoch, ...run < 15 && { deleted: 0 } });
      if (epoch !== null) mustKeep.set(`a ${epoch}`, run);
      if (run < 15) mustKeep.set("deleted", run);
      missedBy.set(run, epoch === null ? ["a"] : []);
      shuffle(random, repository.snapshots);
      const kept = repository.prune(run, { hourly: 0, daily: seed % 3, weekly: 0 });
      const numbers = new Set(kept.map(({ number }) => number));
      assert(numbers.isSupersetOf(new Set([run, ...mustKeep.values()])), `seed ${seed}`);
      assert(numbers.size <= mustKeep.size + 1 + seed % 3, `seed ${seed}`);
      for (const { number, missed, isTrimmed } of kept) {
        assertEquals(missed, isTrimmed ? ["state"] : missedBy.get(number));
      }
      for (const [generation, number] of mustKeep) {
        const [part = ""] = generation.split(" ");
        assert(kept.find((each) => each.number === number)?.parts.has(part), `seed ${seed}`);
      }
      assert(foreign.every((each) => repository.snapshots.includes(each)));
      assert(!repository.snapshots.some(({ part }) => part === "fragment"));
    }
  }
});

Deno.test("a forgotten volume expires with its runs, and a later one of that name is kept", () => {
  const repository = new Repository();
  const after = (run: number, volumes: Record<string, number>) => {
    repository.run(run, run, volumes);
    return repository.prune(run, { hourly: 2, daily: 0, weekly: 0 }, { a: 1 })
      .map(({ number, parts }) => `${number}: ${[...parts.keys()]}`);
  };
  after(1, { a: 0, b: 0 });
  assertEquals(after(2, {}), ["1: state,a,b", "2: state"]);
  assertEquals(after(3, { a: 0 }), ["1: b", "2: state", "3: state,a"]);
  after(4, {});
  assertEquals(after(5, {}), ["1: b", "3: a", "4: state", "5: state"]);
});

Deno.test("torn runs replace the last whole one neither in retention nor in a restore", () => {
  const torn = { part: "a", reason: "a/x@y, 100% of it, keeps changing" };
  const listed = [1, 2, 3].flatMap((run) => {
    const id = (digit: number) => `${run}${digit}`.repeat(32);
    const tags = (format: string, fields: Parameters<typeof tagsOf>[0]) => [
      format,
      ...tagsOf({ cluster: "own", run, ...fields }),
    ];
    // No run is complete, so only the volume's own rule can keep the first.
    const missed = run === 1 ? { missed: "b" } : { missed: "a", torn: tornReference(torn) };
    return [
      { id: id(1), tags: tags(BULK_TAG, { part: "a" }) },
      { id: id(2), tags: tags(TAG, { part: "a", bulk: id(1).slice(0, 8) }) },
      {
        id: id(3),
        tags: tags(TAG, { part: "manifest", started: run, has: `a@${id(2)}`, ...missed }),
      },
    ];
  });
  const snapshots = parseSnapshots(listed);
  const runs = runsOf(snapshots);
  assertEquals([runs[2]?.missed, runs[2]?.torn], [["a"], [torn]]);
  const { expired } = planExpiry(snapshots, "own", 3, { hourly: 0, daily: 0, weekly: 0 });
  assertEquals(expired.map((id) => id.slice(0, 2)), ["13", "23", "21", "22"]);

  assertEquals([selectRun(runs, {}, "a")?.run, lastCopy(runs, "a")], [runs[0], runs[0]]);
  assertMatch(String(selectRun(runs, {}, "a")?.warnings), /own-3 .* not one moment of a: choose/);
  assertMatch(String(selectRun(runs, { id: "own-3" }, "a")?.warnings), /keeps changing/);
  assertEquals(selectRun(runs.slice(1), {}, "a")?.run, runs[2]);
  // An overlay is useless without its bulk.
  assertEquals(runsOf(parseSnapshots(listed.slice(1)))[0]?.missed, ["b", "a"]);
});

Deno.test("the final manifest of a run replaces an interim one", () => {
  for (const epoch of [0, null]) {
    const repository = new Repository();
    const fields = { cluster: "own", run: 1, part: "manifest", started: START };
    repository.add({ ...fields, has: "state@00000002", missed: "a", interim: 1 });
    repository.run(1, 0, { a: epoch });
    const final = repository.snapshots.slice(1);
    assertEquals(runsOf(repository.snapshots), runsOf(final));
    repository.prune(1);
    assertEquals(repository.snapshots, final);
  }
});

Deno.test("an interim manifest that outlasts the final one hides no last copy", () => {
  const repository = new Repository();
  const keep = { hourly: 0, daily: 0, weekly: 0 };
  repository.run(1, 0, { a: 0, deleted: 0 });
  repository.run(2, 1, { a: 0 });
  repository.prune(2, keep);
  const has = ["state@00000001", "a@00000002"];
  const fields = { cluster: "own", run: 1, part: "manifest", started: START };
  repository.add({ ...fields, has, missed: "deleted", interim: 1 });
  assert(repository.prune(2, keep)[0]?.parts.has("deleted"));
});

Deno.test("a whole restore prefers a complete run to the unfinished one after it", () => {
  for (const epoch of [0, null]) {
    const repository = new Repository();
    repository.run(1, 0, { a: epoch });
    const at = START + HOUR_MS;
    const fields = { cluster: "own", run: 2 };
    const has = repository.add({ ...fields, part: "state" });
    repository.add({ ...fields, part: "manifest", started: at, has, missed: "a", interim: 1 });
    const runs = runsOf(repository.snapshots);
    const { run, warnings } = chooseRun(runs);
    assertEquals(run.number, epoch === null ? 2 : 1);
    if (epoch !== null) assertMatch(warnings.join(), /own-2 of .* is unfinished/);
    for (const choice of [{ at }, { id: "own-2" }]) {
      assertEquals(chooseRun(runs, "", choice).run.number, 2);
    }
  }
});

Deno.test("every run can be selected, and its time never selects another silently", () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = new SeededRandom(seed);
    const repository = new Repository();
    for (let run = 1; run <= 6; run++) {
      for (const cluster of ["earlier", "own"]) {
        repository.run(
          run,
          randomBelow(random, 24),
          { a: randomBelow(random, 4) || null },
          cluster,
        );
      }
    }
    const runs = runsOf(repository.snapshots);
    for (const run of runs) {
      const id = runId(run);
      const at = run.startedAt;
      assertEquals(chooseRun(runs, "", { id }), { run, warnings: [] });
      if (runs.some((other) => other !== run && other.startedAt === at)) {
        assertMatch(String(selectRun(runs, { at })?.warnings), /choose with --backup/);
      } else if (run.parts.has("a")) {
        assertEquals(selectRun(runs, { at }, "a"), { run, warnings: [] });
      } else {
        assertThrows(() => selectRun(runs, { id }, "a"), ClusterError, "lacks a");
        const other = selectRun(runs, { at }, "a");
        if (other !== undefined) assertMatch(other.warnings.join(), RegExp(`${id} of .* lacks a`));
      }
    }
  }
});

Deno.test("a restore takes the latest run that has its state, and never guesses a cluster", () => {
  const repository = new Repository();
  for (const run of [1, 2, 3]) repository.run(run, run, { a: 0 });
  const lost = ["3 state", "2 a"];
  repository.snapshots = repository.snapshots.filter(({ run, part }) =>
    !lost.includes(`${run} ${part}`)
  );
  const { number, missed } = chooseRun(runsOf(repository.snapshots)).run;
  assertEquals([number, missed], [2, ["a"]]);
  repository.run(1, 5, {}, "other");
  const runs = runsOf(repository.snapshots);
  assertThrows(() => chooseRun(runs), ClusterError, "--cluster other has backups from");
  assertEquals(chooseRun(runs, "own").run.number, 2);
  assertEquals(chooseRun(runs, undefined, { at: START + HOUR_MS }).run.number, 1);
  assertThrows(() => chooseRun(runs, "own", { at: START }), ClusterError, "No backup matches");
});

Deno.test("an address is refused, or yields no option for ssh and shows no login", () => {
  assertEquals(sftpServerOf("sftp://bk@[::1]:2222//srv"), {
    user: "bk",
    host: "::1",
    port: "2222",
  });
  assertEquals(shownAddress("rest:https://me:secret@nas.test/a"), "rest:https://nas.test/a");
  for (const wrong of ["backups", "rclone:x:y", "sftp:nas:/srv", "s3:bucket", ""]) {
    assertThrows(() => repositoryKind(wrong), ClusterError, "A repository is");
  }
  const random = new SeededRandom(1);
  const pick = (...choices: string[]) => choices[randomBelow(random, choices.length)];
  const word = () => `${pick("a", "a", "-o", " ", "$(", "\n", "")}${pick("b", "b", ".", "'", "/")}`;
  let accepted = 0;
  for (let round = 0; round < 5_000; round++) {
    const address = `${pick("sftp:", "sftp://")}${word()}@${word()}${
      pick(":", ":22/", "/")
    }${word()}`;
    const server = sftpServerOf(address);
    if (server === undefined) assertThrows(() => repositoryKind(address), ClusterError);
    else accepted++;
    for (const field of Object.values(server ?? {})) assertMatch(field, /^\w[\w.-]*$/, address);
  }
  assert(accepted > 100);
});

Deno.test("lines of output are the same however their bytes are split", () => {
  const lines = ["é😀", "", '{"a":1}', "x".repeat(40)];
  const bytes = new TextEncoder().encode(`${lines.join("\n")}\ncut`);
  const random = new SeededRandom(1);
  for (let round = 0; round < 200; round++) {
    const read: string[] = [];
    const take = lineReader((line) => read.push(line));
    for (let at = 0; at < bytes.length;) take(bytes.subarray(at, at += randomBelow(random, 9)));
    assertEquals(read, lines);
  }
});
