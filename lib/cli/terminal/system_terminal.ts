import type { ProgressTerminal } from "./progress_line.ts";
import { GIVE_BACK, type Terminal } from "./screen.ts";
import type { TextWriter } from "./text_writer.ts";

/** The traditional size, for terminals that report none. */
const USUAL_SIZE = { columns: 80, rows: 24 };
/** Bytes per read: more than a user types at once. */
const READ_BYTES = 1_024;

/** This process's terminal. It needs no permission. */
export function systemTerminal(
  out: Pick<TextWriter, "write" | "waitingCharacters">,
): Terminal {
  return {
    size() {
      const size = Deno.consoleSize();
      return size.columns > 0 && size.rows > 0 ? size : USUAL_SIZE;
    },
    write: (text) => out.write(text),
    get isBehind() {
      return out.waitingCharacters > 0;
    },
    onChange,
    onTyped,
  };
}

/** Stderr as a progress terminal; `undefined` if it is not a terminal. */
export function progressTerminal(): ProgressTerminal | undefined {
  if (!Deno.stderr.isTerminal()) return undefined;
  const encoder = new TextEncoder();
  return {
    get columns() {
      const { columns } = Deno.consoleSize();
      return columns > 0 ? columns : undefined;
    },
    write: (text) => void Deno.stderr.writeSync(encoder.encode(text)),
  };
}

function onChange(callback: () => void): () => void {
  // Restore the screen if an unhandled rejection ends the process.
  const giveBack = () => void Deno.stdout.writeSync(new TextEncoder().encode(GIVE_BACK));
  globalThis.addEventListener("unhandledrejection", giveBack);
  const stopListening = listen({
    SIGWINCH: callback,
    SIGCONT: callback,
    // Ignore Ctrl-Z, which would leave the shell on the alternate screen.
    SIGTSTP: () => {},
  });
  return () => {
    globalThis.removeEventListener("unhandledrejection", giveBack);
    stopListening();
  };
}

function listen(listeners: Partial<Record<Deno.Signal, () => void>>): () => void {
  // Windows lacks these signals, but every frame reads the size anyway.
  if (Deno.build.os === "windows") return () => {};
  const all = Object.entries(listeners) as [Deno.Signal, () => void][];
  for (const [signal, listener] of all) Deno.addSignalListener(signal, listener);
  return () => {
    for (const [signal, listener] of all) Deno.removeSignalListener(signal, listener);
  };
}

function onTyped(callback: (text: string) => void): () => void {
  if (!Deno.stdin.isTerminal()) return () => {};
  // Keep Ctrl-C a signal, so that it works while the program is busy.
  Deno.stdin.setRaw(true, { cbreak: true });
  let isOver = false;
  void read(callback, () => isOver);
  return () => {
    isOver = true;
    Deno.stdin.setRaw(false);
  };
}

/** A pending read cannot be cancelled, so the last one ends with the process. */
async function read(callback: (text: string) => void, isOver: () => boolean): Promise<void> {
  const bytes = new Uint8Array(READ_BYTES);
  const decoder = new TextDecoder();
  while (!isOver()) {
    const count = await Deno.stdin.read(bytes).catch(() => null);
    if (count === null || isOver()) return;
    callback(decoder.decode(bytes.subarray(0, count), { stream: true }));
  }
}
