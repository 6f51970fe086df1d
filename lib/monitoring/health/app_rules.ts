/**
 * Finds the problems of a deployed application in the master's view of it: failed rollouts, missing
 * replicas, dependencies that are down, cron runs and certificates.
 */
import { keptRoundAdvice } from "./kept_round_rules.ts";
import type {
  AppMemberView,
  AppView,
  PauseView,
  PlacementView,
  RolloutKind,
} from "../../hosting/apps/protocol/mod.ts";
import type { ProblemCode } from "./codes.ts";
import { STALLED_OPERATION_MS } from "./limits.ts";
import { problemText, type Subject } from "./problem.ts";
import { programSubject } from "./program_rules.ts";
import { returnedCopyAdvice, standbyFaults } from "./standby_rules.ts";
import {
  CLUSTER,
  command,
  downIds,
  type Fault,
  namesText,
  problemId,
  type Symptom,
} from "./symptom.ts";
import {
  type DownMembers,
  membersBehind,
  restartAdvice,
  unavailableId,
  volumeFaults,
} from "./volume_rules.ts";

/** The state of the rest of the cluster, which the rules for one application consult. */
export interface ClusterContext extends DownMembers {
  readonly apps: readonly AppView[];
  /** The programs that fail or answer with 5xx, by application name. */
  readonly programs: ReadonlyMap<string | undefined, readonly Symptom[]>;
  /** The members that have a ready worker by their own account, by `APP/PROGRAM`. */
  readonly ready: ReadonlyMap<string, readonly string[]>;
}

const ROLLOUT_NAMES: Record<RolloutKind, string> = {
  deploy: "The deploy of release",
  rollback: "The rollback to release",
  secrets: "The rollout of new secrets for release",
  undeploy: "The undeploy of release",
};

/** What is wrong with one application. */
export function appSymptoms(app: AppView, context: ClusterContext): Symptom[] {
  const faults = [
    ...failedRollout(app),
    ...stuckPause(app, context),
    ...(app.volumes ?? []).flatMap((volume) => [...volumeFaults(app, volume, context)]),
    ...keptRoundAdvice(app),
    ...adviceFor(app),
    ...restartAdvice(app),
    ...returnedCopyAdvice(app),
    // A held application was restored from a backup, and does not run until `muster resume`.
    ...app.isHeld || app.isPaused ? [] : [
      ...memberFaults(app, context),
      ...missingReplicas(app, context),
      ...lostDependencies(app, context),
      ...standbyFaults(app, appSubject(app)),
      ...cronFaults(app),
      ...certificateFaults(app),
    ],
  ];
  return faults.map((fault) => ({ ...fault, sources: ["apps"] }));
}

/**
 * The problems with these codes, or all but risks, that can be told from one application's view
 * alone, for commands that show only that. Causes on members and in other applications are left
 * out.
 */
export function faultsOfApp(app: AppView, codes?: readonly ProblemCode[]): string[] {
  const context = { apps: [], down: [], justDown: [], programs: new Map(), ready: new Map() };
  return appSymptoms(app, context)
    .filter(({ code }) => codes?.includes(code) ?? code !== "SINGLE_POINT_OF_FAILURE")
    .map(problemText);
}

/** The ids of the problems that would explain the failure of any program of an application. */
export function appWideCauseIds({ name, volumes = [] }: AppView): string[] {
  return [
    // A volume of kind `copies` is replicated by the application's own program, so its outage is an
    // effect of that program's failure, and not a cause.
    ...volumes.filter(({ kind }) => kind !== "copies").map(unavailableId),
    problemId("DEPENDENCY_DOWN", name),
  ];
}

/** The subject for an application. */
export function appSubject({ name }: AppView): Subject {
  return { kind: "app", name, app: name };
}

