import type { CertificateView } from "../../../certificates/mod.ts";
import {
  type Application,
  asWritten,
  hookNotes,
  needsIsolation,
  needsProxyPort,
  programsOf,
  releaseKindOf,
} from "../../config/mod.ts";
import {
  type AppMemberView,
  type AppView,
  type AvailabilityView,
  type Changes,
  type CronView,
  type DeployPlan,
  type FailedRollout,
  type ImageView,
  type OperationProgress,
  type Pause,
  pauseNote,
  type PlanRemarks,
  type ReleaseImage,
  type ReleaseView,
  type Remark,
  type RolloutView,
  type SiteView,
  type VolumeView,
} from "../../protocol/mod.ts";
import {
  type AppRecord,
  isAdmitted,
  type NamedMember,
  placementOf,
  type Release,
  releaseOf,
  type Rollout,
  rolloutOf,
} from "../../records.ts";
import { jsonEquals } from "../../../../cluster/state/store/mod.ts";
import type { Json } from "../../../../base/core/mod.ts";
import { sitePrefix } from "../../../routes/mod.ts";
import type { SecretVersions } from "../../../secrets/mod.ts";
import { bindWarnings, forwardNotes, sharedHosts, siblingsView } from "../checks/mod.ts";
import { withProblems } from "../../../../base/previous_release/mod.ts";
import { imageView } from "./images.ts";
import { awaitsHosts } from "../../first_host.ts";
import { appOfProgram, redirectOf } from "../../redirects.ts";
import { getsSecret } from "../../secret_scope.ts";
import { isPlaced, type Placement } from "../../placement/mod.ts";
import type { Host } from "../members/mod.ts";
import { strayNote } from "../starts.ts";
import { certificateNotes, healthNotes, replicaWarnings } from "./warnings.ts";
import { layerBytes } from "../../files/mod.ts";

/** Describes a rollout. Output may contain anything, so viewers do not get it. */
export function rolloutView(
  record: AppRecord,
  rollout: Rollout,
  showsOutput: boolean,
): RolloutView {
  const { number, kind, step, by, startedAt, endedAt, members, failure, hooks } = rollout;
  const [from, to] = [rollout.from?.release ?? null, rollout.to?.release ?? null];
  return {
    app: record.name,
    number,
    version: record.version,
    kind,
    from,
    to,
    live: step === "done" ? to : from,
    step,
    by,
    startedAt,
    endedAt,
    members,
    ...rollout.kept && { kept: rollout.kept },
    ...rollout.unguarded && { unguarded: rollout.unguarded },
    failure: failure === null || showsOutput ? failure : { ...failure, output: [] },
    ...hooks && showsOutput && { hooks },
  };
}

