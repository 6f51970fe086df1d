/**
 * Fails a rollout that would be unsafe because the application has a *standby* (a second copy of
 * its volumes, which can take over), and its *holder* (the member that has the volumes) is down.
 */
import { defaultVolumesOf, standbyOptionsOf } from "../config/mod.ts";
import type { RolloutMember } from "../protocol/mod.ts";
import { type AppRecord, holdersOf, releaseOf, type Rollout } from "../records.ts";

/**
 * Why a rollout must not begin to switch members to its release; `undefined` if it may. A release
 * without `standby`, or with other volumes, makes the standby's files unusable, and one without
 * `wait` ends "in sync". If the holder is not among the `ready` members, that would prevent the
 * failover.
 */
export function obstacleToEndingStandby(
  record: AppRecord,
  { to }: Rollout,
  ready: readonly RolloutMember[],
): string | undefined {
  const { standby } = record;
  if (!standby?.isEligible || ready.some(({ id }) => id === standby.holder.id)) return undefined;
  const application = releaseOf(record, to)?.application;
  const options = standbyOptionsOf(application);
  const isKept = options !== undefined && (options.wait || !standby.isInSync) &&
    defaultVolumesOf(application).join() === Object.keys(standby.volumes).sort().join();
  if (isKept) return undefined;
  return `${standby.holder.name} has the volumes and is away, and this release would end their ` +
    "standby: try again after the failover";
}

/** Why a release with `standby` must not become live, although every member has had its turn. */
export function obstacleToGoingLive(
  record: AppRecord,
  { kind, to, members }: Rollout,
): string | undefined {
  const application = releaseOf(record, to)?.application;
  if (kind === "secrets" || application?.standby === undefined) return undefined;
  const [holder, ...others] = holdersOf(record, application);
  if (others.length > 0) {
    return "The standby took over without a volume that this release adds: bring that to the " +
      "others with muster volume move, and try again";
  }
  const hasSwitched = members.some(({ id, state }) => id === holder?.id && state === "switched");
  // The holder must have run a new release. Otherwise a failover would start an untested one.
  if (hasSwitched || kind !== "deploy") return undefined;
  return `${holder?.name} has the volumes, and was not up to switch to the release`;
}
