/** The checks before a rollout, and the record with which it starts. */
import { ClusterError, isoTime, type NodeId } from "../../../base/core/mod.ts";
import { type Application, programsOf } from "../config/mod.ts";
import { KEPT_ROLLOUTS } from "../limits.ts";
import { APP_MEMBERS, pauseNote, type RolloutMember } from "../protocol/mod.ts";
import {
  type AppRecord,
  isAdmitted,
  type Release,
  type Rollout,
  rolloutOf,
  type VolumeRecord,
} from "../records.ts";
import { keptPrograms, pinnedOf } from "../restarts.ts";
import { movingVolume } from "../volumes/mod.ts";
import { isEligible, unitOf, writtenTags } from "../placement/mod.ts";
import type { Host } from "./members/mod.ts";
import { mayMigrate } from "../rollout/mod.ts";

/** What differs between rollouts as they start. */
export type Start = Pick<
  Rollout,
  "id" | "kind" | "to" | "by" | "startedAt" | "source" | "pending" | "adopted" | "migrateOn"
>;

/** The record of an application that has never been deployed. */
export function newRecord(name: string): AppRecord {
  const empty = { releases: [], rollouts: [], approved: [], failedSecrets: {} };
  return { name, version: 0, lastRelease: 0, live: null, ...empty };
}

/**
 * Throws `ROLLOUT_CONFLICT` if a rollout or a volume's move is in progress, or if an operator has
 * started a rollout since the one numbered `after`.
 */
export function checkIdle(record: AppRecord, after = Infinity): void {
  if (record.standby?.takeover) {
    const reason = `The standby of ${record.name} is taking over; try again in a few seconds`;
    throw new ClusterError("ROLLOUT_CONFLICT", reason);
  }
  const [name, { holder, movingTo } = {}] = movingVolume(record) ?? handedOverVolume(record) ?? [];
  if (name !== undefined) {
    const isConverted = record.volumes?.[name]?.replacement?.conversion !== undefined;
    const change = isConverted ? "converted" : `moved to ${movingTo?.name}`;
    throw new ClusterError(
      "ROLLOUT_CONFLICT",
      `The volume ${name} is being ${change}; try again when that has ended, or ` +
        `stop it with muster volume move ${record.name}/${name} ${holder?.name}`,
    );
  }
  const other = rolloutOf(record) ??
    record.rollouts.find(({ number, kind }) => number > after && kind !== "secrets");
  if (other === undefined) return;
  const { number, kind, to, by, startedAt, endedAt, step } = other;
  const what = {
    deploy: `the deploy of release ${to?.release}`,
    rollback: `the rollback to release ${to?.release}`,
    secrets: "the rollout of changed secrets",
    undeploy: "the undeploy",
  }[kind];
  const who = by.user ?? by.principal;
  const named = `${what}, started ${who === null ? "" : `by ${who} `}at ${isoTime(startedAt)}`;
  throw new ClusterError(
    "ROLLOUT_CONFLICT",
    endedAt === null
      ? `${record.name} is busy with ${named} (step: ${step}); try again when it has ended, or ` +
        `stop it with muster rollback ${record.name} --cancel`
      : `${record.name} changed during the upload, through ${named}; deploy again to replace it`,
    { details: { app: record.name, rollout: number } },
  );
}

/** Throws `ROLLOUT_CONFLICT` while an application is paused. */
export function checkNotPaused({ name, project, pause }: AppRecord): void {
  if (!pause) return;
  throw new ClusterError("ROLLOUT_CONFLICT", `${name} is ${pauseNote(project ?? "", pause)}`);
}

/** One of the volumes of a handover to the standby, described like a move. */
function handedOverVolume(
  { standby }: AppRecord,
): [string, Pick<VolumeRecord, "holder" | "movingTo">] | undefined {
  if (!standby?.handover || standby.member === undefined) return undefined;
  const [name = ""] = Object.keys(standby.volumes);
  return [name, { holder: standby.holder, movingTo: standby.member }];
}

/** Says why no `migrate` can start now, if an earlier one may still be running. */
export function strayNote({ name: app, strayMigration }: AppRecord): string | undefined {
  if (!strayMigration) return undefined;
  const { release, name, endsBy, isCanceled } = strayMigration;
  const stopping = isCanceled
    ? `It is stopped as soon as ${name} answers`
    : `To stop it, run muster rollback ${app} --cancel`;
  return `migrate of release ${release} may still be running on ${name}, until ` +
    `${isoTime(endsBy)} at the latest, and no other starts before it has ended. ${stopping}; if ` +
    `that machine is gone for good, run muster remove ${name}`;
}

/** Whether a member can take a task: it takes none while its `migrate` may be running. */
export function isAvailable({ strayMigration }: AppRecord, { id, isPresent }: Host): boolean {
  return isPresent && strayMigration?.node !== id;
}

