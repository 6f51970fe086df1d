/** Sums up the problems of each host and application in a word, such as `failing` or `stopped`. */
import type { MemberView } from "../../base/wire/mod.ts";
import type { AppView } from "../../hosting/apps/protocol/mod.ts";
import type { AppHealth, Findings, HostHealth, Problem, State } from "./problem.ts";
import type { Snapshot } from "./snapshot.ts";

const OK: State = { text: "ok", tone: "good" };

/** The state of something that has these problems, or `undefined` if they are only advice. */
export function stateWith(problems: readonly Problem[]): State | undefined {
  const severities = problems.map(({ severity }) => severity);
  if (severities.includes("critical")) return { text: "failing", tone: "bad" };
  return severities.includes("warning") ? { text: "degraded", tone: "doubtful" } : undefined;
}

/** Whether something is neither healthy nor unused. */
export function isAbnormal({ state: { tone } }: { readonly state: State }): boolean {
  return tone === "bad" || tone === "doubtful";
}

/** See `Health.hosts`. */
export function hostsOf({ view, members }: Snapshot, { problems }: Findings): HostHealth[] {
  const byName = Map.groupBy(
    problems.filter(({ subject }) => subject.kind === "member"),
    ({ subject }) => subject.name,
  );
  return view.members
    .filter(({ state, removed, superseded }) => state !== "guest" && !removed && !superseded)
    .filter(({ state, name }) => state !== "left" || byName.has(name))
    .map(({ id, name, state }) => {
      const hasAnswered = members.some((each) => each.id === id);
      return { id, name, state: hostState(state, hasAnswered, byName.get(name) ?? []) };
    });
}

function hostState(
  state: MemberView["state"],
  hasAnswered: boolean,
  problems: readonly Problem[],
): State {
  if (state === "dead") return { text: "down", tone: "bad" };
  if (state === "left") return { text: "stopped", tone: "bad" };
  if (!hasAnswered) return { text: "silent", tone: "bad" };
  if (state === "suspect") return { text: "suspect", tone: "doubtful" };
  const isDrained = problems.some(({ code }) => code === "MEMBER_DRAINED");
  return stateWith(problems) ?? (isDrained ? { text: "drained", tone: "doubtful" } : OK);
}

/** See `Health.apps`. */
export function appsOf({ view, apps }: Snapshot, { problems, missing }: Findings): AppHealth[] {
  const byApp = Map.groupBy(problems, ({ subject }) => subject.app);
  const down = view.members.filter(({ state }) => state === "dead" || state === "left")
    .map(({ id }) => id);
  return (apps.value?.apps ?? []).map((app) => ({
    name: app.name,
    state: appState(app, byApp.get(app.name) ?? [], missing.includes("apps")),
    running: runningText(app),
    essentialHosts: essentialHosts(app, down),
  }));
}

function appState(app: AppView, problems: readonly Problem[], isUnchecked: boolean): State {
  const activity = activityOf(app);
  const fault = stateWith(activity ? problems.filter(({ planned }) => !planned) : problems);
  if (fault !== undefined) return fault;
  if (activity !== undefined) return { text: activity, tone: "doubtful" };
  if (app.live === null) return { text: "undeployed", tone: "gone" };
  return isUnchecked ? { text: "unchecked", tone: "doubtful" } : OK;
}

/** What an operator is doing, or has done, to an application. `held` is paused after a restore. */
function activityOf(
  { isHeld, isPaused, rollout, maintenance, placement }: AppView,
): string | undefined {
  if (isHeld) return "held";
  if (isPaused) return "paused";
  if (rollout?.endedAt === null) return "in a rollout";
  if (maintenance) return "in maintenance";
  const lasting = placement.filter(({ mode }) => mode !== "cron");
  const stopped = lasting.filter(({ wanted }) => wanted === 0);
  if (stopped.length === 0) return undefined;
  return stopped.length === lasting.length ? "stopped" : "partly stopped";
}

/** See `AppHealth.running`. */
export function runningText({ placement }: AppView): string | null {
  const wanted = placement.reduce((sum, program) => sum + program.wanted, 0);
  const missing = placement.reduce((sum, program) => sum + program.missing, 0);
  const unknown = placement.reduce((sum, program) => sum + (program.unknown ?? 0), 0);
  if (wanted === 0) return null;
  return `${wanted - missing} of ${wanted}${unknown > 0 ? `, ${unknown} unknown` : ""}`;
}

/**
 * A cluster's first host is left out, since everything depends on it. So are the members that are
 * `down`, which the risks still name during a failover.
 */
function essentialHosts({ risks, awaitsHosts }: AppView, down: readonly string[]): string[] {
  if (awaitsHosts) return [];
  return risks.filter(({ effect, member }) => effect === "stops" && !down.includes(member.id))
    .map(({ member }) => member.name).sort();
}
