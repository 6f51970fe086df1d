/** Says how far a project's deploy has got. */
import type { ProjectOperation } from "../../commands/operations/mod.ts";
import type { ProjectPlan } from "./plan.ts";

/** The outcomes of an application, each with its words in the last line. */
const OUTCOMES = {
  deployed: "deployed",
  unchanged: "unchanged",
  undeployed: "undeployed",
  rolling: "still rolling out",
  unknown: "may be rolling out",
  failed: "failed",
  pending: "not started",
} as const;

type Outcome = keyof typeof OUTCOMES;

/** What has become of one application. */
export interface AppResult {
  readonly app: string;
  /** Empty for an application that `--prune` undeploys. */
  readonly services: readonly string[];
  readonly outcome: Outcome;
  /** The live release; `null` if there is none. */
  readonly live: number | null;
}

/** The outcome of each application of a plan, by the operation that was last followed. */
export function resultsOf(
  { servers, apps, orphans }: ProjectPlan,
  operation: ProjectOperation,
  prunes: boolean,
): AppResult[] {
  const resultOf = (
    app: string,
    services: readonly string[],
    isChanged: boolean,
    liveBefore: number | null = null,
  ): AppResult => {
    const rollout = operation.rolloutOf(app);
    const live = rollout === undefined ? liveBefore : rollout.live;
    return { app, services, outcome: outcomeOf(app, isChanged, operation.view), live };
  };
  return [
    ...servers.map(({ service, services, change, live }) =>
      resultOf(service.server, services, change !== undefined, live?.release)
    ),
    ...apps.map(({ name, services, changes, before }) =>
      resultOf(name, services, changes.length > 0, before?.live?.release)
    ),
    ...(prunes ? orphans : []).map(({ name, live }) => resultOf(name, [], true, live?.release)),
  ];
}

function outcomeOf(app: string, isChanged: boolean, view: ProjectOperation["view"]): Outcome {
  if (view === "unknown") return isChanged ? "unknown" : "unchanged";
  const own = view?.steps.filter((step) => step.app === app) ?? [];
  if (own.some(({ state }) => state === "failed")) return "failed";
  const steps = own.filter(({ type }) => type !== "resume");
  if (steps.length === 0) return isChanged ? "pending" : "unchanged";
  if (steps.every(({ state }) => state === "done")) {
    return steps[0]?.type === "undeploy" ? "undeployed" : "deployed";
  }
  if (steps.every(({ state }) => state === "pending")) return "pending";
  return view?.endedAt === null ? "rolling" : "failed";
}

/**
 * Advice for a service that may have failed for want of a `depends_on`. Docker would restart it
 * until the others are up. Here its failure keeps them from starting, however often one deploys.
 */
export function orderAdvice(results: readonly AppResult[]): string | undefined {
  const [failed] = results.find(({ outcome }) => outcome === "failed")?.services ?? [];
  const isIncomplete = results.some(({ outcome, live }) => outcome === "pending" && live === null);
  if (failed === undefined || !isIncomplete) return undefined;
  return `If ${failed} needs a service that has not started, add that to its depends_on`;
}

/** The services by outcome, like `db, web deployed; cache unchanged`. */
export function resultsText(results: readonly AppResult[]): string {
  return Object.entries(OUTCOMES).flatMap(([outcome, words]) => {
    const names = results.filter((result) => result.outcome === outcome)
      .flatMap(({ app, services }) => services.length > 0 ? services : app);
    return names.length === 0 ? [] : `${names.join(", ")} ${words}`;
  }).join("; ");
}
