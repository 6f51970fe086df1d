import { assertEquals } from "@std/assert";
import { STOPPED_WITH_NODE } from "../../../lib/hosting/apps/cron/run_record.ts";
import { CronSurvey } from "../../../lib/hosting/apps/cron/survey.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const APPLICATION = { name: "shop", programs: { sum: { command: ["sum"], cron: "0 * * * *" } } };
const RECORD = {
  name: "shop",
  live: { release: 1 },
  releases: [{ number: 1, application: APPLICATION }],
  rollouts: [],
};
const STOPPED = { state: "failed", reason: STOPPED_WITH_NODE };
const FAILED = { state: "failed" };

/** A survey of a program with these runs, oldest first. */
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

Deno.test("a clean stop excuses a cron run only if the program was not failing", async () => {
  const cases = [
    { runs: [STOPPED], isExcused: true },
    { runs: [FAILED, { state: "succeeded" }, STOPPED], isExcused: true },
    { runs: [FAILED, STOPPED], isExcused: false },
    { runs: [FAILED, STOPPED, STOPPED], isExcused: false },
  ];
  for (const { runs, isExcused } of cases) {
    const [view] = await surveyOf(runs).read(RECORD as never, false);
    assertEquals(view?.isInterrupted ?? false, isExcused, JSON.stringify(runs));
    assertEquals(view?.isFirstFailure, undefined);
  }
});
