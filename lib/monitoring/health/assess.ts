import { appSymptoms } from "./app_rules.ts";
import { backupSymptoms } from "./backup_rules.ts";
import { rootsOf } from "./causes.ts";
import { channelSymptoms, clusterSymptoms, isHeld, noteSymptoms } from "./cluster_rules.ts";
import { PROBLEM_CODES } from "./codes.ts";
import { eventsOf } from "./events.ts";
import { EVENT_LISTED_MS, EXPLAINED_FAILOVER_MS, NEW_MASTER_MS, START_GRACE_MS } from "./limits.ts";
import { downMembers, memberSymptoms } from "./member_rules.ts";
import type { HealthMemory } from "./memory.ts";
import { nodeStatesIn, nodeSymptoms } from "./node_rules.ts";
import { plannedWorkFor, plansOf } from "./planned_work.ts";
import type {
  DownProgram,
  Findings,
  Health,
  Problem,
  ProblemEvent,
  Severity,
  Source,
} from "./problem.ts";
import { failingPrograms, readyMembers, webErrors } from "./program_rules.ts";
import { queueSymptoms, transactionSymptoms } from "./queue_rules.ts";
import { openSince, type Snapshot } from "./snapshot.ts";
import { appsOf, hostsOf } from "./states.ts";
import { problemId, type Symptom } from "./symptom.ts";
import { verdictOf } from "./verdict.ts";

const WORST_FIRST: readonly Severity[] = ["critical", "warning", "advice"];

/**
 * Works out a cluster's health from a snapshot, without I/O. Each rule yields *symptoms*. A symptom
 * that no other one explains is a *root* cause, and the rest are listed as its effects.
 */
export function assess(snapshot: Snapshot): Health {
  const symptoms = symptomsOf(snapshot);
  const roots = rootsOf(symptoms, snapshot);
  const findings: Findings = {
    time: snapshot.time,
    problems: problemsOf(symptoms, roots, snapshot),
    events: recentEvents(snapshot, roots),
    missing: missingReports(snapshot),
    isHeld: isHeld(snapshot),
  };
  const states = { hosts: hostsOf(snapshot, findings), apps: appsOf(snapshot, findings) };
  const verdict = verdictOf(snapshot, { ...findings, ...states });
  return {
    ...findings,
    verdict,
    ...states,
    down: downPrograms(symptoms, findings, snapshot.memory),
  };
}

/** Groups the symptoms under their root causes, and marks the groups that planned work explains. */
function problemsOf(
  symptoms: ReadonlyMap<string, Symptom>,
  roots: ReadonlyMap<string, string>,
  snapshot: Snapshot,
): Problem[] {
  const { time } = snapshot;
  const plans = plansOf(snapshot);
  const all = Array.from(symptoms, ([id, symptom]) => problemOf(id, symptom, snapshot));
  // A family is a root cause together with all of its effects.
  const families = Map.groupBy(all, ({ id }) => roots.get(id));
  const groups = all.filter(({ id }) => families.has(id)).map((root) => {
    const family = (families.get(root.id) ?? []).sort(bySeverity);
    const { severity } = family[0] ?? root;
    const symptom = symptoms.get(root.id) as Symptom;
    const planned = plannedWorkFor(symptom, severity, time - (root.since ?? time), plans);
    const shared = planned && { planned };
    return {
      root: { ...root, ...shared, severity },
      effects: family.filter((each) => each !== root)
        .map((each) => ({ ...each, ...shared, cause: root.id })),
    };
  });
  groups.sort((a, b) => bySeverity(a.root, b.root));
  return groups.flatMap(({ root, effects }) => [root, ...effects]);
}

function downPrograms(
  symptoms: ReadonlyMap<string, Symptom>,
  { time, problems }: Findings,
  { outages }: HealthMemory,
): DownProgram[] {
  const found = problems.flatMap(({ id, since, planned, sources, subject }) => {
    const { stops: program, mayBeStarting, mayRun = false } = symptoms.get(id) as Symptom;
    if (program === undefined) return [];
    if (mayRun && !outages.some((outage) => outage.id === program)) return [];
    const isStarting = mayBeStarting === true && time - (since ?? time) < START_GRACE_MS;
    return {
      program,
      isExpected: planned !== undefined || isStarting || mayRun,
      // A deployed program may recover on another member, while the one that had it stays down.
      sources: subject.app === undefined ? sources : ["apps"] as const,
    };
  });
  // One unexpected reason is enough.
  return Array.from(
    Map.groupBy(found, ({ program }) => program).values(),
    (reasons) => reasons.find(({ isExpected }) => !isExpected) ?? reasons[0] as DownProgram,
  );
}

