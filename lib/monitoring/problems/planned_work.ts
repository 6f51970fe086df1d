/** Which problems an operator's own work accounts for. */
import { appSubject } from "./app_rules.ts";
import { PROBLEM_CODES } from "./codes.ts";
import { PLANNED_RESTART_MS, PLANNED_WORK_MS } from "./limits.ts";
import type { PlannedWork } from "./problem.ts";
import { type Earlier, gaugeOf, type Reports } from "./reports.ts";
import { problemId, type Symptom } from "./symptom.ts";

/** The work in progress that has not run out of time. */
export interface Plans {
  readonly work: readonly PlannedWork[];
  /** The members that have just started, not after a crash, and may still be catching up. */
  readonly starts: readonly PlannedWork[];
}

/** Finds the deploys, maintenance, drains and restarts in the reports. */
export function plansOf(
  { time, view, stateSince, members, apps }: Reports,
  earlier: Earlier,
): Plans {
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
    const since = earlier.since.get(problemId("MEMBER_DRAINED", name));
    if (since !== undefined) work.push(onMember("drain", name, since));
  }
  for (const { id, name, state, superseded, removed } of view.members) {
    if (state === "left" && !superseded && !removed) {
      work.push(onMember("restart", name, stateSince.get(id) ?? 0));
    }
  }
  const starts = members.filter((member) => gaugeOf(member, "muster_started_after_crash") !== 1)
    .map(({ name, uptimeMs }) => onMember("restart", name, time - uptimeMs));
  const isInTime = ({ kind, since }: PlannedWork): boolean =>
    time - since < (kind === "restart" ? PLANNED_RESTART_MS : PLANNED_WORK_MS);
  return { work: work.filter(isInTime), starts: starts.filter(isInTime) };
}

/** The work that accounts for a problem without a cause, which has lasted `ageMs`. */
export function workBehind(symptom: Symptom, ageMs: number, plans: Plans): PlannedWork | undefined {
  const { code, subject: { app }, members = [] } = symptom;
  const { inPlannedWork } = PROBLEM_CODES[code];
  // One piece of work after another must not hide a problem for good.
  if (inPlannedWork === undefined || ageMs >= PLANNED_WORK_MS) return undefined;
  const isLag = inPlannedWork === "lag";
  const isAbout = ({ subject: { kind, name } }: PlannedWork): boolean =>
    kind === "app" ? name === app : members.includes(name) && (isLag || members.length === 1);
  // A member that is up again may lag, but that does not account for an outage.
  const isCatchingUp = isLag && symptom.severity !== "critical";
  return plans.work.find(isAbout) ?? (isCatchingUp ? plans.starts.find(isAbout) : undefined);
}
