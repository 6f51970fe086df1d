/** What replicas mean for a rollout: most members may switch without running any new program. */
import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { type AppProgram, programsOf } from "../config/mod.ts";
import { inheritedStartMs } from "../image_start_time.ts";
import { RESCHEDULE_MS, RESTART_GRACE_MS } from "../limits.ts";
import {
  entryOf,
  isEligible,
  isPlaced,
  type Replica,
  type Tags,
  unitOf,
} from "../placement/mod.ts";
import type { RolloutMember } from "../protocol/mod.ts";
import { type AppRecord, placementOf, releaseOf, type Rollout } from "../records.ts";
import { pinnedOf, provenPrograms } from "../restarts.ts";
import type { AppReport } from "./assignments.ts";
import type { GroupObstacle } from "./groups.ts";

interface ReplicasObserved {
  readonly waitedMs: Millis;
  member(id: NodeId):
    | { readonly tags: Tags; readonly isPresent: boolean; readonly report: AppReport | undefined }
    | undefined;
}

/**
 * The member to switch next. Instances of a program that becomes a singleton hold no lock, so their
 * members go first. Then one that gains a replica goes before those that may lose it, and one
 * that runs a forwarded program before any that gives up its instance.
 */
export function nextToSwitch(
  record: AppRecord,
  rollout: Rollout,
  observed: ReplicasObserved,
): RolloutMember | undefined {
  const waiting = rollout.members
    .filter(({ state }) => state === "installed" || state === "installing");
  const gaining = gainedReplicas(record, rollout);
  const unlocked = becomingSingletons(record, rollout);
  const runs = (programs: AppProgram[], target: Rollout["to"]) => ({ id }: RolloutMember) => {
    const member = { id, tags: observed.member(id)?.tags ?? {} };
    return programs.some((each) => isPlaced(each, member, placementOf(record, target)));
  };
  const trusted = waiting.filter(({ isTrusted }) => isTrusted);
  const candidates = trusted.length > 0 ? trusted : waiting;
  const webPrograms = (target: Rollout["to"]) => {
    const release = releaseOf(record, target);
    return release ? programsOf(release.application).filter(({ plan }) => plan.http) : [];
  };
  const served = runs(webPrograms(rollout.from), rollout.from);
  const serves = runs(webPrograms(rollout.to).filter(({ plan }) => plan.http?.forward), rollout.to);
  const isHandedOver = trusted.some((member) => served(member) && !serves(member));
  return candidates.find(runs(unlocked, rollout.from)) ??
    trusted.find(({ id }) => gaining.some((each) => each.id === id)) ??
    trusted.find((member) => isHandedOver && serves(member)) ?? waiting[0];
}

/** The replicas that the new release has on members where the previous one has none. */
function gainedReplicas(record: AppRecord, rollout: Rollout): Replica[] {
  const before = new Map(Object.entries(placementOf(record, rollout.from) ?? {}));
  return Object.entries(placementOf(record, rollout.to) ?? {})
    .flatMap(([program, { members = [] }]) =>
      members.filter(({ id }) => !before.get(program)?.members?.some((each) => each.id === id))
    );
}

/** The previous release's programs that only the new one makes singletons. */
function becomingSingletons(record: AppRecord, { from, to }: Rollout): AppProgram[] {
  const [before = [], after = []] = [from, to].map((target) => releaseOf(record, target))
    .map((release) => release && programsOf(release.application));
  return before.filter(({ plan: { name, isSingleton } }) =>
    !isSingleton && after.some(({ plan }) => plan.name === name && plan.isSingleton)
  );
}

/**
 * What keeps a deploy from succeeding after the last switch. The members that were chosen for a
 * program may have gone away, and a replacement that had switched by then starts it untried.
 */
export function replicaObstacle(
  record: AppRecord,
  { kind, from, to, members }: Rollout,
  observed: ReplicasObserved,
): GroupObstacle | undefined {
  const release = releaseOf(record, to);
  const placement = placementOf(record, to);
  if (kind !== "deploy" || release === undefined || placement === undefined) return undefined;
  const switched = members.flatMap(({ id, name, state, isTrusted }) => {
    const status = observed.member(id);
    return isTrusted && state === "switched" && status ? { ...status, id, name } : [];
  });
  const programs = programsOf(release.application);
  const proven = provenPrograms(pinnedOf(record, from), pinnedOf(record, to));
  for (const program of programs.filter(({ replicas }) => replicas !== undefined)) {
    const { name, minHealthyMs = 0, supervision: { startTimeoutMs } } = program.plan;
    if (proven.includes(name)) continue;
    const unit = unitOf(program, programs);
    // As for any program, members that are all down or may not vote do not hold up a deploy.
    if (!switched.some(({ tags }) => unit.every((each) => isEligible(each, tags)))) continue;
    const placed = switched.filter((member) => isPlaced(program, member, placement));
    const reports = placed.flatMap(({ report }) => report?.programs ?? []);
    if (reports.some((each) => each.name === name && each.isReady)) continue;
    const unproven = (why: string): GroupObstacle => ({
      type: "unproven",
      reason: `No replica of ${name} has become ready: ${why}`,
    });
    if (!entryOf(placement, program).members?.length) return unproven("no member can take one");
    const failing = placed.find(({ report }) => report?.problem !== undefined);
    if (failing !== undefined) return unproven(`on ${failing.name}, ${failing.report?.problem}`);
    const startMs = Math.max(startTimeoutMs, inheritedStartMs(release, name));
    const limitMs = RESTART_GRACE_MS + RESCHEDULE_MS + startMs + minHealthyMs;
    if (observed.waitedMs < limitMs) return { type: "wait" };
    return unproven(`waited ${Math.round(limitMs / 1_000)} s`);
  }
  return undefined;
}
