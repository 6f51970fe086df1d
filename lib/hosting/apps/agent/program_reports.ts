import { firstWords, utf8Bytes } from "../../../base/core/mod.ts";
import type { ProgramView } from "../../../base/wire/mod.ts";
import { workerRange } from "../../workers/configuration/mod.ts";
import type { AppProgram } from "../config/mod.ts";
import { OUTPUT_LINE_CHARACTERS, REPLICA_READY_MS, REPORTED_OUTCOME_BYTES } from "../limits.ts";
import type { ProgramReport } from "../placement/mod.ts";
import type { AppReport } from "../rollout/mod.ts";

/** Describes a program for placement. One without a view is being stopped. */
export function programReport({ plan }: AppProgram, view: ProgramView | undefined): ProgramReport {
  const { name, minHealthyMs = 0 } = plan;
  if (view === undefined) return { name, isReady: false };
  const isStopped = view.state === "stopped";
  const workers = workerRange(view.scaledWorkers);
  const waitsForGroup = view.state === "waiting" && view.group !== null && !view.reason;
  const hasLasted = view.workers.some(({ state, sinceMs }) =>
    state === "ready" && sinceMs >= Math.max(minHealthyMs, REPLICA_READY_MS)
  );
  const isFailing = view.state === "crash-looping" ||
    view.workers.some(({ state }) => state === "failing");
  const override = { ...isStopped && { isStopped }, ...workers && { workers } };
  return {
    name,
    isReady: isStopped || waitsForGroup || (view.copy?.isReady ?? hasLasted),
    ...view.copy && { copy: view.copy },
    ...waitsForGroup && { isStandby: true },
    ...isFailing && { isFailing },
    ...(isStopped || workers) && { override },
  };
}

/** Shortens the later outcomes of many rollouts. A report above a frame would never arrive. */
export function withFittingOutputs(reports: readonly AppReport[]): AppReport[] {
  let bytes = 0;
  return reports.map((report) => {
    const { outcome } = report;
    if (outcome === undefined) return report;
    bytes += utf8Bytes(JSON.stringify(outcome));
    if (bytes <= REPORTED_OUTCOME_BYTES) return report;
    const error = outcome.error && firstWords(outcome.error, OUTPUT_LINE_CHARACTERS);
    return { ...report, outcome: { ...outcome, error, output: undefined } };
  });
}
