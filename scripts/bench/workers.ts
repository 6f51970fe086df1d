import { Process } from "../../tests/support/line_process.ts";
import type { Request, Sample } from "./measure.ts";
import { medianSample } from "./statistics.ts";

/** Calls through one worker, beside the same program on a bare pipe: the medians of all rounds. */
export interface WorkerResult {
  language: string;
  outstanding: number;
  muster: Sample;
  bare: Sample;
  /** Muster's calls a second by the bare pipe's. */
  rateRatio: number;
  /** What Muster adds to the p50, in microseconds. */
  addedUs: number;
}

const OUTSTANDING = [1, 64];
const BODY_BYTES = 100;
/**
 * Not counted: until all that a call passes through a node is compiled, it takes two or three times
 * as long.
 */
const WARM_UP_MS = 4_000;
/** What runs the same few lines in each language. */
const LANGUAGES: Readonly<Record<string, string>> = { python: "python3", node: "node", go: "go" };

/** One way to call a worker, in a process of its own. */
class Caller extends Process {
  constructor(way: "node" | "pipe", command: readonly string[]) {
    super(["--allow-run", "scripts/bench/worker_caller.ts", way, ...command]);
  }

  async ready(): Promise<void> {
    await this.lineLike(/^ready$/);
  }

  measure(request: Request): Promise<Sample> {
    return this.ask(request);
  }
}

/** The command of a worker; `undefined` where its language is not installed. */
async function commandOf(
  language: string,
  folder: string,
): Promise<readonly string[] | undefined> {
  const program = LANGUAGES[language] as string;
  const source = (ending: string) => new URL(`echo_worker.${ending}`, import.meta.url).pathname;
  const isBuilt = language === "go";
  const build = ["build", "-o", `${folder}/echo`, source("go")];
  try {
    const { success, stderr } = await new Deno.Command(program, {
      args: isBuilt ? build : ["--version"],
    }).output();
    if (!success) throw new Error(new TextDecoder().decode(stderr));
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
  return isBuilt ? [`${folder}/echo`] : [program, source(language === "node" ? "mjs" : "py")];
}

/** Calls through one worker beside the same program on a bare pipe, in turns. */
export async function measureWorkers(seconds: number, rounds: number): Promise<WorkerResult[]> {
  const results: WorkerResult[] = [];
  const folder = await Deno.makeTempDir({ prefix: "muster-bench-" });
  for (const language of Object.keys(LANGUAGES)) {
    const command = await commandOf(language, folder);
    if (command === undefined) console.error(`workers: there is no ${language} here`);
    else results.push(...await measureWorker(language, command, seconds, rounds));
  }
  await Deno.remove(folder, { recursive: true });
  return results;
}

async function measureWorker(
  language: string,
  command: readonly string[],
  seconds: number,
  rounds: number,
): Promise<WorkerResult[]> {
  const results: WorkerResult[] = [];
  await using node = new Caller("node", command);
  await using pipe = new Caller("pipe", command);
  await Promise.all([node.ready(), pipe.ready()]);
  for (const caller of [node, pipe]) {
    await caller.measure({ outstanding: 64, bodyBytes: BODY_BYTES, durationMs: WARM_UP_MS });
  }
  for (const outstanding of OUTSTANDING) {
    const request = { outstanding, bodyBytes: BODY_BYTES, durationMs: seconds * 1_000 };
    const [ours, theirs]: [Sample[], Sample[]] = [[], []];
    for (let round = 1; round <= rounds; round++) {
      console.error(`workers: ${language}, ${outstanding}, round ${round} of ${rounds}`);
      // Whoever goes first finds the processor cooler: they take turns at that too.
      if (round % 2 === 0) theirs.push(await pipe.measure(request));
      ours.push(await node.measure(request));
      if (round % 2 === 1) theirs.push(await pipe.measure(request));
    }
    const [muster, bare] = [medianSample(ours), medianSample(theirs)];
    results.push({
      language,
      outstanding,
      muster,
      bare,
      rateRatio: muster.callsPerSecond / bare.callsPerSecond,
      addedUs: muster.p50Us - bare.p50Us,
    });
  }
  return results;
}
