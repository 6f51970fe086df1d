/** Problems of deployed applications, from the master's views of them. */
import type { AppMemberView, AppView, VolumeView } from "../../hosting/apps/protocol/mod.ts";
import type { Subject } from "./problem.ts";
import { programSubject } from "./program_rules.ts";
import { CLUSTER, command, downIds, namesText, problemId, type Symptom } from "./symptom.ts";

/** What the rules know beside one application's view. */
export interface Surroundings {
  readonly apps: readonly AppView[];
  /** The names of the members that are down. */
  readonly down: readonly string[];
  /** Those of them for which a failover may still be in progress. */
  readonly justDown: readonly string[];
  /** What the members report about programs, by application. */
  readonly programs: ReadonlyMap<string | undefined, readonly Symptom[]>;
}

type Fault = Omit<Symptom, "sources">;

/** What is wrong with one application. */
export function appSymptoms(app: AppView, around: Surroundings): Symptom[] {
  const faults = [
    ...failedRollout(app),
    ...(app.volumes ?? []).flatMap((volume) => [...volumeFaults(app, volume, around)]),
    ...adviceFor(app),
    ...app.isHeld ? [] : [
      ...memberFaults(app, around),
      ...missingReplicas(app, around),
      ...lostDependencies(app, around),
      ...cronFaults(app),
      ...certificateFaults(app),
    ],
  ];
  return faults.map((fault) => ({ ...fault, sources: ["apps"] }));
}

/** The ids of the problems that would explain the failure of any program of an application. */
export function foundationsOf({ name, volumes = [] }: AppView): string[] {
  return [
    // A volume with copies depends on its program, and not the other way round.
    ...volumes.filter(({ kind }) => kind !== "copies").map(unavailableId),
    problemId("DEPENDENCY_DOWN", name),
  ];
}

/** The subject for an application. */
export function appSubject({ name }: AppView): Subject {
  return { kind: "app", name, app: name };
}

/** The subject for a volume. */
export function volumeSubject({ app, name }: VolumeView): Subject {
  return { kind: "volume", name: `${app}/${name}`, app };
}

function unavailableId(volume: VolumeView): string {
  return problemId("VOLUME_UNAVAILABLE", volumeSubject(volume).name);
}

/** Only the master knows the rollouts before the latest, so it says which failures still count. */
function* failedRollout(app: AppView): Iterable<Fault> {
  const failures = app.problems?.filter(({ kind }) => kind === "rollout") ?? [];
  if (failures.length === 0) return;
  yield {
    code: "ROLLOUT_FAILED",
    subject: appSubject(app),
    severity: failures.some(({ level }) => level === "bad") ? "warning" : "advice",
    message: `${app.name}: ${failures.map(({ message }) => message).join(". ")}`,
    since: app.rollout?.failure ? app.rollout.endedAt ?? undefined : undefined,
    next: command("releases", app.name),
  };
}

function* volumeFaults(app: AppView, volume: VolumeView, around: Surroundings): Iterable<Fault> {
  const { down, justDown } = around;
  const { replication, problem } = volume;
  const subject = volumeSubject(volume);
  const lacking = replication?.copies.filter(({ isReady }) => !isReady) ??
    volume.copies.filter(({ state }) => state === "away" || state === "missing");
  const members = lacking.map(({ member }) => member.name);
  const keepers = (app.placement ?? []).filter(({ mode }) => mode === "copies")
    .map(({ program }) => problemId("PROGRAM_FAILING", `${app.name}/${program}`));
  const lost = down.filter((name) => members.includes(name));
  const suspects = [...downIds(lost), ...keepers];
  const about = { subject, members, suspects, next: command("volume", "list", app.name) };
  if (problem !== undefined) {
    const lacksPrimary = replication?.copies.every(({ role }) => role !== "primary");
    // A majority of the copies should find a primary without the others.
    const hasMajority = 2 * lost.length < (replication?.copies.length ?? 0);
    const blamed = hasMajority ? lost.filter((name) => justDown.includes(name)) : lost;
    yield {
      ...about,
      code: "VOLUME_UNAVAILABLE",
      message: `The volume ${subject.name} ${lacksPrimary ? "has no primary" : "is unavailable"}`,
      suspects: [...downIds(blamed), ...keepers],
      detail: problem,
    };
  }
  if (replication === undefined || volume.path === null || app.isHeld) return;
  const { wanted, copies, warnings } = replication;
  const ready = copies.length - lacking.length;
  const primary = copies.find(({ role }) => role === "primary");
  if (problem === undefined && primary?.isFailing) {
    const message = `The primary of the volume ${subject.name} is failing`;
    const detail = primary.note;
    // A standby that is down does not explain this.
    yield { ...about, code: "VOLUME_UNAVAILABLE", message, detail, suspects: keepers };
  }
  const lacksSuccessor = ready > 1 && !copies.some(({ canTakeOver }) => canTakeOver);
  const isDegraded = ready < wanted || lacksSuccessor;
  if (!isDegraded && warnings.length === 0) return;
  const count = `The volume ${subject.name} has ${ready} of its ${wanted} copies ready`;
  yield {
    ...about,
    code: isDegraded ? "COPY_MISSING" : "APP_NOTE",
    message: lacksSuccessor ? `${count}, but none can take over` : count,
    detail: warnings.join("; ") || undefined,
    // The copy of a member that was forgotten is no longer placed.
    suspects: [...suspects, unavailableId(volume), ...copies.length < wanted ? downIds(down) : []],
  };
}

