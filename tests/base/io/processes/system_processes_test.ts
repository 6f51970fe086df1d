import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  CannotRun,
  FRAME_BYTES,
  LOG_LINE_CHARACTERS,
  type ProgramEnd,
  type UsageOfGroups,
  WRITE_CHUNK_BYTES,
} from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { isAlive } from "../../../support/is_alive.ts";
import { InputPipe } from "../../../../lib/base/io/processes/system_processes.ts";

const isWindows = Deno.build.os === "windows";
const processes = new SystemProcesses();

/** A shell that runs a script, and what is heard of it. */
class Shell {
  readonly heard: string[] = [];
  readonly ended: Promise<ProgramEnd>;
  readonly process: ReturnType<SystemProcesses["spawn"]>;
  #waiting: { isDone: () => boolean; resolve: () => void } | undefined;

  constructor(script: string, env: Record<string, string> = {}) {
    const { promise, resolve } = Promise.withResolvers<ProgramEnd>();
    this.ended = promise;
    this.process = processes.spawn({ command: ["sh", "-c", script], env }, {
      line: (text) => this.#hear(text),
      tooLong: (characters) => this.#hear(`too long: ${characters}`),
      errorLine: (text) => this.#hear(`error: ${text}`),
      writable: () => this.#hear("writable"),
      ended: resolve,
    });
  }

  /** Resolves once that was heard. */
  async until(line: string): Promise<void> {
    if (this.heard.includes(line)) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting = { isDone: () => this.heard.includes(line), resolve };
    await promise;
  }

  #hear(line: string): void {
    this.heard.push(line);
    if (this.#waiting?.isDone() === true) this.#waiting.resolve();
  }
}

Deno.test({
  name: "lines go to a program and come back, with its environment, until its input ends",
  ignore: isWindows,
  async fn() {
    const shell = new Shell('echo "$COLOUR"; exec cat', { COLOUR: "blue" });
    for (const line of ["one", "😀", ""]) shell.process.write(line);
    shell.process.end();
    assertEquals(await shell.ended, { code: 0, signal: null });
    assertEquals(shell.heard.filter((line) => line !== "writable"), ["blue", "one", "😀", ""]);
  },
});

Deno.test({
  name: "what a program writes as it ends is heard before its end, on both pipes",
  ignore: isWindows,
  async fn() {
    const shell = new Shell("echo out; echo err >&2; printf unfinished; exit 3");
    assertEquals(await shell.ended, { code: 3, signal: null });
    assertEquals(shell.heard.toSorted(), ["error: err", "out", "unfinished"]);
  },
});

Deno.test({
  name: "an end is that of the process, though a grandchild holds its pipes, which ends with it",
  ignore: isWindows,
  async fn() {
    const shell = new Shell("sleep 600 & echo $!; exit 0");
    assertEquals(await shell.ended, { code: 0, signal: null });
    const grandchild = Number(shell.heard[0]);
    assert(grandchild > 0);
    // It was killed; whoever adopted it has to collect it.
    while (isAlive(grandchild)) await new Promise((resolve) => setTimeout(resolve, 5));
  },
});

Deno.test({
  name: "a signal reaches the whole group",
  ignore: isWindows,
  async fn() {
    const shell = new Shell(
      "trap '' TERM; (trap 'echo asked; exit' TERM; echo up; for _ in $(seq 6000); do sleep 0.01; done) & wait; wait",
    );
    await shell.until("up");
    shell.process.kill("TERM");
    await shell.until("asked");
    shell.process.kill("KILL");
    await shell.ended;
  },
});

Deno.test({
  name:
    "a peer that does not read is told of, and blocks nobody; writable follows when it has read",
  ignore: isWindows,
  async fn() {
    const shell = new Shell("read -r first; exec cat >/dev/null");
    const line = "x".repeat(300_000);
    shell.process.write(line);
    assertEquals(shell.process.write(line), false);
    await shell.until("writable");
    shell.process.end();
    assertEquals(await shell.ended, { code: 0, signal: null });
  },
});

Deno.test({
  name: "a line past the bound is told of once, and the next is whole; one of a log is split",
  ignore: isWindows,
  async fn() {
    const shell = new Shell(
      `head -c ${FRAME_BYTES + 9} /dev/zero | tr '\\0' x; echo; echo next; ` +
        `head -c 9000 /dev/zero | tr '\\0' y >&2`,
    );
    await shell.ended;
    const errors = shell.heard.filter((text) => text.startsWith("error: "));
    assertEquals(errors.map(({ length }) => length - "error: ".length), [
      LOG_LINE_CHARACTERS,
      9000 - LOG_LINE_CHARACTERS,
    ]);
    assertEquals(shell.heard.filter((text) => !errors.includes(text)), [
      `too long: ${FRAME_BYTES}`,
      "next",
    ]);
  },
});

