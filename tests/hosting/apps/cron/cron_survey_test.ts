/**
 * Tests how a cron program's status shows a run that was ended by a clean stop of its node. The run
 * counts as interrupted rather than failed, unless the program was already failing.
 */
import { assertEquals } from "@std/assert";
import { STOPPED_WITH_NODE } from "../../../../lib/hosting/apps/cron/run_record.ts";
import { CronSurvey } from "../../../../lib/hosting/apps/cron/survey.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const APPLICATION = { name: "shop", programs: { sum: { command: ["sum"], cron: "0 * * * *" } } };
const RECORD = {
  name: "shop",
  live: { release: 1 },
  releases: [{ number: 1, application: APPLICATION }],
  rollouts: [],
};
const STOPPED = { state: "failed", reason: STOPPED_WITH_NODE };
const FAILED = { state: "failed" };

/** A `CronSurvey` that reads these runs, oldest first, from a fake job queue. */
function surveyOf(runs: object[]): CronSurvey {
  const execute = ({ queue }: { queue?: string }) => ({
    counts: {},
    jobs: runs.map((run, at) => ({
      id: String(at),
      state: "done",
      createdAt: at,
      schedule: { name: queue },
      result: { member: "ada", release: 1, startedAt: at, ...run },
    })),
  });
  return new CronSurvey(
    new ManualClock(),
    { execute } as never,
    () => new Map(),
    AbortSignal.abort(),
  );
}

Deno.test("a run stopped with its node is a failure only if the program was failing", async () => {
  const cases = [
    { runs: [STOPPED], isInterrupted: true },
    { runs: [FAILED, { state: "succeeded" }, STOPPED], isInterrupted: true },
    { runs: [FAILED, STOPPED], isInterrupted: false },
    { runs: [FAILED, STOPPED, STOPPED], isInterrupted: false },
  ];
  for (const { runs, isInterrupted } of cases) {
    const [view] = await surveyOf(runs).read(RECORD as never, false);
    assertEquals(view?.isInterrupted ?? false, isInterrupted, JSON.stringify(runs));
    assertEquals(view?.isFirstFailure, undefined);
  }
});
