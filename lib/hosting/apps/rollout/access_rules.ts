/**
 * A member that a rollout misses keeps serving its old release, since it must work without a
 * master. Reverting the others would protect nobody, so a release with a new access rule goes live
 * all the same. Its rollout names such members as *unguarded*, and the command fails.
 */
import type { Json, NodeId } from "../../../base/core/mod.ts";
import { jsonEquals } from "../../../cluster/state/store/mod.ts";
import type { HttpOptions } from "../../workers/mod.ts";
import { type AppProgram, programsOf } from "../config/mod.ts";
import { isEligible, isPlaced, type Tags } from "../placement/mod.ts";
import type { RolloutMember } from "../protocol/mod.ts";
import {
  type AppRecord,
  holdersOf,
  placementOf,
  releaseOf,
  type Rollout,
  type Target,
} from "../records.ts";
import { type Guard, GUARDS, sitesOf, successorOf } from "../site_successors.ts";
import type { AppReport } from "./assignments.ts";

/** What a member last told this master; `undefined` if it has been removed. */
export type StatusOf = (
  id: NodeId,
) => { readonly tags: Tags; readonly report: AppReport | undefined } | undefined;

/** A web program, with the versions of its release's secrets. */
interface Served extends Pick<Target, "secrets"> {
  readonly name: string;
  readonly http: HttpOptions;
}

/**
 * The names of the members that a rollout leaves unguarded. A member that only forwards never is,
 * because the one that serves checks each request again.
 */
export function unguardedMembers(
  record: AppRecord,
  rollout: Rollout,
  statusOf: StatusOf,
): string[] {
  const earlier = stillUnguarded(record, statusOf);
  const isStricter = hasNewRule(record, rollout);
  return rollout.members.filter((member) =>
    member.state !== "switched" &&
    (earlier.includes(member.name) || (isStricter && mayServe(record, member, statusOf)))
  ).map(({ name }) => name);
}

/** Those that the live release's rollout has left unguarded, and that have not caught up. */
export function stillUnguarded(record: AppRecord, statusOf: StatusOf): string[] {
  const { members = [], unguarded } = record.rollouts.find(({ step }) => step === "done") ?? {};
  return members.filter(({ id, name }) => {
    const status = unguarded?.includes(name) ? statusOf(id) : undefined;
    return status !== undefined && status.report?.release !== record.live?.release;
  }).map(({ name }) => name);
}

/** Whether a program, or a URL that another program takes over, gets a rule that it lacked. */
function hasNewRule(record: AppRecord, { from, to }: Rollout): boolean {
  const before = servedBy(record, from);
  const after = servedBy(record, to);
  const sites = [...before, ...after].flatMap(sitesOf);
  return GUARDS.some((guard) => {
    const isNew = (old: Served | undefined, next: Served | undefined) =>
      next?.http[guard] !== undefined && !jsonEquals(ruleOf(guard, next), ruleOf(guard, old));
    const hasNewRuleAt = (site: HttpOptions) => {
      const old = successorOf(site, guard, before);
      return old !== undefined && isNew(old, successorOf(site, guard, after));
    };
    return after.some((next) => isNew(before.find(({ name }) => name === next.name), next)) ||
      sites.some(hasNewRuleAt);
  });
}

/** All that decides whom a guard admits. */
function ruleOf(guard: Guard, served: Served | undefined): Json {
  if (served?.http[guard] === undefined) return null;
  const { basicAuth = "", allowFrom = [], forwardAuth, trustedProxies = [] } = served.http;
  if (guard === "basicAuth") return [basicAuth, served.secrets[basicAuth] ?? 0];
  // The other two go by the visitor's address, which those proxies may name.
  return [guard === "allowFrom" ? [...allowFrom] : forwardAuth?.url ?? null, [...trustedProxies]];
}

function servedBy(record: AppRecord, target: Target | null): Served[] {
  return webProgramsOf(record, target).flatMap(({ plan: { name, http } }) =>
    http && target ? { name, http, secrets: target.secrets } : []
  );
}

/** A replica that was replaced while its member was away may still be running there. */
function mayServe(record: AppRecord, { id }: RolloutMember, statusOf: StatusOf): boolean {
  const status = statusOf(id);
  if (status === undefined) return false;
  const { tags, report } = status;
  const hasHolder = holdersOf(record, releaseOf(record, record.live)?.application).length > 0;
  return webProgramsOf(record, record.live).some((site) =>
    isPlaced(site, { id, tags }, placementOf(record, record.live)) ||
    (report === undefined
      ? !hasHolder && isEligible(site, tags)
      : report.programs?.some(({ name }) => name === site.plan.name))
  );
}

function webProgramsOf(record: AppRecord, target: Target | null): AppProgram[] {
  const application = releaseOf(record, target)?.application;
  return application ? programsOf(application).filter(({ plan }) => plan.http) : [];
}
