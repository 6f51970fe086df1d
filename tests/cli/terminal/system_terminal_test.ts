import { assertEquals } from "@std/assert";
import { progressTerminal, systemTerminal } from "../../../lib/cli/terminal/mod.ts";
import { played, PlayedSignals } from "../../support/played_runtime.ts";

const isPosix = Deno.build.os !== "windows";

/** A terminal whose output waits for that many characters to be read. */
function terminalWith(waitingCharacters = 0) {
  const written: string[] = [];
  const out = { write: (text: string) => void written.push(text), waitingCharacters };
  return { terminal: systemTerminal(out), written };
}

Deno.test("a terminal that reports no size is 80 by 24", () => {
  const usual = { columns: 80, rows: 24 };
  const table: [said: typeof usual, size: typeof usual][] = [
    [{ columns: 132, rows: 43 }, { columns: 132, rows: 43 }],
    [{ columns: 1, rows: 1 }, { columns: 1, rows: 1 }],
    [{ columns: 0, rows: 43 }, usual],
    [{ columns: 132, rows: 0 }, usual],
    [{ columns: 0, rows: 0 }, usual],
  ];
  for (const [said, size] of table) {
    using _size = played(Deno, { consoleSize: () => said });
    assertEquals(terminalWith().terminal.size(), size);
  }
});

Deno.test("it is behind while something of it is unread", () => {
  assertEquals([0, 1].map((waiting) => terminalWith(waiting).terminal.isBehind), [false, true]);
  const { terminal, written } = terminalWith();
  terminal.write("frame");
  assertEquals(written, ["frame"]);
});

Deno.test({
  name: "SIGWINCH and SIGCONT call back, and SIGTSTP is ignored",
  ignore: !isPosix,
  fn() {
    using signals = new PlayedSignals();
    let changes = 0;
    const stop = terminalWith().terminal.onChange(() => changes++);
    signals.send("SIGWINCH");
    assertEquals(changes, 1);
    signals.send("SIGCONT");
    assertEquals(changes, 2);
    signals.send("SIGTSTP");
    assertEquals([changes, signals.heard.includes("SIGTSTP")], [2, true]);
    stop();
    assertEquals(signals.heard, []);
  },
});

Deno.test("no signal listeners are added on a platform without those signals", () => {
  using signals = new PlayedSignals();
  using _windows = played(Deno, { build: { ...Deno.build, os: "windows" } });
  const stop = terminalWith().terminal.onChange(() => {});
  assertEquals(signals.heard, []);
  stop();
});

Deno.test("an uncaught error restores the screen", () => {
  using _signals = new PlayedSignals();
  const listeners = new Map<string, () => void>();
  using _events = played(globalThis, {
    addEventListener: (type: string, listener: () => void) => listeners.set(type, listener),
    removeEventListener: (type: string, listener: () => void) =>
      listeners.get(type) === listener && listeners.delete(type),
  });
  let written = "";
  using _stdout = played(Deno.stdout, {
    writeSync: (bytes: Uint8Array) => written += new TextDecoder().decode(bytes),
  });
  const stop = terminalWith().terminal.onChange(() => {});
  assertEquals(written, "");
  listeners.get("unhandledrejection")?.();
  // The cursor is shown again, and the screen is the one before.
  assertEquals(["\x1b[?25h", "\x1b[?1049l"].map((code) => written.includes(code)), [true, true]);
  stop();
  assertEquals(listeners.size, 0);
});

/** A keyboard: what is typed on it is read once somebody reads. */
function keyboard(isTerminal = true) {
  const modes: unknown[] = [];
  let typed = Promise.withResolvers<Uint8Array | null>();
  const input = played(Deno.stdin, {
    isTerminal: () => isTerminal,
    setRaw: (...mode: unknown[]) => void modes.push(mode),
    read: async (into: Uint8Array) => {
      const bytes = await typed.promise;
      typed = Promise.withResolvers();
      if (bytes === null) return null;
      into.set(bytes);
      return bytes.length;
    },
  });
  const type = async (bytes: Uint8Array | null) => {
    typed.resolve(bytes);
    for (let turn = 0; turn < 10; turn++) await null;
  };
  return { modes, type, [Symbol.dispose]: () => input[Symbol.dispose]() };
}

Deno.test("keys are delivered as typed, and the terminal mode is restored", async () => {
  using keys = keyboard();
  const heard: string[] = [];
  const stop = terminalWith().terminal.onTyped((text) => heard.push(text));
  // Ctrl-C stays a signal.
  assertEquals(keys.modes, [[true, { cbreak: true }]]);
  const [first, ...rest] = new TextEncoder().encode("é");
  await keys.type(new TextEncoder().encode("q"));
  await keys.type(Uint8Array.of(first as number));
  await keys.type(Uint8Array.from(rest));
  assertEquals(heard, ["q", "", "é"]);
  stop();
  assertEquals(keys.modes.slice(1), [[false]]);
  await keys.type(new TextEncoder().encode("for the shell"));
  assertEquals(heard.length, 3);
});

Deno.test("reading stops at the end of input, and never starts without a terminal", async () => {
  using keys = keyboard();
  const heard: string[] = [];
  terminalWith().terminal.onTyped((text) => heard.push(text));
  await keys.type(null);
  await keys.type(new TextEncoder().encode("q"));
  assertEquals(heard, []);
  using file = keyboard(false);
  terminalWith().terminal.onTyped((text) => heard.push(text))();
  await file.type(new TextEncoder().encode("q"));
  assertEquals([heard, file.modes], [[], []]);
});

Deno.test("progress goes to stderr if that is a terminal", () => {
  const errors: string[] = [];
  const stderr = (isTerminal: boolean) =>
    played(Deno.stderr, {
      isTerminal: () => isTerminal,
      writeSync: (bytes: Uint8Array) => errors.push(new TextDecoder().decode(bytes)),
    });
  {
    using _file = stderr(false);
    assertEquals(progressTerminal(), undefined);
  }
  using _terminal = stderr(true);
  for (const [said, columns] of [[132, 132], [1, 1], [0, undefined]] as const) {
    using _size = played(Deno, { consoleSize: () => ({ columns: said, rows: 24 }) });
    assertEquals(progressTerminal()?.columns, columns);
  }
  progressTerminal()?.write("40 %");
  assertEquals(errors, ["40 %"]);
});