function* failedRollout(app: AppView): Iterable<Fault> {
  const { rollout, live } = app;
  const latest = rollout?.failure && { ...rollout, release: rollout.to, isCanceled: false };
  const failures = app.failedRollouts ?? (latest ? [latest] : []);
  if (failures.length === 0) return;
  const result = live === null ? "no release is live" : `release ${live} is live`;
  const sentences = failures.map(({ kind, release, isCanceled }) => {
    const what = `${ROLLOUT_NAMES[kind]} ${release ?? ""}`.trim();
    return `${what} ${isCanceled ? "was canceled" : "failed"}; ${result}`;
  });
  yield {
    code: "ROLLOUT_FAILED",
    subject: appSubject(app),
    severity: failures.every(({ isCanceled }) => isCanceled) ? "advice" : "warning",
    message: `${app.name}: ${sentences.join(". ")}`,
    since: app.rollout?.failure ? app.rollout.endedAt ?? undefined : undefined,
    next: command("releases", app.name),
  };
}

/** A pause is no problem while its operation gets further. One rollout counts as one step. */
function* stuckPause(app: AppView, { apps }: ClusterContext): Iterable<Fault> {
  const { name, project = "", pause } = app;
  const obstacle = pause && obstacleOf(project, pause);
  if (obstacle === undefined) return;
  const first = apps.find((each) => each.pause && each.project === project) ?? app;
  yield {
    code: "PAUSE_STUCK",
    subject: appSubject(app),
    message: `${name} is paused, and ${obstacle.text}`,
    next: command(...obstacle.remedy),
    // All applications of a project count as one problem.
    possibleCauses: [problemId("PAUSE_STUCK", first.name)],
  };
}

/** Why a pause may not end by itself, and the command to run next. */
function obstacleOf(
  project: string,
  { isHalfRestored, operation }: PauseView,
): { text: string; remedy: string[] } | undefined {
  const restore = ["volume", "restore", "--project", project];
  const deploy = ["deploy", "--project", project];
  if (isHalfRestored && (!operation?.isRestore || operation.isFailing)) {
    return { text: `the restore of ${project} has failed halfway`, remedy: restore };
  }
  if (operation === undefined) return { text: `nothing is working on ${project}`, remedy: deploy };
  const { isRestore, idleMs, rollingOut } = operation;
  if (idleMs < STALLED_OPERATION_MS) return undefined;
  const what = `the ${isRestore ? "restore" : "deploy"} of ${project}`;
  // A rollout has time limits of its own, and may be in the middle of a long migration.
  if (rollingOut !== undefined) {
    return { text: `${what} still waits for ${rollingOut}`, remedy: ["releases", rollingOut] };
  }
  const remedy = [...isRestore ? restore : deploy, "--cancel"];
  return { text: `${what} makes no progress`, remedy };
}

/**
 * Reports the members that are behind (not on the live release), or on which that release fails.
 */
function* memberFaults(app: AppView, { programs, down }: ClusterContext): Iterable<Fault> {
  const programSymptoms = programs.get(app.name) ?? [];
  const fault = (code: Fault["code"], text: string, some: AppMemberView[]): Fault => {
    const members = some.map(({ name }) => name);
    return {
      code,
      subject: appSubject(app),
      message: `${app.name} ${text} on ${namesText(members)}`,
      detail: some.find(({ problem }) => problem)?.problem,
      next: command("releases", app.name),
      members,
      possibleCauses: appWideCauseIds(app),
    };
  };
  // That a member which is down runs no release goes without saying.
  const up = app.members.filter(({ name }) => !down.includes(name));
  // A member is expected to be behind during a rollout, unless it reports a problem.
  const behind = up.filter(({ state, problem }) =>
    state === "behind" && (problem !== undefined || app.rollout?.endedAt !== null)
  );
  if (behind.length > 0) yield fault("RELEASE_BEHIND", "does not run its live release", behind);
  // If a member's problem is a failing program, `program_rules.ts` has already reported it.
  const failing = up.filter(({ state, problem }) =>
    state === "current" && problem &&
    !programSymptoms.some(({ subject }) => problem.startsWith(`${subject.name} `))
  );
  if (failing.length > 0) yield fault("APP_FAILING", "is failing", failing);
}

