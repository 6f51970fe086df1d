/** What a deploy says about the loss of a host: its effects, and the changes that would help. */
import type { NodeId } from "../../../../base/core/mod.ts";
import { canForward } from "../../config/mod.ts";
import {
  availableFor,
  hasCopies,
  holderCandidates,
  type NeededProgram,
  neededPrograms,
  type Placeable,
  risksOf,
  writtenTags,
} from "../../placement/mod.ts";
import {
  type HostLossView,
  needsText,
  type PlanRemarks,
  type Remark,
  remarkText,
  type RiskView,
  type StandbyNeed,
  standbyText,
  type StandbyView,
} from "../../protocol/mod.ts";
import { type Assessed, canTakeOver, type ReleaseState, riskText } from "./assessed.ts";

/** What the advice depends on, besides the applications. */
export interface ClusterTraits {
  /** The members that the quorum cannot lose. */
  readonly critical: readonly NodeId[];
  /** Whether all members that may vote have `--isolate`. */
  readonly isolates: boolean;
  /** Whether the state is in an external etcd, which rules a standby out. */
  readonly usesEtcd: boolean;
}

/** What the loss of a host would do, with the advice also as data. */
export interface HostLoss extends Pick<PlanRemarks, "clusterAdvice" | "appAdvice"> {
  /** The effects and the advice as sentences, which every version of the CLI can print. */
  readonly view: HostLossView;
}

const ONE_HOST_ADVICE: Remark = {
  code: "MEMBER_MISSING",
  text: "Failover takes three hosts. After muster machine add, the replicas, standbys and " +
    "copies that you have configured follow by themselves. A volume without those stays on its host",
};

/** Describes what the failure of any one member would do to `app`. */
export function hostLossOf(
  app: string,
  assess: (app: string) => Assessed,
  cluster: ClusterTraits,
  isFirstDeploy: boolean,
): HostLoss {
  const needed = neededPrograms(app, assess);
  // An application whose programs all have `once` runs nothing between deploys.
  if (assess(app).programs.length === 0) {
    return { view: { risks: [], effects: [], advice: [] }, clusterAdvice: [], appAdvice: {} };
  }
  const risks = risksOf(app, assess).map((risk) => ({
    ...risk,
    text: riskText(app, risk, assess),
  }));
  // An operator who has chosen one host needs no advice on each program.
  const isAlone = cluster.critical.length === 1 && !cluster.usesEtcd &&
    assess(app).release?.input.awaitsHosts;
  const byApp = Array.from(Map.groupBy(needed, ({ app }) => app), ([owner, programs]) => {
    const { release } = assess(owner);
    if (release === undefined || isAlone) return { owner, advice: [] };
    return { owner, advice: programs.flatMap((each) => adviceFor(each, release, cluster)) };
  });
  const aboutHosts = isAlone ? [ONE_HOST_ADVICE] : quorumAdvice(cluster);
  const allAdvice = [...aboutHosts, ...byApp.flatMap(({ advice }) => advice)];
  // A first deploy begins on one member, which needs no warning if a standby or replicas of its
  // volume will follow.
  const coming = isFirstDeploy ? comingFailover(assess(app).release, cluster) : undefined;
  const lasting = coming === undefined ? risks : withoutOwnPrograms(app, risks, assess);
  // A program that runs nowhere has no risks, which must not read as safety.
  const idle = idlePrograms(needed);
  const effects = [...effectLines(lasting), ...coming ? [coming] : []];
  if (idle.length > 0) effects.push(`No member that is up runs ${idle.join(", ")}`);
  if (effects.length === 0) effects.push(survivalLine(app, needed, cluster));
  return {
    view: { risks, idle, effects, advice: [...new Set(allAdvice.map(remarkText))] },
    clusterAdvice: allAdvice.filter(isAboutCluster),
    appAdvice: Object.fromEntries(
      byApp.map(({ owner, advice }) => [owner, advice.filter((each) => !isAboutCluster(each))]),
    ),
  };
}

function quorumAdvice({ critical, usesEtcd }: ClusterTraits): Remark[] {
  if (critical.length === 0) return [];
  const voters = usesEtcd ? "a second member" : "three voters";
  const text = `The quorum, which failovers and queues need, survives only with ${voters} up: ` +
    "see muster machine add";
  return [{ code: "MEMBER_MISSING", text }];
}

function isAboutCluster(remark: Remark): boolean {
  return typeof remark !== "string" && remark.code === "MEMBER_MISSING";
}

/** Says when a new application can fail over, if the cluster has all that this needs. */
function comingFailover(
  release: ReleaseState | undefined,
  cluster: ClusterTraits,
): string | undefined {
  if (release === undefined || cluster.critical.length > 0) return undefined;
  const { application: { name, volumes = {} }, input, standby } = release;
  if (standby !== undefined) {
    const isComing = !cluster.usesEtcd && missingForStandby(release, cluster).length === 0;
    return isComing ? fillingText(name, standby) : undefined;
  }
  const candidates = holderCandidates(input).filter((id) => !input.drained.includes(id));
  const hosts = input.members.filter(({ id, isTrusted, presence }) =>
    candidates.includes(id) && isTrusted && presence === "up"
  );
  const isComing = hosts.length >= 3 &&
    Object.values(volumes).some(({ copies = 0 }) => copies >= 3);
  return isComing ? copiesAdvice(release) : undefined;
}

