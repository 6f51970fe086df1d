import type { ProgramView } from "../../../base/wire/mod.ts";
import { workerRange } from "../../workers/configuration/mod.ts";
import type { AppProgram } from "../config/mod.ts";
import { REPLICA_READY_MS } from "../limits.ts";
import type { ProgramReport } from "../placement/mod.ts";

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