function* memberFaults(app: AppView, { programs }: Surroundings): Iterable<Fault> {
  const own = programs.get(app.name) ?? [];
  const fault = (code: Fault["code"], text: string, some: AppMemberView[]): Fault => {
    const members = some.map(({ name }) => name);
    return {
      code,
      subject: appSubject(app),
      message: `${app.name} ${text} on ${namesText(members)}`,
      detail: some.find(({ problem }) => problem)?.problem,
      next: command("releases", app.name),
      members,
      suspects: [...downIds(members), ...foundationsOf(app)],
    };
  };
  // Members differ for as long as a rollout is in progress.
  const behind = app.members.filter(({ state, problem }) =>
    state === "behind" && (problem !== undefined || app.rollout?.endedAt !== null)
  );
  if (behind.length > 0) yield fault("RELEASE_BEHIND", "does not run its live release", behind);
  // A member also tells the master of its failing programs, which are listed already.
  const failing = app.members.filter(({ state, problem }) =>
    state === "current" && problem &&
    !own.some(({ subject }) => problem.startsWith(`${subject.name} `))
  );
  if (failing.length > 0) yield fault("APP_FAILING", "is failing", failing);
}

function* missingReplicas(app: AppView, { down }: Surroundings): Iterable<Fault> {
  for (const { program, mode, wanted, missing } of app.placement ?? []) {
    if (missing === 0 || mode === "copies") continue;
    const name = `${app.name}/${program}`;
    const members = placedOn(app, program);
    const noun = mode === "replicas" ? "replicas" : "members";
    yield {
      code: "REPLICAS_MISSING",
      subject: programSubject(name),
      severity: missing === wanted ? "critical" : "warning",
      message: missing === wanted
        ? `${name} runs nowhere`
        : `${name} is missing ${missing} of its ${wanted} ${noun}`,
      next: command("why", name),
      members,
      suspects: [
        ...downIds(down.filter((each) => members.includes(each))),
        problemId("PROGRAM_FAILING", name),
        problemId("RELEASE_BEHIND", app.name),
        problemId("APP_FAILING", app.name),
        // A member that is down may have lost its place, with no other to take it.
        ...members.length < wanted ? downIds(down) : [],
        // The master takes a program that only answers with 5xx to be missing.
        problemId("WEB_ERRORS", name),
      ],
    };
  }
}

function placedOn({ members }: AppView, program: string): string[] {
  return members.filter(({ programs }) => programs.includes(program)).map(({ name }) => name);
}

function* lostDependencies(app: AppView, around: Surroundings): Iterable<Fault> {
  const outages = (app.privatePorts ?? [])
    .filter(({ program }) => programSubject(program).app !== app.name)
    .flatMap(({ program }) => outageOf(program, around) ?? []);
  const [first] = outages;
  if (first === undefined) return;
  const names = namesText(outages.map(({ program }) => program));
  yield {
    code: "DEPENDENCY_DOWN",
    subject: appSubject(app),
    message: `${app.name} uses ${names}, which ${outages.length === 1 ? "is" : "are"} down`,
    next: command("why", first.program),
    suspects: outages.flatMap(({ suspects }) => suspects),
  };
}

/** Returns `undefined` while `APP/PROGRAM` serves. */
function outageOf(
  program: string,
  { apps, programs }: Surroundings,
): { program: string; suspects: string[] } | undefined {
  const owner = apps.find(({ name }) => program.startsWith(`${name}/`));
  const count = owner?.placement?.find((each) => `${owner.name}/${each.program}` === program);
  if (owner === undefined || count === undefined) return undefined;
  const volumes = owner.volumes?.filter(({ kind, problem }) => problem && kind !== "source") ?? [];
  const failsEverywhere = programs.get(owner.name)
    ?.some(({ subject, severity }) => subject.name === program && severity === "critical");
  if (volumes.length === 0 && !failsEverywhere && count.missing < count.wanted) return undefined;
  const own = [problemId("PROGRAM_FAILING", program), problemId("REPLICAS_MISSING", program)];
  return { program, suspects: [...volumes.map(unavailableId), ...own] };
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
        suspects: last.state === "unknown" && last.member ? downIds([last.member]) : [],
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
      suspects: [problemId("QUEUE_DATABASE_DOWN", CLUSTER.name), ...downIds(members)],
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
  for (const { kind, message: note } of app.problems ?? []) {
    const isOfVolume = app.volumes?.some(({ name }) => note.startsWith(`Volume ${name}: `));
    if (kind !== "note" || isOfVolume) continue;
    const message = `${app.name}: ${note}`;
    yield { code: "APP_NOTE", subject, key: message, message, next: command("releases", app.name) };
  }
  const risks = app.risks?.filter(({ effect }) => effect === "stops") ?? [];
  const [first] = risks;
  if (first === undefined || app.members.length < 2) return;
  // While a member is down, the others are needed more, and that is no news.
  if (app.members.some(({ state }) => state === "away")) return;
  const names = namesText(risks.map(({ member }) => member.name));
  yield {
    code: "SINGLE_POINT_OF_FAILURE",
    subject,
    message: `All or part of ${app.name} stops if ${
      risks.length > 1 ? "one of " : ""
    }${names} fails`,
    next: command("why", first.uses[0] ?? `${app.name}/${first.programs[0]}`),
  };
}
