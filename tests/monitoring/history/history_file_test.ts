import { assert, assertEquals, assertRejects } from "@std/assert";
import { SeededRandom } from "../../../lib/base/core/mod.ts";
import { SYSTEM_FILES } from "../../../lib/base/io/disk/mod.ts";
import { HISTORY_WAITING_TASKS, MARKS_PER_KIND } from "../../../lib/monitoring/history/limits.ts";
import { isMark, type Mark } from "../../../lib/monitoring/history/mark.ts";
import { mergeSteps } from "../../../lib/monitoring/history/reading/merge.ts";
import { HistoryFile } from "../../../lib/monitoring/history/recording/history_file.ts";
import { memberMark } from "../../../lib/monitoring/history/recording/mark_watch.ts";
import { type Figures, isStep, RANGES } from "../../../lib/monitoring/history/series.ts";
import { inFolder } from "../../support/in_folder.ts";

const MINUTE = 60_000;
const WEEK = RANGES["7d"].stepMs * RANGES["7d"].rows;

function figures(membersDown: number, calls: number): Figures {
  return new Map([["cluster", [membersDown, 0, 0, calls]]]);
}

Deno.test("a step adds up counts and keeps peaks, across a restart and a clock change", () =>
  inFolder(async (folder) => {
    const first = new HistoryFile(SYSTEM_FILES, folder);
    first.addFigures(WEEK, 20_000, figures(1, 10));
    await first.settled();
    const second = new HistoryFile(SYSTEM_FILES, folder);
    second.addFigures(WEEK + MINUTE, MINUTE, figures(0, 30));
    second.addFigures(50 * WEEK + 40 * MINUTE, MINUTE, figures(0, 7));
    second.addFigures(WEEK + 2 * MINUTE, 20_000, figures(0, 60));
    const read = async (now: number) =>
      mergeSteps("cluster", "7d", await second.steps("7d", "cluster"), now)
        .map(({ membersDown, callsPerSecond }) => [membersDown, callsPerSecond]);
    assertEquals(await read(WEEK + 61 * MINUTE), [[1, 1], [null, null]]);
    second.addFigures(2 * WEEK, MINUTE, figures(0, 120));
    assertEquals(await read(2 * WEEK), [[0, 2]]);
  }));

Deno.test("the file is bounded, and a flood evicts only what matters less", () =>
  inFolder(async (folder) => {
    const file = new HistoryFile(SYSTEM_FILES, folder);
    const queues: Figures = new Map(Array.from({ length: 9e3 }, (_, n) => [`queue 注文${n}`, [n]]));
    // This is the last slot of the file.
    file.addFigures(WEEK - MINUTE, MINUTE, queues.set("app shop", [0.5]));
    const alert: Mark = { time: 1, kind: "alert", tone: "bad", label: "", text: "注".repeat(240) };
    file.addMark(alert);
    file.addMark(alert);
    for (let time = 0; time <= MARKS_PER_KIND; time++) file.addMark(memberMark("a", "down", time));
    await file.settled();
    assert(Deno.statSync(`${folder}/muster.history`).size < 70e6);
    const again = new HistoryFile(SYSTEM_FILES, folder);
    assertEquals((await again.steps("7d", "app shop"))[0]?.[2][0], 0.5);
    const { member = [], alert: alerts } = Object.groupBy(await again.marks(), ({ kind }) => kind);
    assertEquals([member.length, Math.min(...member.map(({ time }) => time))], [MARKS_PER_KIND, 1]);
    assertEquals(alerts?.map(({ text }) => text.slice(-2)), ["注…"]);
  }));

Deno.test("a step holds 500 applications with two programs each, also across a restart", () =>
  inFolder(async (folder) => {
    const all: Figures = new Map();
    for (let n = 0; n < 500; n++) {
      all.set(`app customer${n}-web`, [0.012, 52_428_800, 120, 0, 3.5, 25.1]);
      for (const name of ["app", "jobs"]) all.set(`program customer${n}-web/${name}`, [0.01, 2e7]);
    }
    for (const minute of [0, 1]) {
      const file = new HistoryFile(SYSTEM_FILES, folder);
      file.addFigures(WEEK + minute * MINUTE, MINUTE, all);
      await file.settled();
    }
    const file = new HistoryFile(SYSTEM_FILES, folder);
    for (const app of ["app customer0-web", "app customer499-web"]) {
      const values = [0.012, 52_428_800, 240, 0, 3.5, 25.1];
      assertEquals(await file.steps("7d", app), [[WEEK, 2 * MINUTE, values]]);
    }
    assertEquals((await file.steps("7d", "program customer499-web/jobs"))[0]?.[2], [0.01, 2e7]);
    assertEquals(await file.steps("7d", "app other"), [[WEEK, 2 * MINUTE, []]]);
  }));

Deno.test("recording goes on after a full disk, and after the file is deleted", () =>
  inFolder(async (folder) => {
    const files = { ...SYSTEM_FILES };
    const file = new HistoryFile(files, folder);
    const add = async (minute: number) => {
      file.addFigures(minute * MINUTE, MINUTE, figures(0, 1));
      return (await file.steps("3h", "cluster")).map(([time]) => time / MINUTE);
    };
    await add(1);
    files.writeAt = () => Promise.reject(new Error("No space left on device"));
    assertEquals(await add(2), [1]);
    files.writeAt = SYSTEM_FILES.writeAt;
    assertEquals(await add(3), [1, 3]);
    Deno.removeSync(`${folder}/muster.history`);
    assertEquals(await add(4), [4]);
  }));

Deno.test("a stalled disk blocks no thread, and reads do not pile up", async () => {
  const isWriting = Promise.withResolvers<void>();
  // It has no synchronous operations.
  const files = {
    readAt: () => Promise.resolve(0),
    writeAt: () => new Promise(() => isWriting.resolve()),
  };
  const file = new HistoryFile(files as never, "/data");
  file.addMark(memberMark("ada", "down", 1));
  await isWriting.promise;
  for (let count = 0; count < HISTORY_WAITING_TASKS; count++) void file.marks();
  await assertRejects(() => file.steps("3h", "cluster"), Error, "too slow");
});

Deno.test("damage to a record affects no other, and yields nothing malformed", () =>
  inFolder(async (folder) => {
    const file = new HistoryFile(SYSTEM_FILES, folder);
    for (const time of [0, MINUTE]) {
      file.addFigures(time, MINUTE, figures(0, 1));
      file.addMark(memberMark("ada", "down", time));
    }
    const intact = [(await file.steps("3h", "cluster"))[1], (await file.marks())[1]];
    for (let seed = 1; seed <= 40; seed++) {
      const random = new SeededRandom(seed);
      const damaged = new HistoryFile({
        ...SYSTEM_FILES,
        async readAt(path, position, into) {
          const length = await SYSTEM_FILES.readAt(path, position, into);
          const byte = '\0\n"[]{},.-e9'.charCodeAt(random.next() * 12);
          into[Math.floor(random.next() * 100)] = byte;
          return length;
        },
      }, folder);
      const steps = await damaged.steps("3h", "cluster");
      const marks = await damaged.marks();
      assert(steps.every(isStep) && marks.every(isMark), `seed ${seed}`);
      assertEquals([steps.at(-1), marks.at(-1)], intact, `seed ${seed}`);
    }
  }));
