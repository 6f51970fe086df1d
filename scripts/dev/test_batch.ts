/**
 * Runs one batch of test files in a `deno test` process of its own.
 *
 * `deno test --parallel` would use threads instead. A child that one thread forks holds the
 * descriptors of all threads until its `exec`, so a port that another test has just closed stays
 * open. Forking such a large process is also slow.
 *
 * @module
 */
import { TextLineStream } from "@std/streams/text-line-stream";
import { pathToFileURL } from "node:url";
import { enforceDeadline } from "./test_deadline.ts";
import { hasFinished } from "./test_output.ts";
import { splitByIsolate } from "./test_plan.ts";

/** How a batch runs. */
export interface BatchOptions {
  /** A temporary directory for generated files. */
  readonly directory: string;
  /** Further flags of `deno test`. */
  readonly flags: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Whether the batch takes only the CPU time that the others leave. */
  readonly isLowPriority: boolean;
  /** Interrupts the batch, which then lists its pending tests and fails. */
  readonly signal: AbortSignal;
}

/** How a batch ended, and what it printed. */
export interface BatchResult {
  readonly hasPassed: boolean;
  readonly status: Deno.CommandStatus;
  readonly lines: readonly string[];
}

/** Runs the files one after another. Their output is buffered, so that batches do not mix. */
export async function runBatch(
  files: readonly string[],
  options: BatchOptions,
): Promise<BatchResult> {
  const { alone, shared } = splitByIsolate(files, Deno.readTextFileSync);
  const modules = shared.length > 1 ? [await writeGroup(shared, options.directory)] : shared;
  const nice = options.isLowPriority ? ["nice", "-n", "19"] : [];
  const denoTest = [Deno.execPath(), "test", "-A", "--no-check", "--config=deno.json"];
  const [program = "", ...args] = [...nice, ...denoTest, ...modules, ...alone, ...options.flags];
  const run = new Deno.Command(program, { args, env: options.env, stdout: "piped" }).spawn();
  const ended = enforceDeadline(run, options.signal);
  const text = run.stdout.pipeThrough(new TextDecoderStream());
  const lines = await Array.fromAsync(text.pipeThrough(new TextLineStream()));
  await ended;
  const status = await run.status;
  const hasOtherReporter = options.flags.some((flag) => flag.startsWith("--reporter"));
  return { hasPassed: status.success && (hasOtherReporter || hasFinished(lines)), status, lines };
}

/** Writes a module that imports all the files, so that they share an isolate. Returns its path. */
async function writeGroup(files: readonly string[], directory: string): Promise<string> {
  const path = await Deno.makeTempFile({ dir: directory, suffix: "_test.js" });
  const imports = files.map((file) => `import ${JSON.stringify(pathToFileURL(file))};\n`);
  await Deno.writeTextFile(path, imports.join(""));
  return path;
}
