import { appSymptoms } from "./app_rules.ts";
import { backupSymptoms } from "./backup_rules.ts";
import { rootsOf } from "./causes.ts";
import { channelSymptoms, clusterSymptoms, isHeld, noteSymptoms } from "./cluster_rules.ts";
import { PROBLEM_CODES } from "./codes.ts";
import { eventsOf } from "./events.ts";
import {
  COUNTER_SAMPLES,
  EVENT_LISTED_MS,
  EXPLAINED_FAILOVER_MS,
  NEW_MASTER_MS,
} from "./limits.ts";
import { downMembers, memberSymptoms } from "./member_rules.ts";
import { plannedWorkFor, plansOf } from "./planned_work.ts";
import type { Problem, ProblemEvent, ProblemList, Severity, Source } from "./problem.ts";
import { failingPrograms, readyMembers, webErrors } from "./program_rules.ts";
import { queueSymptoms, transactionSymptoms } from "./queue_rules.ts";
import type { Reports, SurveyHistory } from "./reports.ts";
import { problemId, type Symptom } from "./symptom.ts";

const WORST_FIRST: readonly Severity[] = ["critical", "warning", "advice"];

/**
 * Computes the cluster's list of problems from the reports of one survey (a poll of all members).
 * It applies every rule in `*_rules.ts`, groups the symptoms that they find under their root
 * causes, and marks the groups that planned work, such as a deploy, explains.
 *
 * @param seen the history of earlier surveys. Without it, error rates cover only ten seconds.
 */
export function findProblems(
  reports: Reports,
  seen: SurveyHistory = { since: new Map(), counters: [] },
): ProblemList {
  const { time } = reports;
  // The master stores start times for its alerts, so even a one-off `muster status` can show them.
  const stored = Object.entries(reports.channels.value?.since ?? {});
  const earlier = { ...seen, since: new Map([...seen.since, ...stored]) };
  const symptoms = symptomsOf(reports, earlier);
  const roots = rootsOf(symptoms, reports);
  const plans = plansOf(reports, earlier);

  const all = Array.from(symptoms, ([id, symptom]) => problemOf(id, symptom, earlier));
  // A family is a root cause together with all of its effects.
  const families = Map.groupBy(all, ({ id }) => roots.get(id));
  const groups = all.filter(({ id }) => families.has(id)).map((root) => {
    const family = (families.get(root.id) ?? []).sort(bySeverity);
    const planned = plannedWorkFor(
      symptoms.get(root.id) as Symptom,
      time - (root.since ?? time),
      plans,
    );
    const shared = planned && { planned };
    return {
      root: { ...root, ...shared, severity: (family[0] ?? root).severity },
      effects: family.filter((each) => each !== root)
        .map((each) => ({ ...each, ...shared, cause: root.id })),
    };
  });
  groups.sort((a, b) => bySeverity(a.root, b.root));
  return {
    time,
    problems: groups.flatMap(({ root, effects }) => [root, ...effects]),
    events: recentEvents(reports, roots),
    missing: missingReports(reports, earlier),
    isHeld: isHeld(reports),
  };
}

/** Applies every rule. If two symptoms explain each other, the later one becomes the cause. */
function symptomsOf(reports: Reports, earlier: SurveyHistory): Map<string, Symptom> {
  const lost = downMembers(reports);
  const drained = new Set(reports.apps.value?.drained?.map(({ name }) => name));
  // Drained members sort last, so that a member that was not meant to stop is blamed first.
  const down = lost.map(({ subject }) => subject.name)
    .sort((a, b) => Number(drained.has(a)) - Number(drained.has(b)));
  const justDown = lost.filter(({ code, subject, since }) => {
    const start = since ?? earlier.since.get(problemId(code, subject.name)) ?? reports.time;
    return reports.time - start < EXPLAINED_FAILOVER_MS;
  }).map(({ subject }) => subject.name);
  const programs = [...failingPrograms(reports), ...webErrors(reports, earlier)];
  const apps = reports.apps.value?.apps ?? [];
  const context = {
    apps,
    down,
    justDown,
    ready: readyMembers(reports),
    programs: Map.groupBy(programs, ({ subject }) => subject.app),
  };
  const master = reports.members.find(({ id }) => id === reports.view.master);
  const found = [
    ...clusterSymptoms(reports, down),
    ...lost,
    ...memberSymptoms(reports, earlier),
    ...apps.flatMap((app) => appSymptoms(app, context)),
    ...programs,
    ...transactionSymptoms(master),
    ...queueSymptoms(master),
    ...backupSymptoms(reports),
    ...channelSymptoms(reports),
  ];
  return new Map(
    [...found, ...noteSymptoms(reports, found)]
      .map((each) => [problemId(each.code, each.key ?? each.subject.name), each]),
  );
}

function problemOf(id: string, symptom: Symptom, earlier: SurveyHistory): Problem {
  const { code, subject, message, detail, next, sources } = symptom;
  const since = Math.min(symptom.since ?? Infinity, earlier.since.get(id) ?? Infinity);
  return {
    id,
    code,
    subject,
    severity: symptom.severity ?? PROBLEM_CODES[code].severity,
    since: since === Infinity ? null : since,
    message,
    ...detail !== undefined && { detail },
    next,
    sources,
  };
}

function bySeverity(a: Problem, b: Problem): number {
  return WORST_FIRST.indexOf(a.severity) - WORST_FIRST.indexOf(b.severity);
}

function recentEvents({ time, apps }: Reports, roots: ReadonlyMap<string, string>): ProblemEvent[] {
  return (apps.value?.apps ?? []).flatMap((app) => eventsOf(app, time))
    .filter(({ at }) => time - at < EVENT_LISTED_MS)
    .map(({ cause: possibleCause = "", ...event }) => {
      const cause = roots.get(possibleCause);
      return cause === undefined ? event : { ...event, cause };
    });
}

/** The sources whose data is absent or incomplete, so that their problems cannot count as over. */
function missingReports(reports: Reports, { counters }: SurveyHistory): Source[] {
  const { time, view, members } = reports;
  const missing = new Set<Source>();
  for (const source of ["apps", "backups", "channels"] as const) {
    if (reports[source].error !== undefined) missing.add(source);
  }
  const archives = reports.backups.value?.archives ?? [];
  if (archives.some(({ isUnchecked }) => isUnchecked)) missing.add("archives");
  if (!members.some(({ id }) => id === view.master)) missing.add("master");
  if (time - reports.masterSince < NEW_MASTER_MS) missing.add("master").add("apps");
  for (const { subject } of downMembers(reports)) missing.add(`member:${subject.name}`);
  if (counters.length < COUNTER_SAMPLES) missing.add("counters");
  return [...missing];
}
