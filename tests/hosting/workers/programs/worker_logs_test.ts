import { assert, assertEquals } from "@std/assert";
import { ClusterError, LOG_LINE_CHARACTERS } from "../../../../lib/base/core/mod.ts";
import { errorMessage } from "../../../../lib/base/wire/error_message.ts";
import {
  LAST_WORDS_CHARACTERS,
  LAST_WORDS_LINES,
  LOG_PAGE_CHARACTERS,
  WORKER_LINES_PER_SECOND,
  WORKER_LOG_LINES,
} from "../../../../lib/hosting/workers/limits.ts";
import { WorkerLogs } from "../../../../lib/hosting/workers/programs/worker_logs.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** A book, its clock, and the texts that were told as they came. */
function book(): { clock: ManualClock; logs: WorkerLogs; told: string[] } {
  const clock = new ManualClock();
  const told: string[] = [];
  return { clock, told, logs: new WorkerLogs(clock, ({ text }) => void told.push(text)) };
}

const texts = ({ lines }: { lines: { text: string }[] }) => lines.map(({ text }) => text);

Deno.test("lines are read by program and worker: first the tail, then from a cursor", () => {
  const { logs } = book();
  logs.add("a", 1, "one");
  logs.add("b", 1, "two");
  logs.add("a", 2, "three");
  logs.add("a", 1, "four");
  assertEquals(texts(logs.read({ lines: 2 })), ["three", "four"]);
  assertEquals(texts(logs.read({ program: "a", worker: 1, lines: 9 })), ["one", "four"]);
  const { next } = logs.read({ program: "b", lines: 9 });
  assertEquals(next, 4, "what is no line of b is read as well");
  logs.add("a", 1, "five");
  assertEquals(texts(logs.read({ after: next, lines: 9 })), ["five"]);
});

Deno.test("the last lines of a worker are kept, and those of the one before it", () => {
  const { clock, logs } = book();
  for (const life of ["first", "second", "third"]) {
    logs.begin("a", 1);
    for (let n = 0; n < WORKER_LOG_LINES + 5; n++) logs.add("a", 1, `${life} ${n}`);
    clock.advance(1_000);
  }
  const kept = texts(logs.read({ lines: 10_000 }));
  assertEquals([kept.length, kept[0]], [2 * WORKER_LOG_LINES, "second 5"]);
});

Deno.test("nothing is kept of programs that ended, whatever their names", () => {
  const { logs } = book();
  for (const name of ["v1", "v2", "v3"]) logs.add(name, 1, `of ${name}`);
  logs.keep(new Set(["v3"]));
  assertEquals(texts(logs.read({ lines: 9 })), ["of v3"]);
});

Deno.test("a worker that floods its log is cut off for the second, and it is told how much", () => {
  const { clock, logs, told } = book();
  for (let n = 0; n < WORKER_LINES_PER_SECOND + 7; n++) logs.add("a", 1, "x");
  logs.add("a", 2, "another has its own");
  assertEquals(told.length, WORKER_LINES_PER_SECOND + 1);
  clock.advance(1_000);
  logs.add("a", 1, "again");
  assertEquals(told.slice(-2), ["7 lines were dropped: over 1000 a second", "again"]);
  // Whoever reads is told at once: perhaps nothing follows.
  for (let n = 0; n < WORKER_LINES_PER_SECOND; n++) logs.add("a", 1, "y");
  const { lines } = logs.read({ program: "a", lines: 2 });
  assertEquals(lines.map(({ text }) => text), ["y", "1 line was dropped: over 1000 a second"]);
});

Deno.test("an answer has no more than fits, and says where to read on", () => {
  const { logs } = book();
  const long = "x".repeat(8_000);
  const count = 2 * Math.floor(LOG_PAGE_CHARACTERS / long.length);
  for (let n = 0; n < count; n++) logs.add("a", 1, long);
  const pages: number[] = [];
  let after = 0;
  for (let page = 0; page < 3; page++) {
    const { lines, next } = logs.read({ after, lines: 1_000 });
    pages.push(lines.length);
    after = next;
  }
  assertEquals([pages, after], [[count / 2, count / 2, 0], count]);
  assertEquals(logs.read({ lines: 1_000 }).lines.map(({ seq }) => seq).at(0), count / 2 + 1);
});

Deno.test("lines fill an answer to the last character, and a long one is split", () => {
  const { logs } = book();
  const count = LOG_PAGE_CHARACTERS / LOG_LINE_CHARACTERS;
  for (let n = 0; n < count; n++) logs.add("a", 1, "x".repeat(LOG_LINE_CHARACTERS * 2));
  const { lines } = logs.read({ after: 0, lines: 1_000 });
  assertEquals(lines.map(({ text }) => text.length), Array(count).fill(LOG_LINE_CHARACTERS));
  logs.add("a", 1, "y");
  assertEquals(logs.read({ after: 0, lines: 1_000 }).lines.length, count);
});

