/**
 * Runs tests against mutants (`slip` in the code), in one program that contains them all: see
 * `withSwitches`. `FolderJudge` starts it in a copy of the tree, writes requests to its input, and
 * reads the results.
 *
 * @module
 */
import { catchStrayErrors, type CollectedTest, collector, outcomeOf } from "./collected_tests.ts";
import type { Outcome } from "./tree_copy.ts";

/** The function that says whether the slip of a number is made now. */
export const SWITCH = "$slip";
/** What begins a line of its answer: tests may print lines of their own. */
export const ANSWER = "$answer ";
/** Milliseconds between two signs of life. */
const ALIVE_MS = 250;
/** Milliseconds that a test may take without a slip; past that it hangs. */
const GREEN_MS = 60_000;
/** Milliseconds of the longest test that is asked: longer ones cost most, and see little more. */
const LONGEST_MS = 500;
/** With a slip a test may take so many times as long as without, and that much more. */
const [TIMES_GREEN, MORE_MS] = [5, 1_500];

/** What is asked. */
export interface Question {
  /** Files of tests, by their paths in the copy. */
  readonly tests: readonly string[];
  /** The slips, by their numbers, in the order in which they are judged. */
  readonly slips: readonly number[];
  /** What programs before this one have found out of the first of these tests. */
  readonly measured: readonly Measured[];
}

/** How a test does without any slip. */
export interface Measured {
  readonly outcome: Outcome;
  readonly tookMs: number;
  /** The slips whose places it reaches. */
  readonly reached: readonly number[];
}

/** What it says, a line each; nothing is a sign of life. */
export type Answer =
  | Record<string, never>
  /** It has loaded so many tests, and measures those that are not measured yet. */
  | { readonly loaded: number }
  | { readonly measured: Measured }
  | { readonly begins: number }
  | { readonly slip: number; readonly outcome: Outcome };

/** The slip that is made now. */
let made: number | undefined;
/** The slips whose places were reached since a test began. */
let reached: Set<number> = new Set();

async function main(): Promise<void> {
  setInterval(() => say({}), ALIVE_MS);
  const question = await new Response(Deno.stdin.readable).json() as Question;
  catchStrayErrors();
  const isMade = (slip: number) => {
    reached.add(slip);
    return slip === made;
  };
  const tests: CollectedTest[] = [];
  Object.assign(globalThis, { [SWITCH]: isMade });
  Object.assign(Deno, { test: collector(tests) });
  for (const path of question.tests) await import(`file://${Deno.cwd()}/${path}`);
  say({ loaded: tests.length });
  const measured = [...question.measured];
  for (const test of tests.slice(measured.length)) {
    const found = await measure(test);
    measured.push(found);
    say({ measured: found });
  }
  const known = tests.map((test, at) => ({ test, ...measured[at] as Measured }))
    .filter(isAsked)
    .toSorted((a, b) => a.tookMs - b.tookMs);
  for (const slip of question.slips) {
    say({ begins: slip });
    const asked = known.filter((each) => each.reached.includes(slip));
    const { outcome, isSpoilt } = await judge(slip, asked);
    say({ slip, outcome });
    // Another program goes on from here.
    if (isSpoilt) return;
  }
}

async function measure(test: CollectedTest): Promise<Measured> {
  const first = await measureOne(test);
  // The machine may have been busy with something else.
  return isAsked(first) ? first : await measureOne(test);
}

async function measureOne(test: CollectedTest): Promise<Measured> {
  reached = new Set();
  const startedAt = performance.now();
  const outcome = await outcomeOf(test, GREEN_MS);
  return { outcome, tookMs: performance.now() - startedAt, reached: [...reached] };
}

function isAsked({ outcome, tookMs }: Measured): boolean {
  return outcome === "passed" && tookMs <= LONGEST_MS;
}

/**
 * Asks the tests about one slip. A failure counts when it comes twice, and not without the slip.
 *
 * @returns `isSpoilt`: what the slip left behind is in the way of the next one.
 */
async function judge(
  slip: number,
  asked: readonly { test: CollectedTest; tookMs: number }[],
): Promise<{ outcome: Outcome; isSpoilt: boolean }> {
  for (const { test, tookMs } of asked) {
    const limitMs = MORE_MS + TIMES_GREEN * tookMs;
    const run = async (which: number | undefined) => {
      made = which;
      const outcome = await outcomeOf(test, limitMs);
      made = undefined;
      return outcome;
    };
    const outcome = await run(slip);
    if (outcome === "passed") continue;
    if (outcome === "timed out" || await run(undefined) !== "passed") {
      return { outcome, isSpoilt: true };
    }
    if (await run(slip) !== "passed") return { outcome, isSpoilt: false };
  }
  return { outcome: "passed", isSpoilt: false };
}

function say(answer: Answer): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`\n${ANSWER}${JSON.stringify(answer)}\n`));
}

if (import.meta.main) {
  await main();
  Deno.exit(0);
}