Deno.test("a program that is not there is said by name", () => {
  const none = () => processes.check("no-such-program-of-muster");
  assertThrows(none, CannotRun, "Cannot run no-such-program-of-muster: there is no such program");
});

Deno.test({
  name: "a program with a relative path is looked for where it is to run",
  ignore: isWindows,
  async fn() {
    const folder = await Deno.makeTempDir();
    await Deno.writeTextFile(`${folder}/program`, "#!/bin/sh\n", { mode: 0o755 });
    processes.check("./program", folder);
    assertThrows(() => processes.check("./program"), CannotRun, "no such program");
    await Deno.remove(folder, { recursive: true });
  },
});

Deno.test({
  name: "a running group's usage is measured",
  ignore: isWindows || !await hasPs(),
  async fn() {
    const shell = new Shell("exec cat");
    const { pid } = shell.process;
    // During `exec` a process has no resident memory.
    shell.process.write("running");
    await shell.until("running");
    const usage = await usageOf(pid);
    assert((usage.get(pid)?.residentBytes ?? 0) > 10_000);
    shell.process.end();
    await shell.ended;
    assertEquals((await usageOf(pid)).size, 0);
  },
});

/** What that group takes. */
function usageOf(pid: number): Promise<UsageOfGroups> {
  return new Promise((resolve, reject) =>
    processes.usage([pid], (usage) => usage instanceof Map ? resolve(usage) : reject(usage))
  );
}

async function hasPs(): Promise<boolean> {
  try {
    await usageOf(Deno.pid);
    return true;
  } catch {
    return false;
  }
}

/** The input of a program that reads a piece when the test says so. */
function program() {
  const pieces: string[] = [];
  const reads: PromiseWithResolvers<void>[] = [];
  let isClosed = false;
  let writable = 0;
  const stream = new WritableStream<Uint8Array>({
    write(chunk) {
      pieces.push(new TextDecoder().decode(chunk));
      reads.push(Promise.withResolvers());
      return reads.at(-1)?.promise;
    },
    close: () => void (isClosed = true),
  });
  const pipe = new InputPipe(Promise.resolve(stream.getWriter()), () => writable++);
  const turn = async () => {
    for (let step = 0; step < 30; step++) await null;
  };
  return {
    pipe,
    pieces,
    turn,
    read: async () => {
      reads.shift()?.resolve();
      await turn();
    },
    gone: async () => {
      reads.shift()?.reject(new Error("broken pipe"));
      await turn();
    },
    seen: () => [isClosed, writable],
  };
}

Deno.test("one turn's lines share a write, and the drain is reported", async () => {
  const { pipe, pieces, turn, read, seen } = program();
  assertEquals([pipe.write("a"), pipe.write("b")], [true, false]);
  await turn();
  assertEquals([pieces, pipe.write("c")], [["a\nb\n"], false]);
  await read();
  assertEquals([pieces, seen()], [["a\nb\n", "c\n"], [false, 0]]);
  await read();
  assertEquals(seen(), [false, 1]);
  assertEquals(pipe.write("d"), true);
  await turn();
  await read();
  assertEquals(seen(), [false, 1], "nobody was told to wait");
});

Deno.test("a long text goes in pieces, and the end of the input comes behind all that waits", async () => {
  const { pipe, pieces, turn, read, seen } = program();
  pipe.write("x".repeat(WRITE_CHUNK_BYTES));
  pipe.end();
  pipe.end();
  assertEquals(pipe.write("too late"), true);
  await turn();
  assertEquals([pieces.map(({ length }) => length), seen()], [[WRITE_CHUNK_BYTES], [false, 0]]);
  await read();
  assertEquals([pieces.at(-1), seen()], ["\n", [false, 0]]);
  await read();
  assertEquals([pieces.length, seen()], [2, [true, 0]]);
  const quiet = program();
  quiet.pipe.end();
  await quiet.turn();
  assertEquals(quiet.seen(), [true, 0]);
});

Deno.test("writes to an exited program are dropped without waiting", async () => {
  const { pipe, pieces, turn, gone, seen } = program();
  pipe.write("a");
  await turn();
  pipe.write("b");
  await gone();
  assertEquals([pieces, seen()], [["a\n"], [false, 1]]);
  pipe.write("c");
  await turn();
  pipe.end();
  await turn();
  assertEquals([pieces, seen()], [["a\n"], [false, 1]]);
});
