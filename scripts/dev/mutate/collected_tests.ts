import type { Outcome } from "./tree_copy.ts";

// Tests may have timers of their own in the place of these.
const { setTimeout, clearTimeout } = globalThis;

type Run = (...given: unknown[]) => unknown;

/** A test, as a file of tests has registered it. */
export interface CollectedTest {
  readonly name: string;
  /** Runs it: what it throws is its failure. */
  readonly run: (context: unknown) => unknown;
}

/**
 * What stands in the place of `Deno.test` while files of tests are loaded: it keeps the tests, so
 * that each can be run as often as there are slips.
 */
export function collector(tests: CollectedTest[]): typeof Deno.test {
  const afterEachHooks: (() => unknown)[] = [];
  const afterEach = (hook: () => unknown): void => void afterEachHooks.push(hook);
  const withHooks = (run: Run): Run => async (...args) => {
    try {
      await run(...args);
    } finally {
      for (const hook of afterEachHooks) await hook();
    }
  };
  const register = (...given: unknown[]) => {
    const options = Object.assign({}, ...given.filter((each) => typeof each === "object")) as {
      name?: string;
      fn?: Run;
      ignore?: boolean;
    };
    const run = given.find((each) => typeof each === "function") as Run | undefined ?? options.fn;
    const name = given.find((each) => typeof each === "string") ?? options.name ?? run?.name;
    if (run === undefined || options.ignore === true) return;
    tests.push({ name: String(name), run: withHooks(run) });
  };
  const each = (cases: readonly unknown[]) => (name: string, ...given: unknown[]) => {
    const run = given.pop() as Run;
    for (const value of cases) {
      const values = Array.isArray(value) ? value : [value];
      register(name, ...given, (context: unknown) => run(...values, context));
    }
  };
  return Object.assign(register, {
    each,
    afterEach,
    ignore: () => {},
  }) as unknown as typeof Deno.test;
}

/** What was thrown where nobody waits for it, since a test began. */
let stray: { readonly error: unknown } | undefined;

/** Has errors that nobody catches fail the test that runs, in the place of the program. */
export function catchStrayErrors(): void {
  addEventListener("unhandledrejection", (event) => {
    event.preventDefault();
    stray = { error: event.reason };
  });
  addEventListener("error", (event) => {
    event.preventDefault();
    stray = { error: event.error };
  });
}

/** Runs a test, for so long at the most. */
export async function outcomeOf({ name, run }: CollectedTest, limitMs: number): Promise<Outcome> {
  stray = undefined;
  const over = Promise.withResolvers<Outcome>();
  const timer = setTimeout(() => over.resolve("timed out"), limitMs);
  const done = (async (): Promise<Outcome> => {
    try {
      await run({ name, step });
      // A synchronous test that was slow has passed, although its timer is overdue.
      clearTimeout(timer);
      // What it left to be thrown comes with the next turn.
      await new Promise((resolve) => setTimeout(resolve, 0));
      return stray === undefined ? "passed" : "failed";
    } catch {
      return "failed";
    }
  })();
  const outcome = await Promise.race([done, over.promise]);
  clearTimeout(timer);
  return outcome;
}

/** A step fails its test at once. */
async function step(first: unknown, second?: Run): Promise<boolean> {
  const run = second ?? (typeof first === "function" ? first : (first as { fn: Run }).fn) as Run;
  await run({ step });
  return true;
}
