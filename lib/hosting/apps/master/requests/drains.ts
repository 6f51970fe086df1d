/** `muster drain`: the master records it, and placement does the rest. */
import { ClusterError, isLive, type NodeId } from "../../../../base/core/mod.ts";
import type { Drain } from "../../app_table.ts";
import { primaryOf } from "../../copies/mod.ts";
import {
  availableFor,
  type Candidate,
  explain,
  isPlaced,
  type Placeable,
  type PlacementInput,
  reportOf,
  standsIn,
  tiedTo,
} from "../../placement/mod.ts";
import { APP_MEMBERS, type AppRequest, type CopyView, type DrainView } from "../../protocol/mod.ts";
import { type AppRecord, type NamedMember, releaseOf, rolloutOf } from "../../records.ts";
import type { AppReport } from "../../rollout/mod.ts";
import { namesOf } from "../../volumes/mod.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import { drainProgress, retryHandovers } from "../standby/mod.ts";

/** Starts or undoes a drain, or only describes it. */
export async function serveDrain(
  dependencies: MasterDependencies,
  driver: Driver,
  request: AppRequest<"drain" | "drain-status">,
): Promise<DrainView> {
  const { table } = dependencies;
  const member = findMember(dependencies, request.node, request.op === "drain" && request.undo);
  if (request.op === "drain" && isChange(request, table.copy.drains.get(member.id))) {
    if (!request.undo && table.copy.drains.size >= APP_MEMBERS) {
      const reason = `At most ${APP_MEMBERS} members can be drained: remove some, or use --undo`;
      throw new ClusterError("NO_SPACE", reason);
    }
    const drain: Drain = {
      id: member.id,
      name: member.name,
      ...request.keepSites && { keepSites: true },
    };
    await driver.propose({ type: "apps-drain", ...drain, isDrained: !request.undo });
  }
  if (request.op === "drain" && !request.undo) await retryHandovers(driver, member.id);
  const apps = await driver.read();
  const isDrained = table.copy.drains.has(member.id);
  const isAlive = isLive(dependencies.membership.member(member.id)?.state ?? "dead");
  const left = [...isDrained ? apps.values() : []]
    .flatMap((each) => leftOn(member, isAlive, each, driver));
  const listed = (state: Left["state"]) =>
    left.filter((each) => each.state === state).map(({ program, reason }) => ({ program, reason }));
  return { ...member, isDrained, moving: listed("moving"), stuck: listed("stuck") };
}

/** A full drain replaces one that keeps sites, but not the other way around. */
function isChange({ undo, keepSites }: AppRequest<"drain">, current: Drain | undefined): boolean {
  if (undo) return current !== undefined;
  return current === undefined || (current.keepSites === true && !keepSites);
}

/** A drain still names a member that the cluster has forgotten, or whose name has passed on. */
function findMember(
  { membership, table }: MasterDependencies,
  node: string,
  undo = false,
): NamedMember {
  const drained = table.copy.drains.values().find(({ id, name }) => node === id || node === name);
  try {
    const { id, name } = membership.directory.findOnly(node);
    return undo && drained && !table.copy.drains.has(id) ? drained : { id, name };
  } catch (error) {
    if (drained === undefined) throw error;
    return drained;
  }
}

interface Left {
  readonly program: string;
  readonly state: "moving" | "stuck";
  readonly reason: string;
}

type Progress = readonly [Left["state"], reason: string];

