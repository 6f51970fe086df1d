/** Runs one proof (a long test) with a log and a time limit, and records a pass for `--resume`. */
import { existsSync } from "node:fs";
import { expand, missingNeeds } from "./needs.ts";
import type { Proof } from "./proofs.ts";

/** Runs a command with its output appended to the file in `$0`. */
const LOGGED = 'exec "$@" >>"$0" 2>&1';
/** Exposes `gc()`, because `waiting_workflows.ts` collects garbage before it measures its heap. */
const DENO_RUN = [Deno.execPath(), "run", "--allow-all", "--v8-flags=--expose-gc"];

/** What all proofs of one invocation share. */
export interface RunOptions {
  /** The directory of the scripts. */
  readonly scripts: string;
  /** The directory for logs and `NAME.passed` files. It depends on the commit and on `isShort`. */
  readonly results: string;
  /** Whether to run the short form of each proof instead of the full one. */
  readonly isShort: boolean;
  /** Whether to skip a proof that has already passed. */
  readonly resumes: boolean;
  /** A proof that takes longer is killed, and fails. */
  readonly timeoutMs: number;
  /** Interrupts the running proofs, and lets no other start. */
  readonly signal: AbortSignal;
  /** Whether the code was edited since the runner started, which makes a result meaningless. */
  hasCheckoutChanged(): boolean;
}

/** A row of the final table. */
export interface Result {
  readonly outcome: "passed" | "failed" | "not run";
  readonly seconds: number;
  readonly detail: string;
}

/** Runs a proof unless it is skipped as passed, lacks a prerequisite, or the runner must stop. */
export async function runProof(name: string, proof: Proof, options: RunOptions): Promise<Result> {
  const pass = `${options.results}/${name}.passed`;
  if (options.resumes && existsSync(pass)) {
    return { outcome: "passed", seconds: Number(Deno.readTextFileSync(pass)), detail: "earlier" };
  }
  const missing = missingNeeds(proof);
  const obstacle = missing.length > 0 ? `needs ${missing.join(", ")}` : reasonToStop(options);
  if (obstacle !== undefined) return { outcome: "not run", seconds: 0, detail: obstacle };

  if (existsSync(pass)) Deno.removeSync(pass);
  const startedAt = performance.now();
  const failure = await runUntilFailure(proof, `${options.results}/${name}.log`, options);
  const seconds = Math.round((performance.now() - startedAt) / 1_000);
  const detail = reasonToStop(options) ?? failure;
  if (detail !== undefined) return { outcome: "failed", seconds, detail };
  Deno.writeTextFileSync(pass, String(seconds));
  return { outcome: "passed", seconds, detail: "" };
}

function reasonToStop(options: RunOptions): string | undefined {
  if (options.signal.aborted) return "interrupted";
  return options.hasCheckoutChanged() ? "the checkout has changed" : undefined;
}

/**
 * Runs the proof's script with each of its argument strings, until a run fails. Returns the log's
 * path then, with a prefix if it timed out, and `undefined` if all runs pass.
 */
async function runUntilFailure(
  proof: Proof,
  log: string,
  options: RunOptions,
): Promise<string | undefined> {
  const ownTimeoutMs = options.isShort ? proof.shortTimeoutMs : undefined;
  const timeout = AbortSignal.timeout(ownTimeoutMs ?? options.timeoutMs);
  const signal = AbortSignal.any([options.signal, timeout]);
  const append = (line: string): void => Deno.writeTextFileSync(log, `${line}\n`, { append: true });
  Deno.writeTextFileSync(log, "");
  const runs = (options.isShort ? proof.short : undefined) ?? proof.runs ?? [""];
  try {
    for (const run of runs) {
      append(`== ${proof.script} ${run}`);
      await runScript(`${options.scripts}/${proof.script}`, run, log, signal);
    }
    return undefined;
  } catch (error) {
    append(`== ${error}`);
    return timeout.aborted ? `timed out: ${log}` : log;
  }
}

/** Runs a script in its own process group, so that any processes it leaves behind can be killed. */
async function runScript(
  path: string,
  run: string,
  log: string,
  signal: AbortSignal,
): Promise<void> {
  const interpreter = path.endsWith(".sh") ? ["bash"] : DENO_RUN;
  const words = await Promise.all(run.split(" ").filter(Boolean).map(expand));
  signal.throwIfAborted();
  const child = new Deno.Command("sh", {
    args: ["-c", LOGGED, log, ...interpreter, path, ...words],
    stdin: "null",
    env: { NO_COLOR: "1" },
    detached: true,
  }).spawn();
  const kill = (): void => killGroup(child.pid);
  signal.addEventListener("abort", kill);
  const { success, code } = await child.status;
  signal.removeEventListener("abort", kill);
  kill();
  if (!success) throw new Error(`exit code ${code}`);
}

function killGroup(leader: number): void {
  try {
    Deno.kill(-leader, "SIGKILL");
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}