/** Throws unless enough members are up, and every program has a member to run on. */
export function checkHosts(
  record: AppRecord,
  application: Application,
  hosts: readonly Host[],
  quorum: number,
): void {
  const trusted = hosts.filter(({ isTrusted }) => isTrusted);
  if (trusted.length === 0) {
    const reason = "No member that may vote accepts deploys: start one with --deploys --data DIR";
    throw new ClusterError("BAD_REQUEST", reason);
  }
  const away = trusted.filter(({ isPresent }) => !isPresent).map(({ name }) => name);
  if (trusted.length - away.length < quorum) {
    throw new ClusterError(
      "UNAVAILABLE",
      `Too few of the members that accept deploys are up: ${quorum} must hold the files. Start ` +
        `${away.join(", ")}, or use muster remove for a member that is gone for good`,
      { retryable: false, details: { missing: away } },
    );
  }
  if (trusted.filter((host) => isAvailable(record, host)).length < quorum) {
    const reason = `Too few of the members that accept deploys are available: ${strayNote(record)}`;
    throw new ClusterError("ROLLOUT_CONFLICT", reason);
  }
  const programs = programsOf(application);
  for (const program of programs) {
    const unit = unitOf(program, programs);
    const matching = hosts.filter(({ tags }) => unit.every((each) => isEligible(each, tags)));
    if (matching.some((host) => isAdmitted(record, host))) continue;
    const tags = unit.flatMap(({ on }) => Object.entries(writtenTags(on))).map(([key, value]) =>
      `--tag ${key}=${value}`
    );
    const advice = matching[0] === undefined
      ? `start one with --deploys ${[...new Set(tags)].join(" ")}`
      : `${matching[0].name} does, but needs --approve ${matching[0].name}`;
    const names = unit.map(({ plan }) => plan.name).join(" and ");
    const reason = `No member matches the "on" of the program ${names}: ${advice}`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
}

/** Throws unless one member can run all programs with `once`. */
export function checkMigrator(application: Application, hosts: readonly Host[]): void {
  if (hosts.some(({ isTrusted, tags }) => isTrusted && mayMigrate(application, tags))) return;
  throw new ClusterError(
    "BAD_REQUEST",
    'Programs with "once" run on one member that may vote, but none matches the "on" of them all',
  );
}

/**
 * A majority of the members that accept deploys and may vote. A tag in gossip may be forged, so a
 * member counts only if it has reported to this master, or switched in a recent rollout.
 */
export function majorityOf({ rollouts }: AppRecord, hosts: readonly Host[]): number {
  const switched = rollouts.flatMap(({ members }) => members)
    .filter(({ state }) => state === "switched");
  const counted = hosts.filter(({ id, isTrusted, hasLeft, boot }) =>
    isTrusted && !hasLeft && (boot !== undefined || switched.some((each) => each.id === id))
  );
  return Math.floor(counted.length / 2) + 1;
}

/** The release to roll back to: `wanted`, or the newest before the live one. */
export function rollbackTarget(record: AppRecord, wanted: number | undefined): Release {
  const { name, live, releases } = record;
  const proven = releases.filter(({ wasLive, number }) => wasLive && number !== live?.release);
  const found = proven.find(({ number }) =>
    wanted === undefined ? number < (live?.release ?? 0) : number === wanted
  );
  if (found !== undefined) return found;
  const choice = proven.length === 0
    ? "no other release is kept"
    : `choose from ${proven.map(({ number }) => number).join(", ")}`;
  if (wanted === undefined) {
    throw new ClusterError(
      "APP_NOT_FOUND",
      `${name} has no release before the live one: ${choice}`,
    );
  }
  if (!releases.some(({ number }) => number === wanted)) {
    throw new ClusterError("APP_NOT_FOUND", `${name} has no release ${wanted}: ${choice}`);
  }
  const why = wanted === live?.release ? "is already live" : "failed, and has never been live";
  throw new ClusterError("BAD_REQUEST", `Release ${wanted} of ${name} ${why}: ${choice}`);
}

/** Adds approvals. */
export function withApproved(
  record: AppRecord,
  members: readonly { readonly id: NodeId; readonly name: string }[],
): AppRecord {
  if (members.length === 0) return record;
  const byId = new Map([...record.approved, ...members].map(({ id, name }) => [id, { id, name }]));
  if (byId.size <= APP_MEMBERS) return { ...record, approved: [...byId.values()] };
  const reason = `An application has at most ${APP_MEMBERS} approved members: revoke some`;
  throw new ClusterError("BAD_REQUEST", reason);
}

/** A rollout without the output of its successful hooks. */
export function withoutHooks({ hooks: _hooks, ...rollout }: Rollout): Rollout {
  return rollout;
}

/** Starts a rollout. Members beyond `APP_MEMBERS` take no part, and catch up afterwards. */
export function started(record: AppRecord, start: Start, hosts: readonly Host[]): AppRecord {
  const { kind, pending } = start;
  const needsFiles = kind === "deploy" || kind === "rollback";
  const members = hosts.filter((host) => isAdmitted(record, host))
    .sort((a, b) => Number(b.isTrusted) - Number(a.isTrusted)).slice(0, APP_MEMBERS)
    .map(({ id, name, isTrusted, isPresent }): RolloutMember => {
      const state = !isPresent ? "away" : needsFiles ? "copying" : "installed";
      return { id, name, isTrusted, state };
    });
  const to = pending && start.to
    ? { release: pending, secrets: start.to.secrets }
    : pinnedOf(record, start.to);
  const kept = keptPrograms(pinnedOf(record, record.live), to);
  const rollout: Rollout = {
    ...start,
    ...kept.length > 0 && { kept },
    number: (record.rollouts[0]?.number ?? 0) + 1,
    from: record.live,
    step: needsFiles ? "copy" : kind === "undeploy" ? "declare" : "switch",
    endedAt: null,
    members,
    failure: null,
    quorum: kind === "deploy" ? majorityOf(record, hosts) : 1,
  };
  const rollouts = [rollout, ...record.rollouts.map(withoutHooks)].slice(0, KEPT_ROLLOUTS);
  return { ...record, lastRelease: pending?.number ?? record.lastRelease, rollouts };
}
