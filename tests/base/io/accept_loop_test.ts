import { assertEquals } from "@std/assert";
import { acceptAll, isOutOfFiles } from "../../../lib/base/io/accept_loop.ts";
import { HeldTime } from "../../support/held_time.ts";

/** What a listener gives, one after the other, each after some time; then it is closed. */
type Arrival = { afterMs?: number; error?: Error; workMs?: number };

/** Accepts them, and says for how long it paused before which of them, in milliseconds. */
async function pausesAmong(arrivals: readonly Arrival[], closed?: AbortSignal) {
  using time = new HeldTime();
  const left = [...arrivals];
  const pauses: [before: number, ms: number][] = [];
  let outOfFiles = 0;
  let isOver = false;
  const accepting = acceptAll<Arrival>({
    accept() {
      const next = left.shift() ?? { error: new Deno.errors.BadResource("closed") };
      time.pass(next.afterMs ?? 0);
      return next.error === undefined ? Promise.resolve(next) : Promise.reject(next.error);
    },
  }, {
    accepted: ({ workMs = 0 }) => time.pass(workMs),
    outOfFiles: () => outOfFiles++,
    ...closed !== undefined && { closed },
  }).then(() => isOver = true);
  while (!isOver) {
    await time.turn();
    const [pause] = time.due;
    if (pause === undefined) continue;
    pauses.push([arrivals.length - left.length, pause]);
    time.pass(pause);
  }
  await accepting;
  return { pauses, outOfFiles, left: time.due };
}

const failing = (code: string) => ({ error: Object.assign(new Error(code), { code }) });

Deno.test("accepting pauses for three times as long as its slice took, up to a cap", async () => {
  const work = (...each: number[]) => each.map((workMs) => ({ workMs }));
  const table: [arrivals: Arrival[], pauses: [number, number][]][] = [
    [work(1, 1, 1, 1), [[3, 9]]],
    [work(1, 1), []],
    [work(3, 0, 3), [[1, 9], [3, 9]]],
    [work(50), [[1, 20]]],
    // Whoever had to be waited for begins a slice anew: others had their turn meanwhile.
    [[{ workMs: 2 }, { afterMs: 0.6, workMs: 2 }, { workMs: 0.1 }], [[3, 6.3]]],
    [[{ workMs: 2 }, { afterMs: 0.5, workMs: 0 }], [[2, 7.5]]],
  ];
  for (const [arrivals, expected] of table) {
    const { pauses } = await pausesAmong(arrivals);
    const rounded = pauses.map(([before, ms]) => [before, Math.round(ms * 10) / 10]);
    assertEquals(rounded, expected, JSON.stringify(arrivals));
  }
});

Deno.test("only running out of file descriptors causes a pause, and is reported", async () => {
  const out = ["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"].map(failing);
  const { pauses, outOfFiles } = await pausesAmong([failing("ENOTCONN"), ...out]);
  assertEquals([pauses, outOfFiles], [[[2, 100], [3, 100], [4, 100], [5, 100]], 4]);
  assertEquals([isOutOfFiles("EMFILE"), isOutOfFiles(failing("EMFILE").error)], [false, true]);
});

Deno.test("a listener that is closed in a pause ends it, and pauses no more", async () => {
  const closed = new AbortController();
  using time = new HeldTime();
  let asked = 0;
  const accepting = acceptAll<never>({
    accept: () =>
      Promise.reject(++asked < 4 ? failing("EMFILE").error : new Deno.errors.Interrupted("")),
  }, { accepted: () => {}, outOfFiles: () => {}, closed: closed.signal });
  await time.until(() => time.due.length > 0, "the pause");
  assertEquals(asked, 1);
  closed.abort();
  await accepting;
  assertEquals([asked, time.due], [4, []]);
});
