import { type Application, isPlacedOn, programsOf } from "../files/mod.ts";
import type {
  AppMemberView,
  AppView,
  Changes,
  DeployPlan,
  ReleaseView,
  RolloutView,
} from "../protocol/mod.ts";
import {
  type AppRecord,
  isAdmitted,
  type Release,
  releaseOf,
  type Rollout,
  rolloutOf,
} from "../records.ts";
import { jsonEquals } from "../../state/store/mod.ts";
import type { Json } from "../../core/mod.ts";
import type { SecretVersions } from "../../secrets/mod.ts";
import type { Host } from "./roster.ts";
import { strayNote } from "./starts.ts";

/** Describes a rollout. Output may contain anything, so viewers do not get it. */
export function rolloutView(
  record: AppRecord,
  rollout: Rollout,
  showsOutput: boolean,
): RolloutView {
  const { number, kind, step, by, startedAt, endedAt, members, failure } = rollout;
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
    failure: failure === null || showsOutput ? failure : { ...failure, output: [] },
  };
}

/** Describes an application. */
export function appView(record: AppRecord, hosts: readonly Host[], showsOutput: boolean): AppView {
  const { name, rollouts: [latest], approved } = record;
  const live = releaseOf(record, record.live);
  const placed = placementOf(live?.application);
  const reportOf = ({ reports }: Host) => reports.find(({ app }) => app === name);
  const members = hosts.map((host): AppMemberView => {
    const known = { id: host.id, name: host.name };
    if (!isAdmitted(record, host)) {
      return { ...known, state: "unapproved", release: null, programs: [] };
    }
    const { release = null, isCurrent = live === undefined, problem } = reportOf(host) ?? {};
    const isOnLive = rolloutOf(record) !== undefined || release === (live?.number ?? null);
    const progress = rolloutOf(record)?.members.find(({ id }) => id === host.id)?.state;
    const lag = progress === "switching" || progress === "reverting" ? progress : "behind";
    const state = !host.isPresent ? "away" : isCurrent && isOnLive ? "current" : lag;
    return { ...known, state, release, programs: placed(host), ...problem && { problem } };
  });
  // A member that has not reported to this master yet may have them.
  const mayHold = (host: Host) =>
    host.isTrusted && host.isPresent &&
    (host.boot === undefined || reportOf(host)?.installed.includes(live?.files.id ?? "") === true);
  const notes = live === undefined || hosts.some(mayHold) ? [] : [
    `No member that is up has the files of release ${live.number}. A backup does not hold ` +
    "them: after a restore, deploy again",
  ];
  return {
    name,
    live: live?.number ?? null,
    releases: record.releases.map((release) => releaseView(record, release)),
    rollout: latest === undefined ? null : rolloutView(record, latest, showsOutput),
    members,
    approved,
    notes: notes.concat(strayNote(record) ?? []),
  };
}

/** Describes what deploying an application would do. */
export function planView(
  record: AppRecord,
  application: Application,
  hosts: readonly Host[],
  { adopted, secrets }: { readonly adopted: readonly string[]; readonly secrets: SecretVersions },
): DeployPlan {
  const live = releaseOf(record, record.live);
  const placed = placementOf(application);
  const changesOf = (field: "programs" | "queues" | "schedules") =>
    changes(live?.application[field] ?? {}, application[field]);
  const queues = changesOf("queues");
  const admitted = hosts.filter((host) => isAdmitted(record, host));
  const runsLive = ({ reports }: Host) =>
    reports.some(({ app, release, isCurrent, problem }) =>
      app === record.name && release === live?.number && isCurrent && problem === undefined
    );
  const isSame = live !== undefined && jsonEquals(secrets, record.live?.secrets ?? {}) &&
    jsonEquals(application as unknown as Json, live.application as unknown as Json);
  return {
    app: record.name,
    after: record.rollouts[0]?.number ?? 0,
    release: record.lastRelease + 1,
    live: live === undefined ? null : releaseView(record, live),
    isCurrent: isSame && admitted.every((host) => !host.isPresent || runsLive(host)),
    members: admitted.map((host) => {
      const { id, name, address, isTrusted, isPresent } = host;
      return { id, name, address, isTrusted, isAway: !isPresent, programs: placed(host) };
    }),
    programs: changesOf("programs"),
    queues,
    schedules: changesOf("schedules"),
    notes: [
      ...hosts.filter((host) => host.isPresent && !admitted.includes(host)).map(({ name }) =>
        `${name} may not vote, so it gets nothing until you deploy with --approve ${name}`
      ),
      ...queues.removed.map((queue) => `The queue ${queue} is no longer declared, and is kept`),
      ...adopted.map((name) => `The schedule ${name} exists, and is replaced by the declared one`),
    ],
  };
}

function releaseView(record: AppRecord, release: Release): ReleaseView {
  const { number, by, message, deployedAt, files, wasLive } = release;
  const isDeploying = rolloutOf(record)?.to?.release === number;
  const unproven = isDeploying ? "deploying" : "failed";
  const state = record.live?.release === number ? "live" : wasLive ? "previous" : unproven;
  return { number, state, by, message, deployedAt, files };
}

/** Returns a function that names the programs placed on a member. */
function placementOf(application: Application | undefined): (host: Host) => string[] {
  const programs = application === undefined ? [] : programsOf(application);
  return ({ tags }) =>
    programs.filter((each) => isPlacedOn(each, tags)).map(({ plan }) => plan.name);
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
