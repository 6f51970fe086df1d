/**
 * Decides which problems are expected side effects of planned work: a deploy, maintenance mode, a
 * drain or a clean restart. Such problems are listed, but do not alert for a limited time.
 */
import { appSubject } from "./app_rules.ts";
import { PROBLEM_CODES } from "./codes.ts";
import { PLANNED_RESTART_MS, PLANNED_WORK_MS } from "./limits.ts";
import type { PlannedWork, Severity } from "./problem.ts";
import { gaugeOf, openSince, type Snapshot } from "./snapshot.ts";
import { problemId, type Symptom } from "./symptom.ts";

/** The planned work that is recent enough to excuse problems. */
export interface Plans {
  readonly work: readonly PlannedWork[];
  /** The members that have just started, not after a crash, and may still be catching up. */
  readonly starts: readonly PlannedWork[];
}

/** Finds the deploys, maintenance, drains and restarts in the reports. */
export function plansOf(snapshot: Snapshot): Plans {
  const { time, view, stateSince, members, apps } = snapshot;
  const onMember = (kind: PlannedWork["kind"], name: string, since: number): PlannedWork => (
    { kind, subject: { kind: "member", name }, since }
  );
  const work: PlannedWork[] = [];
  for (const app of apps.value?.apps ?? []) {
    const { rollout, maintenance } = app;
    const subject = appSubject(app);
    if (rollout?.endedAt === null) work.push({ kind: "deploy", subject, since: rollout.startedAt });
    if (maintenance) work.push({ kind: "maintenance", subject, since: maintenance.since });
  }
  for (const { name } of apps.value?.drained ?? []) {
    const since = openSince(snapshot, problemId("MEMBER_DRAINED", name));
    if (since !== undefined) work.push(onMember("drain", name, since));
  }
  for (const { id, name, state, superseded, removed } of view.members) {
    if (state === "left" && !superseded && !removed) {
      work.push(onMember("restart", name, stateSince.get(id) ?? 0));
    }
  }
  const starts = members.filter((member) => gaugeOf(member, "muster_started_after_crash") !== 1)
    .map(({ name, uptimeMs }) => onMember("restart", name, time - uptimeMs));
  const isRecent = ({ kind, since }: PlannedWork): boolean =>
    time - since < (kind === "restart" ? PLANNED_RESTART_MS : PLANNED_WORK_MS);
  return { work: work.filter(isRecent), starts: starts.filter(isRecent) };
}

/**
 * The planned work, if any, that explains a root cause which has lasted `ageMs`.
 *
 * @param worst the highest severity among the cause and its effects.
 */
export function plannedWorkFor(
  symptom: Symptom,
  worst: Severity,
  ageMs: number,
  plans: Plans,
): PlannedWork | undefined {
  const { code, subject: { app }, members = [] } = symptom;
  const { inPlannedWork } = PROBLEM_CODES[code];
  // The problem's own age is limited too, or back-to-back deploys could hide it forever.
  if (inPlannedWork === undefined || ageMs >= PLANNED_WORK_MS) return undefined;
  // A `lag` is a problem of a member that has to catch up, such as a missing replica or copy.
  const isLag = inPlannedWork === "lag";
  // Work on one member does not explain an outage that affects other members too.
  const isAbout = ({ subject: { kind, name } }: PlannedWork): boolean =>
    kind === "app" ? name === app : members.includes(name) && (isLag || members.length === 1);
  // A member that has just restarted may still lag, but that does not excuse a critical problem,
  // or an outage that follows from a failure which the member reports.
  const hasFailed = code === "RELEASE_BEHIND" && symptom.detail !== undefined;
  const isCatchingUp = isLag && (hasFailed ? worst : symptom.severity) !== "critical";
  return plans.work.find(isAbout) ?? (isCatchingUp ? plans.starts.find(isAbout) : undefined);
}
