import type { ProgramFile } from "./folders.ts";
import type { Journal } from "./journal.ts";
import { type Mutant, withMutant } from "./mutants.ts";
import { calledProbes, withProbes } from "./probes.ts";
import type { TestReach } from "./test_reach.ts";
import { timeLimitMs } from "./time_limits.ts";
import type { Outcome, TreeCopy } from "./tree_copy.ts";

/** How long a file of tests may take without any slip, in milliseconds: past that it hangs. */
const GREEN_TIMEOUT_MS = 900_000;
/** Tests that start processes of their own run one file at a time. */
const WITH_PROCESSES = ["tests/process/", "tests/compile_slow_test.ts"];

/**
 * Asks the whole suite about the slips that `FolderJudge` has found unseen: of all tests those that
 * reach the place of a slip. Which they are, and how long they take, is measured before, without
 * any slip.
 */
export class Judge {
  readonly #drawn: readonly Mutant[];
  readonly #tests: readonly string[];
  readonly #reach: TestReach;
  readonly #journal: Journal;
  readonly #atOnce: number;
  /** The files that have slips, with probes at their places. */
  readonly #probed = new Map<string, string>();

  /** @param atOnce how many slips are tried at once: each slows the others down. */
  constructor({ drawn, files, tests, reach, journal, atOnce }: {
    drawn: readonly Mutant[];
    files: readonly ProgramFile[];
    tests: readonly string[];
    reach: TestReach;
    journal: Journal;
    atOnce: number;
  }) {
    this.#drawn = drawn;
    this.#tests = tests;
    this.#reach = reach;
    this.#journal = journal;
    this.#atOnce = atOnce;
    for (const { path, text } of files) {
      const slips = new Map([...drawn.entries()].filter(([, mutant]) => mutant.path === path));
      if (slips.size > 0) this.#probed.set(path, withProbes(path, text, slips));
    }
  }

  /** The slips that the suite is still to be asked about. */
  openSlips(): number[] {
    return [...this.#drawn.keys()].filter((slip) => {
      const note = this.#journal.slips.get(slip);
      return note?.asked === "folder" && note.outcome === "passed";
    });
  }

  /** The tests that have to be measured before they are asked about open slips. */
  unmeasuredTests(): string[] {
    const paths = new Set(this.openSlips().map((slip) => this.#mutant(slip).path));
    return this.#tests.filter((test) =>
      !this.#journal.tests.has(test) && [...paths].some((path) => this.#reach.sees(test, path))
    );
  }

  /** Runs a file of tests without any slip, and notes its time and which places it reaches. */
  async measure(copy: TreeCopy, test: string): Promise<Outcome> {
    const startedAt = performance.now();
    const run = { tests: [test], timeoutMs: GREEN_TIMEOUT_MS, isProfiled: true };
    const outcome = await copy.changed(this.#probed, () => copy.judge(run));
    const tookMs = Math.round(performance.now() - startedAt);
    const reached = new Set<number>();
    for await (const profile of copy.takeProfiles()) {
      for (const slip of calledProbes(profile)) reached.add(slip);
    }
    await this.#journal.add({ test, outcome, tookMs, reached: [...reached] });
    return outcome;
  }

  /** Asks the tests about one slip, those that answer soonest first. */
  async judge(copy: TreeCopy, slip: number): Promise<Outcome> {
    const mutant = this.#mutant(slip);
    const notes = [...this.#journal.tests.values()]
      .filter(({ outcome, reached }) => outcome === "passed" && reached.includes(slip))
      .toSorted((a, b) => a.tookMs - b.tookMs);
    const timeoutMs = timeLimitMs(notes.reduce((sum, { tookMs }) => sum + tookMs, 0), this.#atOnce);
    const tests = notes.map(({ test }) => test);
    const text = await copy.read(mutant.path);
    const slipped = new Map([[mutant.path, withMutant(text, mutant)]]);
    const outcome = await copy.changed(slipped, async () => {
      const together = await copy.judge({
        tests: tests.filter((test) => !isApart(test)),
        timeoutMs,
      });
      if (together !== "passed") return together;
      return await copy.judge({ tests: tests.filter(isApart), timeoutMs, atOnce: 1 });
    });
    await this.#journal.add({ slip, asked: "suite", outcome });
    return outcome;
  }

  #mutant(slip: number): Mutant {
    return this.#drawn[slip] as Mutant;
  }
}

function isApart(test: string): boolean {
  return WITH_PROCESSES.some((prefix) => test.startsWith(prefix));
}
