import { assertEquals } from "@std/assert";
import { Healthcheck } from "../../../../lib/hosting/workers/programs/healthcheck.ts";

Deno.test("a healthcheck keeps its interval only while healthy, and fails after its retries", async () => {
  // `run` is the outcome of the command, if it is due. Once it has passed, answers lag by a step.
  const steps = [
    { at: 0, run: "starting", answer: "starting" },
    { at: 1, run: "pass" },
    { at: 10 },
    { at: 11, run: "once" },
    { at: 21, run: "pass" },
    { at: 31, run: "first" },
    { at: 40 },
    { at: 41, run: "second" },
    { at: 42, run: "pass", answer: "second" },
    { at: 43 },
  ];
  let step = steps[0]!;
  const ranAt: number[] = [];
  const command = {
    run() {
      ranAt.push(step.at);
      return Promise.resolve(step.run === "pass" ? undefined : step.run);
    },
    close: () => undefined,
  };
  const check = new Healthcheck({ now: () => step.at }, command, { intervalMs: 10, retries: 2 });
  for (step of steps) assertEquals(await check.run(), step.answer, `at ${step.at}`);
  assertEquals(ranAt, steps.filter(({ run }) => run).map(({ at }) => at));
});