/** Describes an application. */
export function appView(
  record: AppRecord,
  all: readonly AppRecord[],
  hosts: readonly Host[],
  availability: AvailabilityView,
  showsOutput: boolean,
  cron: readonly CronView[],
  volumes: readonly VolumeView[],
  certificates: readonly CertificateView[] = [],
  moreNotes: readonly string[] = [],
): AppView {
  const { name, rollouts: [latest], approved } = record;
  const live = releaseOf(record, record.live);
  const placement = placementOf(record, record.live);
  const placed = placedNames(live?.application, placement);
  const reportOf = ({ reports }: Host) => reports.find(({ app }) => app === name);
  const members = hosts.map((host): AppMemberView => {
    const known = { id: host.id, name: host.name, ...isolationOf(host) };
    if (!isAdmitted(record, host)) {
      return { ...known, state: "unapproved", release: null, programs: [] };
    }
    const { release = null, isCurrent = live === undefined, problem } = reportOf(host) ?? {};
    const isOnLive = rolloutOf(record) !== undefined || release === (live?.number ?? null);
    const progress = rolloutOf(record)?.members.find(({ id }) => id === host.id)?.state;
    const lag = progress === "switching" || progress === "reverting" ? progress : "behind";
    const state = !host.isPresent ? "away" : isCurrent && isOnLive ? "current" : lag;
    return {
      ...known,
      state,
      release,
      programs: placed(host),
      ...problem && { problem },
      ...reportOf(host)?.isInMaintenance && { isInMaintenance: true },
    };
  });
  // A member may have them if it has not reported to this master yet, or refuses to install them.
  const isMarked = live !== undefined && needsIsolation(live.application);
  const mayHold = (host: Host) =>
    host.isTrusted && host.isPresent &&
    (host.boot === undefined || (isMarked && !host.isolates) ||
      (reportOf(host)?.isCurrent && reportOf(host)?.release === live?.number) ||
      reportOf(host)?.installed.includes(live?.files.id ?? "") === true);
  const lacksFiles = live !== undefined && !hosts.some(mayHold);
  const notes = !lacksFiles ? [] : [
    `No member that is up has the files of release ${live.number}. A backup does not hold ` +
    "them: after a restore, deploy again",
  ];
  notes.push(...[strayNote(record) ?? []].flat(), ...moreNotes);
  if (record.maintenance) {
    notes.push(`It is in maintenance: to end that, run muster maintenance ${name} --off`);
  }
  const admitted = hosts.filter((host) => isAdmitted(record, host));
  if (live !== undefined && needsProxyPort(live.application)) {
    notes.push(
      ...admitted.flatMap(({ isPresent, portProblems = [] }) => isPresent ? portProblems : []),
    );
  }
  const shared = live === undefined ? [] : sharedHosts(live.application, all);
  const warnings = live === undefined ? [] : [
    ...awaitsHosts(record, hosts) ? [] : replicaWarnings(live.application, placement),
    ...shared,
    ...bindWarnings(live.application, all),
  ];
  const forwarders = hosts
    .filter((host) => host.isTrusted && host.isPresent && reportOf(host)?.release)
    .map(({ id, name }) => ({ id, name }));
  const serves = all.flatMap((other) => redirectOf(other) ?? [])
    .filter(({ target }) => appOfProgram(target) === name).map(({ program }) => program);
  return withProblems<AppView>({
    name,
    ...record.project && { project: record.project },
    ...record.needs && { needs: record.needs },
    ...siblingsView(record, all),
    ...serves.length > 0 && { serves },
    live: live?.number ?? null,
    releases: record.releases.map((release) => releaseView(record, release)),
    rollout: latest === undefined ? null : rolloutView(record, latest, showsOutput),
    members,
    awaitsHosts: awaitsHosts(record, hosts),
    approved,
    notes: [...notes, ...shared],
    failedRollouts: failedRolloutsOf(record),
    ...lacksFiles && { lacksFiles },
    ...record.maintenance && { maintenance: record.maintenance },
    sites: live === undefined ? [] : sitesOf(live.application, forwarders),
    ...live && imageView(live.application),
    ...availability,
    ...warnings.length > 0 && { warnings },
    ...cron.length > 0 && { cron },
    ...volumes.length > 0 && { volumes },
    ...certificates.length > 0 && { certificates },
  });
}

/** A failure counts until a later rollout succeeds. New secrets do not fix a failed deploy. */
export function failedRolloutsOf({ rollouts }: AppRecord): FailedRollout[] {
  const decided = rollouts.filter(({ step, failure }) => step === "done" || failure !== null);
  const latest = new Set([decided[0], decided.find(({ kind }) => kind !== "secrets")]);
  return decided.filter((rollout) => latest.has(rollout) && rollout.failure !== null)
    .map(({ kind, from, to, canceledBy }) => ({
      kind,
      release: (to ?? from)?.release ?? null,
      isCanceled: canceledBy !== undefined,
    }));
}

/** Describes an application that is held after a restore of the cluster. */
export function heldView(view: AppView): AppView {
  const { name } = view;
  const message = `It is held after a restore: run muster resume ${name}, or muster resume for all`;
  return { ...idleView(view, "held", message), isHeld: true };
}

