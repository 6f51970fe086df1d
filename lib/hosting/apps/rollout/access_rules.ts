/**
 * A member that a rollout misses keeps serving its old release, since it must work without a
 * master. Reverting the others would protect nobody, so a release with a new access rule goes live
 * all the same. Its rollout names such members as *unguarded*, and the command fails.
 */
import type { NodeId } from "../../../base/core/mod.ts";
import { jsonEquals } from "../../../cluster/state/store/mod.ts";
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
import type { AppReport } from "./assignments.ts";

/** What a member last told this master; `undefined` if it has been removed. */
export type StatusOf = (
  id: NodeId,
) => { readonly tags: Tags; readonly report: AppReport | undefined } | undefined;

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

function hasNewRule(record: AppRecord, { from, to }: Rollout): boolean {
  const before = sitesOf(record, from);
  return sitesOf(record, to).some((site) => {
    const old = before.find(({ plan }) => plan.name === site.plan.name);
    const oldRules = old ? rulesOf(old) : [];
    return rulesOf(site).some((rule, at) => rule && !jsonEquals(rule, oldRules[at] ?? null));
  });
}

function rulesOf({ plan: { http } }: AppProgram) {
  const { allowFrom, basicAuth = null, forwardAuth } = http ?? {};
  return [allowFrom ? [...allowFrom] : null, basicAuth, forwardAuth?.url ?? null];
}

/** A replica that was replaced while its member was away may still be running there. */
function mayServe(record: AppRecord, { id }: RolloutMember, statusOf: StatusOf): boolean {
  const status = statusOf(id);
  if (status === undefined) return false;
  const { tags, report } = status;
  const hasHolder = holdersOf(record, releaseOf(record, record.live)?.application).length > 0;
  return sitesOf(record, record.live).some((site) =>
    isPlaced(site, { id, tags }, placementOf(record, record.live)) ||
    (report === undefined
      ? !hasHolder && isEligible(site, tags)
      : report.programs?.some(({ name }) => name === site.plan.name))
  );
}

function sitesOf(record: AppRecord, target: Target | null): AppProgram[] {
  const application = releaseOf(record, target)?.application;
  return application ? programsOf(application).filter(({ plan }) => plan.http) : [];
}
