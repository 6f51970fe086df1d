/**
 * Running commands, and waiting for conditions.
 *
 * @module
 */
import { dirname } from "node:path";
import { assert } from "@std/assert";
import { untilPasses } from "../../support/polling.ts";

const WAIT_MS = 120_000;

/** How a command ended. */
export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  /** Standard error, then standard output. */
  readonly text: string;
}

/** Runs a command, which may fail. */
export async function attempt([command = "", ...args]: readonly string[]): Promise<Outcome> {
  const output = await new Deno.Command(command, { args, stdin: "null" }).output();
  const stdout = new TextDecoder().decode(output.stdout).trim();
  return { code: output.code, stdout, text: new TextDecoder().decode(output.stderr) + stdout };
}

/** Returns the output of a command that must succeed. */
export function succeeded(what: string, { code, stdout, text }: Outcome): string {
  assert(code === 0, `Exit code ${code} from ${what}\n${text}`);
  return stdout;
}

/** Runs a script outside the lab's machines, with arguments from `$1` on. */
export async function sh(script: string, ...args: string[]): Promise<string> {
  return succeeded(script, await attempt(["sh", "-ec", script, "sh", ...args]));
}

/** Waits for an exclusive lock on a file, which lasts until the result is disposed of. */
export async function lockFile(path: string): Promise<Disposable> {
  await Deno.mkdir(dirname(path), { recursive: true });
  const file = await Deno.open(path, { create: true, write: true });
  await file.lock(true);
  return file;
}

/** Repeats a check until it does not throw. */
export async function until<Result>(
  check: () => Result | Promise<Result>,
  timeoutMs: number = WAIT_MS,
): Promise<Result> {
  return await untilPasses(check, { timeoutMs, pollMs: 300 });
}
