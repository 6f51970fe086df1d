/** Runs one proof, and remembers that it passed. */
import { existsSync } from "node:fs";
import { expand, isAvailable } from "./needs.ts";
import type { Proof } from "./proofs.ts";

/** Runs a command with its output appended to the file in `$0`. */
const LOGGED = 'exec "$@" >>"$0" 2>&1';
/** `waiting_workflows.ts` measures its heap after a collection. */
const DENO_RUN = [Deno.execPath(), "run", "--allow-all", "--v8-flags=--expose-gc"];

/** What all proofs of one invocation share. */
export interface RunOptions {
  /** The directory of the scripts. */
  readonly scripts: string;
  /** The directory for the logs and passes of one commit, in one form. */
  readonly results: string;
  readonly isShort: boolean;
  /** Whether an earlier pass counts. */
  readonly resumes: boolean;
}

/** A row of the final table. */
export interface Result {
  readonly outcome: "passed" | "failed" | "not run";
  readonly seconds: number;
  readonly detail: string;
}

/** Stops at the proof's first run that fails. */
export async function runProof(name: string, proof: Proof, options: RunOptions): Promise<Result> {
  const log = `${options.results}/${name}.log`;
  const pass = `${options.results}/${name}.passed`;
  if (options.resumes && existsSync(pass)) {
    return { outcome: "passed", seconds: Number(Deno.readTextFileSync(pass)), detail: "earlier" };
  }
  const missing = (proof.needs ?? []).filter((need) => !isAvailable(need));
  if (missing.length > 0) {
    return { outcome: "not run", seconds: 0, detail: `needs ${missing.join(", ")}` };
  }
  if (existsSync(pass)) Deno.removeSync(pass);
  Deno.writeTextFileSync(log, "");
  const startedAt = performance.now();
  const seconds = (): number => Math.round((performance.now() - startedAt) / 1_000);
  const runs = (options.isShort ? proof.short : undefined) ?? proof.runs ?? [""];
  for (const run of runs) {
    Deno.writeTextFileSync(log, `== ${proof.script} ${run}\n`, { append: true });
    const succeeded = await runScript(`${options.scripts}/${proof.script}`, run, log);
    if (!succeeded) return { outcome: "failed", seconds: seconds(), detail: log };
  }
  Deno.writeTextFileSync(pass, String(seconds()));
  return { outcome: "passed", seconds: seconds(), detail: "" };
}

async function runScript(path: string, run: string, log: string): Promise<boolean> {
  const interpreter = path.endsWith(".sh") ? ["bash"] : DENO_RUN;
  const words = await Promise.all(run.split(" ").filter(Boolean).map(expand));
  const args = ["-c", LOGGED, log, ...interpreter, path, ...words];
  const child = new Deno.Command("sh", { args, stdin: "null", env: { NO_COLOR: "1" } }).spawn();
  return (await child.status).success;
}