/** The programs of one application that a drained member still has. */
function leftOn(
  { id, name }: NamedMember,
  isAlive: boolean,
  record: AppRecord,
  driver: Driver,
): Left[] {
  const { placer, roster, copies } = driver;
  const input = placer.liveInput(record);
  const member = input.members.find((each) => each.id === id);
  if (member === undefined || !member.isAdmitted) return [];
  const rollout = rolloutOf(record);
  if (rollout !== undefined) {
    return [{ program: `${record.name}/*`, state: "moving", reason: "waiting for its rollout" }];
  }
  // It runs what it had, and may not have heard of its drain.
  if (isAlive && member.presence !== "up" && record.live !== null) {
    const reason = `waiting for ${name} to report to the master`;
    return [{ program: `${record.name}/*`, state: "moving", reason }];
  }
  const [state, reason = ""] = drainProgress(driver, record, id) ?? [];
  if (state !== undefined) return [{ program: `${record.name}/*`, state, reason }];
  const main = input.programs.find(({ plan }) => plan.tcp?.primary);
  if (main !== undefined) {
    const [state, reason = ""] = primaryHandover(copies.views(record), id, input.drained) ?? [];
    return state ? [{ program: `${record.name}/${main.plan.name}`, state, reason }] : [];
  }
  const reportsOf = (each: NamedMember) =>
    roster.host(each.id)?.reports.find(({ app }) => app === record.name);
  const isUnknown = !roster.hasAllReports() ||
    (member.presence === "up" && reportsOf(member)?.programs === undefined);
  const declared = releaseOf(record, record.live)?.application.volumes ?? {};
  const volume = Object.keys(declared).find((name) => record.volumes?.[name]?.holder?.id === id);
  const outdated = outdatedOn(name, reportsOf(member));
  const progressOf = (program: Placeable): Progress | undefined => {
    const { reason } = explain(input, program).find((each) => each.id === id) ?? {};
    // On a drained member, only a program that stays for a site has this reason.
    if (reason === "matches") return undefined;
    if (reason === "tags" && reportOf(member, program) === undefined) return undefined;
    if (isUnknown) return ["moving", "waiting for the members to report"];
    const hasNoTaker = reason === "stuck" ||
      (reason === "drained" && program.cron && availableFor(input, program).length === 0);
    if (hasNoTaker) {
      const why = volume === undefined
        ? "no other member can take it"
        : `its volume is here: use muster volume move ${record.name}/${volume} NODE`;
      return ["stuck", program.cron ? `its runs wait, because ${why}` : why];
    }
    if (reason === "moving" && !program.cron) {
      return handover(input, program, member, (each) => reportsOf(each)?.problem);
    }
    if (reason !== "moving" && reportOf(member, program) === undefined) return undefined;
    if (reason === "tags") return outdated;
    return ["moving", program.cron ? "waiting for its run to end" : "stopping"];
  };
  const progress = new Map(input.programs.map((each) => [each.plan.name, progressOf(each)]));
  for (const each of member.presence === "up" ? member.programs : []) {
    if (!progress.has(each.name)) progress.set(each.name, outdated);
  }
  return [...progress].flatMap(([program, left]) =>
    left ? { program: `${record.name}/${program}`, state: left[0], reason: left[1] } : []
  );
}

/** A copy keeps running on a drained member, but not as the primary. */
function primaryHandover(
  copies: readonly CopyView[],
  id: NodeId,
  drained: readonly NodeId[],
): Progress | undefined {
  const own = copies.find(({ member }) => member.id === id);
  const primary = primaryOf(copies);
  const mayBecomePrimary = own?.role === "standby" && primary === undefined;
  if (own?.role !== "primary" && !mayBecomePrimary) return undefined;
  const others = copies.filter(({ member, role }) =>
    !drained.includes(member.id) && (role === "standby" || role === "primary")
  );
  if (others.every(({ isFailing }) => isFailing)) {
    return ["stuck", "no copy on a member that is not drained can take over as the primary"];
  }
  return ["moving", "waiting for another copy to take over as the primary"];
}

/** How a program ends that a member has only because of an earlier release. */
function outdatedOn(name: string, report: AppReport | undefined): Progress {
  const { release, isCurrent, problem } = report ?? {};
  return isCurrent || !release || problem === undefined
    ? ["moving", "waiting for its earlier release to end"]
    : ["stuck", `it belongs to release ${release}, and ${name} cannot catch up: ${problem}`];
}

/** How the members are doing that are to take over a program, and what needs it on this member. */
function handover(
  input: PlacementInput,
  program: Placeable,
  member: Candidate,
  problemOn: (member: Candidate) => string | undefined,
): Progress {
  const waits = tiedTo(input, program, member).flatMap((each): Progress[] => {
    const takers = availableFor(input, each).filter((other) =>
      isPlaced(each, other, input.previous)
    );
    const isEnough = (some: Candidate[]) => some.length >= (each.replicas ?? 1);
    const isReady = (other: Candidate) =>
      each.replicas ? reportOf(other, each)?.isReady === true : standsIn(other, member, each);
    const pending = takers.filter((other) => !isReady(other));
    if (isEnough(takers.filter(isReady)) || pending.length === 0) return [];
    const faultOn = (other: Candidate) => {
      const report = reportOf(other, each);
      if (report?.override?.isStopped) return `${each.plan.name} is stopped`;
      if (report !== undefined) return report.isFailing && `${each.plan.name} keeps failing`;
      // It has not been started. That another program fails is not why.
      return !other.programs.some(({ isFailing }) => isFailing) && problemOn(other);
    };
    const faulty = pending.filter(faultOn);
    return faulty[0] && !isEnough(takers.filter((other) => !faulty.includes(other)))
      ? [["stuck", `on ${faulty[0].name}, ${faultOn(faulty[0])}`]]
      : [["moving", `waiting until it is ready on ${namesOf(pending)}`]];
  });
  return waits.find(([state]) => state === "stuck") ?? waits[0] ??
    ["moving", "waiting for a member to take over"];
}
