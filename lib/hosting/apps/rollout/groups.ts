/**
 * The trial of singleton groups. A member tries the programs that it starts during its switch, but
 * a group runs only where its lock is, and the lock may reach a member after that: the group is new
 * or renamed, its placement has changed, or its holder has died. So the master watches each group
 * wherever it runs, between two members' turns and after the last.
 */
import { firstWords, type Millis, type NodeId } from "../../../base/core/mod.ts";
import type { ProgramView } from "../../../base/wire/mod.ts";
import { type AppProgram, programsOf } from "../config/mod.ts";
import { inheritedStartMs } from "../image_start_time.ts";
import {
  GROUP_LOCK_MS,
  GROUP_TRIAL_MS,
  GROUP_WEB_TRIAL_MS,
  OUTPUT_LINE_CHARACTERS,
  SINGLETON_LOCK_MS,
} from "../limits.ts";
import type { RolloutMember } from "../protocol/mod.ts";
import { type AppRecord, placementOf, type Release, releaseOf, type Rollout } from "../records.ts";
import { pinnedOf, provenPrograms } from "../restarts.ts";
import { isPlaced, type Placement } from "../placement/mod.ts";

/** A program in one of the application's groups, as its member reports it. */
export interface GroupedProgram extends ProgramView {
  /** The last lines of a worker that has crashed. */
  readonly output?: readonly string[];
}

/** What the master observes of the groups. */
export interface GroupsObserved {
  /** For how long no member has been switching. */
  readonly waitedMs: Millis;
  /** The programs of each member that has answered since then; `undefined` until there are any. */
  readonly grouped: ReadonlyMap<NodeId, readonly GroupedProgram[]> | undefined;
  /** A member's tags; `undefined` if it is gone. */
  member(id: NodeId): { readonly tags: Readonly<Record<string, string>> } | undefined;
}

/** Why a group holds a rollout back. */
export type GroupObstacle =
  | { readonly type: "wait" }
  | {
    readonly type: "crashed";
    readonly member: RolloutMember;
    readonly reason: string;
    readonly output: readonly string[];
    /** A group that is placed only on members that may not vote cannot fail the rollout. */
    readonly isFatal: boolean;
  }
  | { readonly type: "unproven"; readonly reason: string };

/** The programs in groups that are new, have changed, or move to other members. */
export function groupedPrograms(record: AppRecord, { from, to }: Rollout): AppProgram[] {
  const application = releaseOf(record, to)?.application;
  if (application === undefined) return [];
  const proven = provenPrograms(pinnedOf(record, from), pinnedOf(record, to));
  return programsOf(application)
    .filter(({ plan }) => plan.group !== undefined && !proven.includes(plan.name));
}

/**
 * What keeps a rollout from giving the next member its turn, or with `isLast` from succeeding. A
 * failure takes precedence over a wait.
 */
export function groupObstacle(
  record: AppRecord,
  rollout: Rollout,
  observed: GroupsObserved,
  isLast: boolean,
): GroupObstacle | undefined {
  if (!rollout.members.some(({ state }) => state === "switched")) return undefined;
  const groups = Map.groupBy(groupedPrograms(record, rollout), ({ plan }) => `${plan.group}`);
  const placement = placementOf(record, rollout.to);
  const shared = { app: record.name, release: releaseOf(record, rollout.to), placement };
  const obstacles = [...groups].flatMap(([group, programs]) =>
    obstacleOf({ ...shared, group, programs }, rollout, observed, isLast) ?? []
  );
  return obstacles.find(({ type }) => type !== "wait") ?? obstacles[0];
}

/** The members of a rollout that has succeeded. Those that are away name its untried groups. */
export function namingUntried(
  record: AppRecord,
  rollout: Rollout,
  observed: Pick<GroupsObserved, "member">,
): RolloutMember[] {
  const programs = groupedPrograms(record, rollout);
  const placement = placementOf(record, rollout.to);
  const groupsOn = ({ id }: RolloutMember) => {
    const tags = observed.member(id)?.tags;
    return programs.flatMap((each) =>
      tags && isPlaced(each, { id, tags }, placement) ? `${each.plan.group}` : []
    );
  };
  const reached = new Set(
    rollout.members.filter(({ state }) => state === "switched").flatMap(groupsOn),
  );
  return rollout.members.map((member) => {
    const untried = [...new Set(groupsOn(member)).difference(reached)];
    if (member.state !== "away" || untried.length === 0) return member;
    const problem = `no member was up to try the group ${untried.join(" or ")}`;
    return { ...member, problem: firstWords(problem, OUTPUT_LINE_CHARACTERS) };
  });
}

