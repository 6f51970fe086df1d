import type { TerminalWindow } from "../../base/core/mod.ts";

/** Bytes per read of stdin: two full chunks of `muster exec`. */
const INPUT_READ_BYTES = 96_000;
/** Milliseconds before retrying a non-blocking stream that is not ready. */
const NOT_READY_MS = 10;

/** This process's standard streams as bytes, for a command that stands in for another program. */
export interface StandardStreams {
  /** Whether stdin is a terminal. */
  isInteractive(): boolean;
  /** Reads stdin. Each piece is valid until the next is asked for. */
  read(): AsyncIterable<Uint8Array>;
  /** Writes all the bytes. Resolves to `false` if the reader has gone, and rejects otherwise. */
  write(stream: "out" | "err", bytes: Uint8Array): Promise<boolean>;
  /** The size of the terminal, or the traditional one. */
  window(): TerminalWindow;
  /** Passes on every key, including Ctrl-C, and reports resizes, until it is disposed of. */
  takeTerminal(resized: () => void): Disposable;
}

/** The real ones. They need no permission. */
export function standardStreams(): StandardStreams {
  let isScreen = false;
  return {
    isInteractive: () => Deno.stdin.isTerminal(),
    read,
    write: (stream, bytes) =>
      write(stream, isScreen && stream === "out" ? forScreen(bytes) : bytes),
    window,
    takeTerminal(resized) {
      isScreen = Deno.stdout.isTerminal();
      return takeTerminal(resized);
    },
  };
}

/**
 * Editors move the cursor straight down with a bare line feed, to which Deno's raw mode still adds
 * a carriage return. A vertical tab moves it the same way, and is left alone.
 */
function forScreen(bytes: Uint8Array): Uint8Array {
  return bytes.map((byte, at) => byte === 0x0a && bytes[at - 1] !== 0x0d ? 0x0b : byte);
}

async function* read(): AsyncGenerator<Uint8Array> {
  const bytes = new Uint8Array(INPUT_READ_BYTES);
  for (let count; (count = await whenReady(() => Deno.stdin.read(bytes))) !== null;) {
    yield bytes.subarray(0, count);
  }
}

async function write(stream: "out" | "err", bytes: Uint8Array): Promise<boolean> {
  const sink = stream === "out" ? Deno.stdout : Deno.stderr;
  try {
    for (let at = 0; at < bytes.length;) {
      at += await whenReady(() => sink.write(bytes.subarray(at)));
    }
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.BrokenPipe) return false;
    throw error;
  }
}

async function whenReady<Result>(attempt: () => Promise<Result>): Promise<Result> {
  while (true) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof Deno.errors.WouldBlock)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, NOT_READY_MS));
  }
}

function window(): TerminalWindow {
  try {
    const size = Deno.consoleSize();
    if (size.columns > 0 && size.rows > 0) return size;
  } catch {
    // No standard stream is a terminal.
  }
  return { columns: 80, rows: 24 };
}

function takeTerminal(resized: () => void): Disposable {
  const isRaw = Deno.stdin.isTerminal();
  const hasSignal = Deno.build.os !== "windows";
  if (isRaw) Deno.stdin.setRaw(true);
  if (hasSignal) Deno.addSignalListener("SIGWINCH", resized);
  return {
    [Symbol.dispose]() {
      if (hasSignal) Deno.removeSignalListener("SIGWINCH", resized);
      try {
        if (isRaw) Deno.stdin.setRaw(false);
      } catch {
        // The terminal has hung up.
      }
    },
  };
}