/** Describes an application that an operation on its project has paused. */
export function pausedView(view: AppView, pause: Pause, operation?: OperationProgress): AppView {
  const message = `It is ${pauseNote(view.project ?? "", pause)}`;
  return {
    ...idleView(view, "paused", message),
    isPaused: true,
    pause: { isHalfRestored: pause.restore !== undefined, operation },
  };
}

/** One note takes the place of all that is wrong only because the application may not run. */
function idleView(view: AppView, summary: string, message: string): AppView {
  const { members, cron, placement } = view;
  return withProblems<AppView>({
    ...view,
    members: members.map((each) => each.state === "behind" ? { ...each, state: "current" } : each),
    ...cron && { cron: cron.map(({ problem: _problem, ...each }) => each) },
    placement: placement.map((each) => ({
      ...each,
      wanted: 0,
      missing: 0,
      summary,
      members: (each.members ?? []).map((instance) => ({
        ...instance,
        state: instance.state && "stopped",
        ifFails: null,
      })),
    })),
    risks: [],
    notes: [message],
  });
}

/** Leaves out what would make a list of all applications grow quadratically. */
export function listedView({ placement, names: _names, ...view }: AppView): AppView {
  return { ...view, placement: placement.map(({ members: _members, ...counts }) => counts) };
}

/** Describes what deploying an application would do. */
export function planView(
  record: AppRecord,
  all: readonly AppRecord[],
  application: Application,
  hosts: readonly Host[],
  { adopted, secrets, notes, placement, images }: {
    readonly images?: Parameters<typeof healthNotes>[1];
    readonly placement: Placement | undefined;
    readonly adopted: readonly string[];
    readonly secrets: { readonly areLive: boolean };
    readonly notes: readonly Remark[];
  },
):
  & Omit<DeployPlan, "notes" | "warnings" | "hostLoss" | "remarks">
  & Pick<PlanRemarks, "notes" | "warnings"> {
  const live = releaseOf(record, record.live);
  const placed = placedNames(application, placement);
  const changesOf = (field: "queues" | "schedules") =>
    changes(live?.application[field] ?? {}, application[field]);
  const queues = changesOf("queues");
  const admitted = hosts.filter((host) => isAdmitted(record, host));
  const runsLive = ({ reports }: Host) =>
    reports.some(({ app, release, isCurrent, problem }) =>
      app === record.name && release === live?.number && isCurrent && problem === undefined
    );
  const liveFile = live && asWritten(live.application);
  const isSame = liveFile !== undefined && secrets.areLive &&
    jsonEquals(application as unknown as Json, liveFile as unknown as Json);
  return {
    app: record.name,
    after: record.rollouts[0]?.number ?? 0,
    release: record.lastRelease + 1,
    live: live === undefined ? null : releaseView(record, live),
    isCurrent: isSame && admitted.every((host) => !host.isPresent || runsLive(host)),
    members: admitted.map((host) => {
      const { id, name, address, isTrusted, isPresent } = host;
      return {
        id,
        name,
        address,
        isTrusted,
        isAway: !isPresent,
        programs: placed(host),
        ...isolationOf(host),
      };
    }),
    programs: changes(withEnv(liveFile), withEnv(application)),
    queues,
    schedules: changesOf("schedules"),
    warnings: [
      ...awaitsHosts(record, hosts) ? [] : replicaWarnings(application, placement),
      ...sharedHosts(application, all),
      ...bindWarnings(application, all),
    ],
    notes: [
      ...hosts.filter((host) => host.isPresent && !admitted.includes(host)).map(({ name }) =>
        `${name} may not vote, so it gets nothing until you deploy with --approve ${name}`
      ),
      ...queues.removed.map((queue) => `The queue ${queue} is no longer declared, and is kept`),
      ...adopted.map((name) => `The schedule ${name} exists, and is replaced by the declared one`),
      ...hookNotes(application),
      ...healthNotes(application, images),
      ...live ? certificateNotes(application, live.application) : [],
      ...forwardNotes(application, hosts, placed),
      ...notes,
    ],
  };
}

/**
 * The names of the members that may still run with secrets older than `versions`: a kept rollout
 * went on without them, and they have not caught up. One that has left runs nothing.
 */