function* missingReplicas(app: AppView, context: ClusterContext): Iterable<Fault> {
  const { down } = context;
  for (const count of app.placement) {
    const { program, mode, wanted, missing, unknown } = count;
    // `volume_rules.ts` reports the missing copies of a replicated volume.
    if (missing === 0 || mode === "copies") continue;
    const name = `${app.name}/${program}`;
    const members = placedOn(app, program);
    const noun = mode === "replicas" ? "replicas" : "members";
    const doubt = unknown ? `, of which ${unknown} may run on a silent member` : "";
    const { text, ...absence }: Absence = missing === wanted
      ? absenceOf(app.name, count, context)
      : { severity: "warning", text: `is missing ${missing} of its ${wanted} ${noun}${doubt}` };
    yield {
      code: "REPLICAS_MISSING",
      subject: programSubject(name),
      ...absence,
      message: `${name} ${text}`,
      next: command("why", name),
      stops: absence.severity === "critical" || absence.mayRun ? name : undefined,
      members: members.length < wanted ? [...members, ...membersBehind(app)] : members,
      possibleCauses: [
        ...downIds(down.filter((each) => members.includes(each))),
        problemId("PROGRAM_FAILING", name),
        problemId("RELEASE_BEHIND", app.name),
        problemId("APP_FAILING", app.name),
        // If too few replicas are placed, a dead member may have had one that fits nowhere else.
        ...members.length < wanted ? downIds(down) : [],
        // The master counts a replica as missing if it answers every request with a 5xx.
        problemId("WEB_ERRORS", name),
      ],
    };
  }
}

interface Absence extends Pick<Symptom, "mayBeStarting" | "mayRun"> {
  readonly severity: "critical" | "warning";
  readonly text: string;
}

/** What can be said of a program of which the master counts no instance as running. */
function absenceOf(
  app: string,
  { program, unknown, starting }: PlacementView,
  { programs, ready }: ClusterContext,
): Absence {
  const name = `${app}/${program}`;
  const symptoms = programs.get(app)?.filter(({ subject }) => subject.name === name) ?? [];
  const serving = ready.get(name);
  if (symptoms.some(({ onlyFailsCheck }) => onlyFailsCheck || serving !== undefined)) {
    return { severity: "critical", text: "has no healthy worker" };
  }
  if (serving !== undefined) {
    const text = `runs on ${namesText(serving)}, but the master has not confirmed that`;
    return { severity: "warning", text };
  }
  if (unknown) {
    return { severity: "warning", text: "is not known to run: its member is silent", mayRun: true };
  }
  return starting && symptoms.length === 0
    ? { severity: "critical", text: "is not ready yet", mayBeStarting: true }
    : { severity: "critical", text: "runs nowhere" };
}

function placedOn({ members }: AppView, program: string): string[] {
  return members.filter(({ programs }) => programs.includes(program)).map(({ name }) => name);
}

/** Reports the programs of other applications that this one uses, if they are down. */
function* lostDependencies(app: AppView, context: ClusterContext): Iterable<Fault> {
  // An application that is stopped, or runs only in a deploy or on a schedule, misses nothing now.
  if (app.placement.every(({ wanted }) => wanted === 0)) return;
  const outages = app.privatePorts
    .filter(({ program }) => programSubject(program).app !== app.name)
    .flatMap(({ program }) => outageOf(program, context) ?? []);
  const [first] = outages;
  if (first === undefined) return;
  const names = namesText(outages.map(({ program }) => program));
  const isStopped = outages.every(({ isStopped }) => isStopped);
  const state = `${outages.length === 1 ? "is" : "are"} ${isStopped ? "stopped" : "down"}`;
  yield {
    code: "DEPENDENCY_DOWN",
    subject: appSubject(app),
    message: `${app.name} uses ${names}, which ${state}`,
    next: command(isStopped ? "start" : "why", first.program),
    possibleCauses: outages.flatMap(({ possibleCauses }) => possibleCauses),
  };
}