/** Applies every rule. If two symptoms explain each other, the later one becomes the cause. */
function symptomsOf(snapshot: Snapshot): Map<string, Symptom> {
  const lost = downMembers(snapshot);
  const drained = new Set(snapshot.apps.value?.drained?.map(({ name }) => name));
  // Drained members sort last, so that a member that was not meant to stop is blamed first.
  const down = lost.map(({ subject }) => subject.name)
    .sort((a, b) => Number(drained.has(a)) - Number(drained.has(b)));
  const justDown = lost.filter(({ code, subject, since }) => {
    const start = openSince(snapshot, problemId(code, subject.name)) ?? since ?? snapshot.time;
    return snapshot.time - start < EXPLAINED_FAILOVER_MS;
  }).map(({ subject }) => subject.name);
  const programs = [...failingPrograms(snapshot), ...webErrors(snapshot)];
  const apps = snapshot.apps.value?.apps ?? [];
  const context = {
    apps,
    down,
    justDown,
    ready: readyMembers(snapshot),
    programs: Map.groupBy(programs, ({ subject }) => subject.app),
  };
  const master = snapshot.members.find(({ id }) => id === snapshot.view.master);
  // With the etcd backend (`stateIn` is set), an election needs no majority of the members.
  const lostVoters = snapshot.view.stateIn === undefined ? down : [];
  const found = [
    ...nodeStatesIn(snapshot).flatMap((node) => [...nodeSymptoms(node, lostVoters)]),
    ...clusterSymptoms(snapshot),
    ...lost,
    ...memberSymptoms(snapshot),
    ...apps.flatMap((app) => appSymptoms(app, context)),
    ...programs,
    ...transactionSymptoms(master),
    ...queueSymptoms(master),
    ...backupSymptoms(snapshot),
    ...channelSymptoms(snapshot),
  ];
  return new Map(
    [...found, ...noteSymptoms(snapshot, found)]
      .map((each) => [problemId(each.code, each.key ?? each.subject.name), each]),
  );
}

function problemOf(id: string, symptom: Symptom, snapshot: Snapshot): Problem {
  const { code, subject, message, detail, next, sources } = symptom;
  return {
    id,
    code,
    subject,
    severity: symptom.severity ?? PROBLEM_CODES[code].severity,
    // The master's time comes first, since members notice the same thing at different times.
    since: openSince(snapshot, id) ?? symptom.since ?? null,
    message,
    ...detail !== undefined && { detail },
    next,
    sources,
  };
}

function bySeverity(a: Problem, b: Problem): number {
  return WORST_FIRST.indexOf(a.severity) - WORST_FIRST.indexOf(b.severity);
}

function recentEvents(
  { time, apps }: Snapshot,
  roots: ReadonlyMap<string, string>,
): ProblemEvent[] {
  return (apps.value?.apps ?? []).flatMap((app) => eventsOf(app, time))
    .filter(({ at }) => time - at < EVENT_LISTED_MS)
    .map(({ cause: possibleCause = "", ...event }) => {
      const cause = roots.get(possibleCause);
      return cause === undefined ? event : { ...event, cause };
    });
}

/** The sources whose data is absent or incomplete, so that their problems cannot count as over. */
function missingReports(snapshot: Snapshot): Source[] {
  const { time, view, members, memory } = snapshot;
  const missing = new Set<Source>();
  for (const source of ["apps", "backups", "channels"] as const) {
    if (snapshot[source].error !== undefined) missing.add(source);
  }
  const archives = snapshot.backups.value?.archives ?? [];
  if (archives.some(({ isUnchecked }) => isUnchecked)) missing.add("archives");
  if (!members.some(({ id }) => id === view.master)) missing.add("master");
  if (time - snapshot.masterSince < NEW_MASTER_MS) missing.add("master").add("apps");
  for (const { subject } of downMembers(snapshot)) missing.add(`member:${subject.name}`);
  if (!memory.trends?.isComplete) missing.add("counters");
  return [...missing];
}
