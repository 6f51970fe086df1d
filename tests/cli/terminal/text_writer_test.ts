import { assertEquals, assertRejects } from "@std/assert";
import { type ByteSink, inputText, TextWriter } from "../../../lib/cli/terminal/text_writer.ts";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { parseBody } from "../../../lib/cli/arguments/json_body.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";

function writerTo(sink: ByteSink): TextWriter {
  return new TextWriter(sink, new SystemClock());
}

Deno.test("text goes out whole and in order through a sink that takes a few bytes at a time", async () => {
  const taken: number[] = [];
  const writer = writerTo({
    write: (bytes) => {
      const some = bytes.subarray(0, 3);
      taken.push(...some);
      return Promise.resolve(some.length);
    },
  });
  writer.write("one, ");
  writer.write("two, ");
  const flushed = writer.flush();
  writer.write("世界");
  await flushed;
  assertEquals(new TextDecoder().decode(new Uint8Array(taken)), "one, two, 世界");
  assertEquals(writer.waitingCharacters, 0);
});

Deno.test("what one turn writes goes out in one write", async () => {
  let writes = 0;
  const writer = writerTo({
    write: (bytes) => {
      writes++;
      return Promise.resolve(bytes.length);
    },
  });
  for (let i = 0; i < 100; i++) writer.write("line\n");
  await writer.flush();
  assertEquals(writes, 1);
});

Deno.test("a reader that has gone ends the writing without an error", async () => {
  const writer = writerTo({ write: () => Promise.reject(new Deno.errors.BrokenPipe()) });
  writer.write("for nobody");
  await writer.flush();
  assertEquals([writer.isClosed, writer.failure], [true, undefined]);
  writer.write("still for nobody");
  assertEquals(writer.waitingCharacters, 0);
});

Deno.test("a stalled reader cannot block a flush with a limit", async () => {
  const writer = writerTo({ write: () => new Promise(() => {}) });
  writer.write("waits");
  assertEquals([writer.waitingCharacters, writer.isClosed], [5, false]);
  await writer.flush(1);
  assertEquals([writer.waitingCharacters, writer.isClosed], [0, true]);
});

/** A disk that may be full: it has room for so many bytes. */
class Disk {
  text = "";
  room = Infinity;
  write(bytes: Uint8Array): Promise<number> {
    if (this.room === 0) return Promise.reject(new Error("No space left on device"));
    const some = bytes.subarray(0, this.room);
    this.room -= some.length;
    this.text += new TextDecoder().decode(some);
    return Promise.resolve(some.length);
  }
}

Deno.test("a failed write closes the writer and, unlike EPIPE, is a failure", async () => {
  const disk = new Disk();
  disk.room = 3;
  const writer = writerTo(disk);
  writer.write("one\n");
  writer.write("two\n");
  await Promise.all([writer.flush(), writer.closed]);
  assertEquals(
    [disk.text, writer.isClosed, writer.failure, writer.waitingCharacters],
    ["one", true, "No space left on device", 0],
  );
});

Deno.test("log lines lost to a full disk are counted, and later ones are attempted", async () => {
  const disk = new Disk();
  const writer = writerTo(disk);
  const log = async (line: string, lines = 1) => {
    writer.writeLog(`${line}\n`, lines);
    await writer.flush();
  };
  disk.room = 8;
  for (const line of ["one", "two", "three"]) writer.writeLog(`${line}\n`, 1);
  await log("four");
  assertEquals(writer.takeLost(), { lines: 2, why: "No space left on device" });
  assertEquals(writer.takeLost(), undefined);
  await log("2 lost", 2);
  assertEquals(writer.takeLost(), { lines: 2, why: "No space left on device" });
  disk.room = 7;
  await log("five");
  await log("six");
  disk.room = Infinity;
  await log("seven");
  assertEquals(writer.takeLost()?.lines, 1);
  assertEquals([disk.text, writer.failure, writer.isClosed], [
    "one\ntwo\nfive\nsi\nseven\n",
    undefined,
    false,
  ]);
  assertEquals(writer.waitingCharacters, 0);
});

Deno.test("a sink that has no room at the moment is waited for", async () => {
  let tries = 0;
  const writer = writerTo({
    write: (bytes) =>
      tries++ === 0 ? Promise.reject(new Deno.errors.WouldBlock()) : Promise.resolve(bytes.length),
  });
  writer.write("later");
  await writer.flush();
  assertEquals([tries, writer.failure], [2, undefined]);
});

Deno.test("a line that was cut short is ended before the next, once", async () => {
  const disk = new Disk();
  const writer = writerTo(disk);
  const log = async (line: string) => {
    writer.writeLog(`${line}\n`, 1);
    await writer.flush();
  };
  disk.room = 2;
  await log("one");
  // There is room for the line break alone.
  disk.room = 1;
  await log("two");
  disk.room = Infinity;
  await log("three");
  await log("four");
  assertEquals([disk.text, writer.takeLost()?.lines], ["on\nthree\nfour\n", 2]);
});

Deno.test("a full sink is retried until the writer closes", async () => {
  const clock = new ManualClock();
  let tries = 0;
  const writer = new TextWriter({
    write: () => {
      tries++;
      return Promise.reject(new Deno.errors.WouldBlock());
    },
  }, clock);
  const pass = async (ms: number) => {
    clock.advance(clock.time + ms);
    for (let turn = 0; turn < 20; turn++) await null;
  };
  writer.write("later");
  const flushed = writer.flush(100);
  await pass(0);
  assertEquals([tries, clock.due.length], [1, 2]);
  await pass(10);
  assertEquals(tries, 2);
  await pass(90);
  await flushed;
  const triesThen = tries;
  await pass(1_000);
  assertEquals([tries, writer.isClosed, writer.waitingCharacters], [triesThen, true, 0]);
  assertEquals(clock.due, []);
});

Deno.test("a flush that is over in time leaves no timer, and the writer open", async () => {
  const clock = new ManualClock();
  const writer = new TextWriter({ write: (bytes) => Promise.resolve(bytes.length) }, clock);
  await writer.flush(100);
  writer.write("one");
  await writer.flush(100);
  assertEquals([clock.due, writer.isClosed], [[], false]);
});

/** The bytes in pieces, as a pipe has them: characters are cut. */
function* pieces(bytes: readonly number[]): Generator<Uint8Array> {
  for (const byte of bytes) yield Uint8Array.of(byte);
}

function read(bytes: readonly number[], limitBytes = 100): Promise<string> {
  return inputText(ReadableStream.from(pieces(bytes)), limitBytes);
}

Deno.test("what is read from the standard input has the same bytes as a text", async () => {
  for (const text of ["", "blue", "a\tb\x1b[31m\0\r\n\n", "é \u{1f600}", "\ufeffmarked"]) {
    const bytes = [...new TextEncoder().encode(text)];
    assertEquals([...await read(bytes)], [...text]);
  }
  // Before JSON the mark is no part of it.
  assertEquals(parseBody(await read([0xef, 0xbb, 0xbf, 0x5b, 0x31, 0x5d])), [1]);
});

Deno.test("invalid UTF-8 is refused, not replaced", async () => {
  for (const bytes of [[0xff, 0xfe], [0x61, 0xc3], [0xed, 0xa0, 0x80], [0xc0, 0x80]]) {
    await assertRejects(() => read(bytes), UsageError, "not valid UTF-8");
  }
  await assertRejects(() => read([1, 2, 3], 2), UsageError, "over 2 bytes");
  assertEquals(await read([0x61, 0x62], 2), "ab");
});