export function membersBehind(
  record: AppRecord,
  versions: SecretVersions,
  hosts: readonly Host[],
): string[] {
  const live = releaseOf(record, record.live)?.application;
  if (live === undefined) return [];
  const programs = programsOf(live);
  const placement = placementOf(record, record.live);
  const hasMissed = ({ id }: Host, name: string) => {
    const version = versions[name] as number;
    const since = record.rollouts
      .filter(({ step, to }) => step === "done" && (to?.secrets[name] ?? 0) >= version);
    const isChange = ({ kind, from }: Rollout) =>
      (from?.secrets[name] ?? (kind === "secrets" ? 0 : version)) < version;
    return since.some(isChange) &&
      !since.some(({ members }) =>
        members.some((each) => each.id === id && each.state === "switched")
      );
  };
  const mayBeOld = ({ isPresent, hasLeft, reports }: Host) =>
    isPresent ? reports.some(({ app, isCurrent }) => app === record.name && !isCurrent) : !hasLeft;
  return hosts.filter((host) =>
    isAdmitted(record, host) && mayBeOld(host) &&
    Object.keys(versions).some((name) =>
      hasMissed(host, name) &&
      programs.some((each) => isPlaced(each, host, placement) && getsSecret(live, each, name))
    )
  ).map(({ name }) => name);
}

/** Each program together with the top-level variables, whose change is a change of them all. */
function withEnv(application: Application | undefined): Record<string, unknown> {
  const { programs = {}, env = {}, secrets = [] } = application ?? {};
  return Object.fromEntries(
    Object.entries(programs).map(([name, each]) => [name, [each, env, secrets]]),
  );
}

function isolationOf({ isolates }: Host): { isolates?: boolean } {
  return isolates === undefined ? {} : { isolates };
}

function sitesOf(application: Application, forwarders: readonly NamedMember[]): SiteView[] {
  return programsOf(application).flatMap(({ plan: { name: program, http } }) =>
    http
      ? {
        program,
        port: http.port,
        hosts: http.hosts ?? [],
        ...sitePrefix(http) && { path: sitePrefix(http) },
        isTls: Boolean(http.tls),
        ...http.forward && { forwarders },
        ...http.bind && { bind: http.bind },
      }
      : []
  );
}

function releaseView(record: AppRecord, release: Release): ReleaseView {
  const { number, by, message, deployedAt, files, built, image, programImages, wasLive } = release;
  const isDeploying = rolloutOf(record)?.to?.release === number;
  const unproven = isDeploying ? "deploying" : "failed";
  const state = record.live?.release === number ? "live" : wasLive ? "previous" : unproven;
  return {
    number,
    state,
    kind: releaseKindOf(release),
    by,
    message,
    deployedAt,
    files,
    ...built && { built },
    ...image && { image: imageSummary(image) },
    ...programImages && {
      programImages: Object.fromEntries(
        Object.entries(programImages).map(([key, each]) => [key, imageSummary(each)]),
      ),
    },
    ...needsIsolation(release.application) && { needsIsolation: true },
  };
}

function imageSummary({ source, digest, layers }: ReleaseImage): ImageView {
  return { source, digest, bytes: layerBytes(layers) };
}

/** Returns a function that names the programs placed on a member. */
function placedNames(
  application: Application | undefined,
  placement: Placement | undefined,
): (host: Host) => string[] {
  const programs = application === undefined ? [] : programsOf(application);
  return (host) =>
    programs.filter((each) => isPlaced(each, host, placement)).map(({ plan }) => plan.name);
}

function changes(before: Record<string, unknown>, after: Record<string, unknown>): Changes {
  const names = Object.keys(after);
  const isKnown = (name: string) => Object.hasOwn(before, name);
  return {
    added: names.filter((name) => !isKnown(name)),
    changed: names.filter((name) =>
      isKnown(name) && !jsonEquals(before[name] as Json, after[name] as Json)
    ),
    removed: Object.keys(before).filter((name) => !Object.hasOwn(after, name)),
  };
}