/** The possible causes if the program `APP/PROGRAM` is down, or `undefined` if it is serving. */
function outageOf(
  program: string,
  context: ClusterContext,
): { program: string; isStopped: boolean; possibleCauses: string[] } | undefined {
  const { apps, programs } = context;
  const owner = apps.find(({ name }) => program.startsWith(`${name}/`));
  const count = owner?.placement?.find((each) => `${owner.name}/${each.program}` === program);
  if (owner === undefined || count === undefined) return undefined;
  // A volume of kind `source` is a directory that the operator has mounted.
  const volumes = owner.volumes?.filter(({ kind, problem }) => problem && kind !== "source") ?? [];
  const failsEverywhere = programs.get(owner.name)
    ?.some(({ subject, severity }) => subject.name === program && severity === "critical");
  const isAbsent = count.missing >= count.wanted &&
    absenceOf(owner.name, count, context).severity === "critical";
  if (volumes.length === 0 && !failsEverywhere && !isAbsent) return undefined;
  const own = [problemId("PROGRAM_FAILING", program), problemId("REPLICAS_MISSING", program)];
  const isStopped = count.wanted === 0 && !owner.isHeld && !owner.isPaused;
  return { program, isStopped, possibleCauses: [...volumes.map(unavailableId), ...own] };
}

function* cronFaults(app: AppView): Iterable<Fault> {
  for (const { program, last, problem, isInterrupted } of app.cron ?? []) {
    const subject = programSubject(`${app.name}/${program}`);
    const about = { subject, next: command("releases", app.name) };
    if (last?.state === "failed" || last?.state === "unknown") {
      const where = last.member === undefined ? "" : ` on ${last.member}`;
      const outcome = last.state === "failed" ? "failed" : "has an unknown outcome";
      yield {
        ...about,
        code: "CRON_FAILED",
        severity: isInterrupted ? "advice" : "warning",
        message: `The last run of ${subject.name}${where} ${outcome}`,
        detail: last.reason,
        since: last.startedAt,
        possibleCauses: last.state === "unknown" && last.member ? downIds([last.member]) : [],
      };
    }
    if (problem === undefined) continue;
    const members = placedOn(app, program);
    yield {
      ...about,
      code: "CRON_BLOCKED",
      message: `${subject.name} cannot run on its schedule`,
      detail: problem,
      members,
      possibleCauses: [problemId("QUEUE_DATABASE_DOWN", CLUSTER.name), ...downIds(members)],
    };
  }
}

function* certificateFaults({ name: app, certificates = [] }: AppView): Iterable<Fault> {
  for (const { host, state, problem } of certificates) {
    if (problem === null) continue;
    yield {
      code: "HTTPS_ORDER_FAILING",
      subject: { kind: "certificate", name: host, app },
      severity: state === "valid" ? "warning" : "critical",
      message: `The certificate for ${host} is ${state === "valid" ? "not renewed" : state}`,
      detail: problem,
      next: command("certs"),
    };
  }
}

function* adviceFor(app: AppView): Iterable<Fault> {
  const subject = appSubject(app);
  for (const note of app.notes) {
    const message = `${app.name}: ${note}`;
    yield { code: "APP_NOTE", subject, key: message, message, next: command("releases", app.name) };
  }
  const risks = app.risks.filter(({ effect }) => effect === "stops");
  const [first] = risks;
  if (first === undefined || app.members.length < 2) return;
  // A dead member makes others single points of failure, but its own problem already covers that.
  if (app.members.some(({ state }) => state === "away")) return;
  const names = namesText(risks.map(({ member }) => member.name));
  const who = risks.length > 1 ? `one of ${names}` : names;
  yield {
    code: "SINGLE_POINT_OF_FAILURE",
    subject,
    message: `All or part of ${app.name} stops if ${who} fails`,
    next: command("why", first.uses[0] ?? `${app.name}/${first.programs[0]}`),
  };
}