interface Group {
  readonly app: string;
  readonly release: Release | undefined;
  readonly group: string;
  readonly programs: readonly AppProgram[];
  readonly placement: Placement | undefined;
}

const WAIT: GroupObstacle = { type: "wait" };

function obstacleOf(
  { app, release, group, programs, placement }: Group,
  { kind, members }: Rollout,
  { grouped, waitedMs, member: statusOf }: GroupsObserved,
  isLast: boolean,
): GroupObstacle | undefined {
  if (grouped === undefined) return WAIT;
  const viewsOn = ({ id }: RolloutMember) =>
    grouped.get(id)?.filter((view) => view.group === `${app}/${group}`) ?? [];
  const holds = (member: RolloutMember) =>
    viewsOn(member).some(({ state }) => state === "running" || state === "crash-looping");
  /** What an operator has stopped cannot be tried. */
  const triedOn = (member: RolloutMember) =>
    programs.flatMap((program) => {
      const view = viewsOn(member).find((each) => each.program === `${app}/${program.plan.name}`);
      return view === undefined || view.state === "stopped" ? [] : { view, ms: trialOf(program) };
    });
  const placed = members.filter(({ id }) => {
    const tags = statusOf(id)?.tags;
    return tags !== undefined &&
      programs.some((program) => isPlaced(program, { id, tags }, placement));
  });
  const isFatal = placed.some(({ isTrusted }) => isTrusted);
  const switched = placed.filter(({ state }) => state === "switched");
  // Their turn is still to come, or they are down: see `namingUntried`.
  if (switched.length === 0) return undefined;
  const holder = switched.find(holds);
  if (holder !== undefined) {
    const tried = triedOn(holder);
    const crashed = tried.find(({ view, ms }) => hasCrashed(view, ms))?.view;
    if (crashed !== undefined) {
      const reason = `the new "${crashed.program}" failed once its group ran there`;
      return { type: "crashed", member: holder, reason, output: crashed.output ?? [], isFatal };
    }
    if (tried.every(({ view, ms }) => hasLasted(view, ms))) return undefined;
  }
  // A rollback's release has been live, so only a crash counts against it.
  const unproven = (why: string): GroupObstacle | undefined =>
    isLast && isFatal && kind !== "rollback"
      ? { type: "unproven", reason: `The group ${group} could not be tried: ${why}` }
      : undefined;
  if (switched.every((member) => viewsOn(member).length > 0 && triedOn(member).length === 0)) {
    return undefined;
  }
  const old = members.find((member) => member.state !== "switched" && holds(member));
  if (holder === undefined && old !== undefined) {
    return unproven(`it runs on ${old.name}, which has not switched`);
  }
  // Twice, since the lock may move once.
  const lockMs = programs[0]?.plan.isSingleton ? SINGLETON_LOCK_MS : GROUP_LOCK_MS;
  const startMs = ({ plan }: AppProgram) =>
    Math.max(plan.supervision.startTimeoutMs, inheritedStartMs(release, plan.name));
  const limitMs = lockMs +
    2 * programs.reduce((sum, program) => sum + startMs(program) + trialOf(program), 0);
  if (waitedMs < limitMs) return WAIT;
  return unproven(`no member has kept it running within ${Math.round(limitMs / 1_000)} s`);
}

function trialOf({ plan: { minHealthyMs = 0, watchMs, http } }: AppProgram): Millis {
  const ownMs = watchMs?.[0] ?? minHealthyMs;
  return Math.max(ownMs, http === undefined ? GROUP_TRIAL_MS : GROUP_WEB_TRIAL_MS);
}

/** A member that already ran the release may have restarted a worker long ago. */
function hasCrashed({ workers }: ProgramView, trialMs: Millis): boolean {
  return workers.some(({ state, restarts, sinceMs }) =>
    restarts > 0 && (state !== "ready" || sinceMs < trialMs)
  );
}

/** The workers of a range may have started later. */
function hasLasted({ workers }: ProgramView, trialMs: Millis): boolean {
  return workers.every(({ state }) => state === "ready") &&
    workers.some(({ sinceMs }) => sinceMs >= trialMs);
}