Deno.test("a line keeps its level and trace, and a supervision note is stored without an event", () => {
  const { logs, told } = book();
  logs.add("a", 1, "plain");
  logs.add("a", 1, "rich", "warning", "0af7");
  logs.note("a", 1, "it ended");
  const about = { program: "a", worker: 1, at: 0 };
  assertEquals(logs.read({ lines: 9 }).lines, [
    { ...about, seq: 1, text: "plain" },
    { ...about, seq: 2, text: "rich", level: "warning", trace: "0af7" },
    { ...about, seq: 3, text: "it ended", level: "info" },
  ]);
  assertEquals(told, ["plain", "rich"]);
});

Deno.test("a long poll is woken by a line or by its timeout", async () => {
  const { clock, logs } = book();
  const woken = logs.news(0, 1_000);
  logs.add("a", 1, "one");
  await woken;
  const timed = logs.news(1, 1_000);
  clock.advance(1_000);
  await timed;
});

Deno.test("a failure report quotes the worker's own last lines, truncated", () => {
  const { logs } = book();
  assertEquals(logs.lastWords("a", 1), []);
  for (let n = 0; n < LAST_WORDS_LINES + 2; n++) logs.add("a", 1, `line ${n}`);
  logs.add("a", 2, "of another worker");
  logs.note("a", 1, "it ended");
  const words = logs.lastWords("a", 1);
  assertEquals([words.length, words[0]], [LAST_WORDS_LINES, "line 2"]);
  logs.begin("a", 1);
  logs.add("a", 1, "x".repeat(LAST_WORDS_CHARACTERS + 1));
  assertEquals(logs.lastWords("a", 1), [`${"x".repeat(LAST_WORDS_CHARACTERS - 1)}…`]);
  assertEquals(logs.lastWords("a", undefined), []);
});

Deno.test("long last lines still reach the caller in an error's details", () => {
  for (const filler of ["x", "\u001b"]) {
    const { logs } = book();
    for (let n = 0; n < LAST_WORDS_LINES; n++) logs.add("a", 1, filler.repeat(150));
    logs.add("a", 1, "the cause");
    const log = logs.lastWords("a", 1);
    assert(log.length > 1 && log.at(-1) === "the cause");
    const error = new ClusterError("RELOAD_FAILED", "It failed", { details: { log } });
    assertEquals(errorMessage(error)["details"], { log });
  }
});

Deno.test("a worker's lines are kept while its successors write nothing", () => {
  const { logs } = book();
  logs.add("a", 1, "why it ended");
  for (let life = 0; life < 3; life++) logs.begin("a", 1);
  assertEquals(texts(logs.read({ lines: 9 })), ["why it ended"]);
  for (let n = 0; n < WORKER_LOG_LINES; n++) logs.add("a", 1, "on");
  assertEquals(texts(logs.read({ lines: 999 }))[0], "why it ended");
});

Deno.test("the count of dropped lines follows the worker's own lines, even after a restart", () => {
  const { logs } = book();
  for (let n = 0; n < WORKER_LINES_PER_SECOND + 2; n++) logs.add("a", 1, "x");
  logs.begin("a", 1);
  const { lines } = logs.read({ lines: 1 });
  assertEquals(lines.map(({ text }) => text), ["2 lines were dropped: over 1000 a second"]);
});

Deno.test("a long poll returns at once if lines are available, or when the log closes", async () => {
  const { clock, logs } = book();
  logs.add("a", 1, "one");
  await logs.news(0, 1_000);
  assertEquals(clock.due, []);
  const waiting = logs.news(1, 1_000);
  assertEquals(clock.due, [1_000]);
  logs.close();
  await waiting;
  assertEquals(clock.due, []);
});

Deno.test("a follower that has fallen behind is told so, once", () => {
  const book = new WorkerLogs(new ManualClock(), () => {});
  for (let line = 0; line < 300; line++) book.add("web", 1, String(line));
  const { lines, next } = book.read({ after: 0, lines: 1_000 });
  assertEquals([lines[0]?.level, lines[1]?.text], ["warning", "100"]);
  assertEquals(book.read({ after: next, lines: 1_000 }).lines, []);
});

Deno.test("a failure report reaches the message above a Node.js stack trace", () => {
  const { logs } = book();
  const message = "Error: Cannot find module 'express'";
  const frames = Array<string>(10).fill("    at Module._load (node:internal/modules/cjs/loader)");
  const fields = ["  code: 'MODULE_NOT_FOUND',", "  requireStack: [ '/app/server.js' ]", "}"];
  const lines = [message, "Require stack:", "- /app/server.js", ...frames, ...fields];
  for (const line of [...lines, "", "Node.js v20.20.2"]) logs.add("a", 1, line);
  assertEquals(logs.lastWords("a", 1)[0], message);
});
