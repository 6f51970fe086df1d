import { assertEquals } from "@std/assert";
import { ProgressLine } from "../../../lib/cli/terminal/mod.ts";

/** A terminal of so many columns, and what was written on it, under a clock that is set by hand. */
class Told {
  readonly written: string[] = [];
  readonly line: ProgressLine;
  now = 0;

  constructor(columns: number | undefined, isSeen = true) {
    const terminal = { columns, write: (text: string) => void this.written.push(text) };
    this.line = new ProgressLine(isSeen ? terminal : undefined, { now: () => this.now }, "backup");
  }

  /** What is told at a time; `undefined`: nothing. */
  at(now: number, ...far: [done: number, all: number, detail?: string]): string | undefined {
    this.now = now;
    const before = this.written.length;
    this.line.tell(...far);
    // deno-lint-ignore no-control-regex
    return this.written[before]?.replace(/^\r\x1b\[K/, "");
  }
}

Deno.test("progress says what is done, of how much, and how long the rest will take", () => {
  const told = new Told(80);
  assertEquals(told.at(400, 1, 10), undefined, "short work needs no word");
  assertEquals(told.at(600, 1, 10, "2M"), "backup: 10 %, 2M, 0s so far");
  assertEquals(told.at(700, 2, 10), undefined, "nobody reads so fast");
  assertEquals(told.at(2_000, 4, 10), "backup: 40 %, about 3s left");
  assertEquals(told.at(61_000, 6, 10), "backup: 60 %, about 40s left");
  assertEquals(told.at(62_000, 0, 0, "muster"), "backup: muster, 1m2s so far");
  assertEquals(told.at(63_000, 12, 10), "backup: 100 %, about 1s left");
});

Deno.test("progress starts after 0.5 s, updates five times a second, and estimates after 1 s", () => {
  const told = new Told(undefined);
  assertEquals(told.at(499, 1, 4), undefined);
  assertEquals(told.at(500, 1, 4), "backup: 25 %, 0s so far");
  assertEquals(told.at(699, 1, 4), undefined);
  assertEquals(told.at(700, 0, 4), "backup: 0s so far");
  assertEquals(told.at(999, 3, 4), "backup: 75 %, 0s so far");
  assertEquals(told.at(1_199, 3, 4), "backup: 75 %, about 1s left");
  assertEquals(told.at(9_000, 1, 0), "backup: 9s so far");
  assertEquals(told.at(10_000, 1, 400), "backup: 0 %, about 1h6m left");
  // A terminal that does not say its size has 80 columns, of which the last stays free.
  assertEquals(told.at(11_000, 0, 0, "x".repeat(99))?.length, 79);
});

Deno.test("progress is one line that is erased at the end, and absent without a terminal", () => {
  const told = new Told(20);
  assertEquals(told.at(2_000, 4, 10), "backup: 40 %, abou…");
  told.line[Symbol.dispose]();
  told.line[Symbol.dispose]();
  assertEquals(told.written.slice(1), ["\r\x1b[K"]);
  const short = new Told(20);
  short.at(100, 1, 2);
  short.line[Symbol.dispose]();
  assertEquals(short.written, []);
  assertEquals(new Told(80, false).at(5_000, 1, 2), undefined);
});