function withoutOwnPrograms(
  app: string,
  risks: readonly RiskView[],
  assess: (app: string) => Assessed,
): RiskView[] {
  return risks.filter(({ uses }) => uses.length > 0).map((risk) => {
    const rest = { ...risk, programs: [] };
    return { ...rest, text: riskText(app, rest, assess) };
  });
}

function fillingText(app: string, { isInSync }: StandbyView): string {
  const goal = isInSync === undefined ? "asynchronous standby as ready" : "standby as in sync";
  return `${app} can fail over once muster status shows its ${goal}`;
}

/** Members with the same effect share a line. The worst comes first. */
function effectLines(risks: readonly RiskView[]): string[] {
  const stops = risks.filter(({ effect }) => effect === "stops");
  const pauses = risks.filter(({ effect }) => effect === "pauses");
  return Array.from(Map.groupBy([...stops, ...pauses], ({ text }) => text), ([text, alike]) => {
    const names = alike.map(({ member }) => member.name).sort();
    return `If ${names.length > 1 ? "one of " : ""}${names.join(", ")} fails: ${text}`;
  });
}

function idlePrograms(needed: readonly NeededProgram[]): string[] {
  return needed.filter(({ members }) =>
    !members.some(({ state }) => state === "ready" || state === "up" || state === "starting")
  ).map(({ app, program }) => `${app}/${program}`);
}

/** Risks cover only members with `--deploys`, so this says so if the quorum needs others. */
function survivalLine(
  app: string,
  needed: readonly NeededProgram[],
  { critical }: ClusterTraits,
): string {
  const isCovered = critical.every((id) => needed[0]?.members.some((each) => each.id === id));
  return `If any one member ${isCovered ? "" : "with --deploys "}fails: ${app} keeps running`;
}

function adviceFor(needed: NeededProgram, release: ReleaseState, cluster: ClusterTraits): Remark[] {
  const { input } = release;
  const program = input.programs.find(({ plan }) => plan.name === needed.program);
  const effects = needed.members.flatMap(({ ifFails }) => ifFails ?? []);
  if (program === undefined || effects.length === 0) return [];
  if (hasCopies(input.programs)) return effects.includes("stops") ? [copiesAdvice(release)] : [];
  const title = `${needed.app}/${needed.program}`;
  const advice = input.holders?.length
    ? volumeAdvice(release, cluster)
    : placementAdvice(title, program, release);
  const { http } = program.plan;
  if (http && !http.forward && (effects.includes("pauses") || release.standby)) {
    advice.push(
      canForward(http)
        ? `Give ${title} "domain" or "forward": true in "http", or a move changes its address`
        : `Only the member that runs ${title} can serve its "http", so a move changes its address`,
    );
  }
  return advice;
}

function copiesAdvice({ application: { name, volumes = {} } }: ReleaseState): string {
  return Object.values(volumes).some(({ copies = 0 }) => copies >= 3)
    ? `${name} can fail over only once three copies are ready: see muster volume list ${name}`
    : `Give the volume of ${name} "copies": 3, or for PostgreSQL run ` +
      `muster postgres update ${name} --copies 3`;
}

function volumeAdvice(release: ReleaseState, cluster: ClusterTraits): Remark[] {
  const { application: { name }, standby } = release;
  if (cluster.usesEtcd) return [`Give the volumes of ${name} a shared "source"`];
  if (canTakeOver(release)) return [];
  const needs = missingForStandby(release, cluster);
  if (standby === undefined) {
    const line = `Add "standby": true to ${name}, for a second copy that takes over`;
    const text = needs.length === 0 ? line : `${line}; that needs ${needsText(needs)}`;
    return [{ code: "STANDBY_MISSING", needs, text }];
  }
  if (needs.length > 0) return [`The standby of ${name} needs ${needsText(needs)}`];
  if (standby.state === "filling" && standby.problem === undefined) {
    return [fillingText(name, standby)];
  }
  const why = standby.state === "ready" ? "its standby lacks the release" : standbyText(standby);
  return [`${name} is not protected now: ${why}. See muster volume list ${name}`];
}

/** What a standby needs to take over, and the cluster lacks. */
function missingForStandby({ input }: ReleaseState, cluster: ClusterTraits): StandbyNeed[] {
  const { members, holders = [], drained, programs } = input;
  const voters = members.filter(({ isTrusted }) => isTrusted);
  const others = holderCandidates(input).filter((id) =>
    !holders.includes(id) && !drained.includes(id)
  );
  const hasSecond = voters.some(({ id, presence }) => others.includes(id) && presence === "up");
  const missing: StandbyNeed[] = cluster.isolates ? [] : ["isolate"];
  if (!voters.some(({ id }) => holders.includes(id))) missing.push("voting-holder");
  if (holders.some((id) => cluster.critical.includes(id))) missing.push("three-voters");
  if (!hasSecond) missing.push(secondMember(programs));
  return missing;
}

function placementAdvice(title: string, program: Placeable, { input }: ReleaseState): Remark[] {
  if (availableFor(input, program).length > 1) {
    const text = `Give ${title} "replicas": 2, if two can run at once`;
    return program.replicas === 1 ? [{ code: "REPLICA_MISSING", text }] : [];
  }
  const member = needsText([secondMember([program])]);
  if (hasTags(program)) return [`${title} needs ${member}`];
  return [{ code: "MEMBER_MISSING", text: `Programs need ${member}` }];
}

/** The kind of member that could take these programs over. */
function secondMember(programs: readonly Placeable[]): StandbyNeed {
  return programs.some(hasTags) ? "tagged-member" : "second-member";
}

function hasTags({ on }: Placeable): boolean {
  return Object.keys(writtenTags(on)).length > 0;
}
