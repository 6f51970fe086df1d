import { UsageError } from "../exit_code.ts";

/** Bytes per read: a pasted key arrives in one. */
const READ_BYTES = 65_536;
const CTRL_C = "\x03";
const CTRL_D = "\x04";
const CTRL_U = "\x15";
const BACKSPACES = "\x7f\b";

/**
 * Reads a line from the terminal without echo; `undefined` if stdin is not a terminal.
 *
 * `promptSecret` of `@std/cli` is not used: it would return the first line of a pasted key, and
 * leave the rest for the shell to run.
 *
 * @throws {UsageError} on Ctrl-C, or if several lines are pasted.
 */
export async function promptHidden(question: string): Promise<string | undefined> {
  if (!Deno.stdin.isTerminal()) return undefined;
  const show = (text: string) => Deno.stderr.writeSync(new TextEncoder().encode(text));
  const bytes = new Uint8Array(READ_BYTES);
  const decoder = new TextDecoder();
  const typed: string[] = [];
  Deno.stdin.setRaw(true);
  try {
    show(question);
    while (true) {
      const count = await Deno.stdin.read(bytes) ?? 0;
      const text = count === 0 ? CTRL_C : decoder.decode(bytes.slice(0, count), { stream: true });
      if (/[\r\n]+[^\r\n]/.test(text)) {
        throw new UsageError("The prompt takes one line: pipe in a longer value, as in < key.pem");
      }
      for (const key of text) {
        if (key === CTRL_C) throw new UsageError("Cancelled: nothing was set");
        if (key === "\r" || key === "\n" || key === CTRL_D) return typed.join("");
        if (key === CTRL_U) typed.length = 0;
        else if (BACKSPACES.includes(key)) typed.pop();
        else typed.push(key);
      }
    }
  } finally {
    Deno.stdin.setRaw(false);
    show("\n");
  }
}
