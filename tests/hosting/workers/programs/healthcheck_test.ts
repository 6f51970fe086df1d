import { assertEquals } from "@std/assert";
import { Healthcheck } from "../../../../lib/hosting/workers/programs/healthcheck.ts";

/** One check by the supervision machine. Once the command has passed, answers lag by a step. */
interface Step {
  readonly at: number;
  /** The outcome of the command, if it is due. */
  readonly run?: string;
  readonly answer?: string;
  readonly reported?: string;
}

async function assertSteps(isEnforced: boolean, steps: readonly Step[]): Promise<void> {
  let step = steps[0]!;
  let reported: string | undefined;
  const ranAt: number[] = [];
  const command = {
    run() {
      ranAt.push(step.at);
      return Promise.resolve(step.run === "pass" ? undefined : step.run);
    },
    close: () => undefined,
  };
  const policy = { intervalMs: 10, retries: 2, isEnforced };
  const check = new Healthcheck({ now: () => step.at }, command, policy, (why) => reported = why);
  for (step of steps) {
    assertEquals([await check.run(), reported], [step.answer, step.reported], `at ${step.at}`);
  }
  assertEquals(ranAt, steps.filter(({ run }) => run).map(({ at }) => at));
}

const UNTIL_LAST_RETRY: readonly Step[] = [
  { at: 0, run: "starting", answer: "starting" },
  { at: 1, run: "pass" },
  { at: 10 },
  { at: 11, run: "once" },
  { at: 21, run: "pass" },
  { at: 31, run: "first" },
  { at: 40 },
];

Deno.test("a healthcheck that has passed only reports failures, and keeps its interval", () =>
  assertSteps(false, [
    ...UNTIL_LAST_RETRY,
    { at: 41, run: "second", reported: "second" },
    { at: 42, reported: "second" },
    { at: 51, run: "pass" },
  ]));

Deno.test("an enforced healthcheck fails after its retries, and then runs without a pause", () =>
  assertSteps(true, [
    ...UNTIL_LAST_RETRY,
    { at: 41, run: "second" },
    { at: 42, run: "pass", answer: "second" },
    { at: 43 },
  ]));
