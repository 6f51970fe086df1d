/**
 * A takeover is a failover to the standby after the holder (the member that has the volumes) has
 * failed. It loses the writes since the standby's last round (its copy of the files). If
 * the standby is in sync, no response has acknowledged any of them.
 *
 * The master first stops renewing the holder's lease, and promotes the standby only once that lease
 * has expired. So the programs never run on both members.
 */
import type { Millis } from "../../../../base/core/mod.ts";
import { RESTART_GRACE_MS } from "../../limits.ts";
import type { AppRecord, StandbyRecord } from "../../records.ts";
import { LEASE_EXPIRY_MS } from "../limits.ts";
import { generationOf, liveOptions, promote, takesOver, withStandby } from "./changes.ts";
import { confirmedRound } from "./lease.ts";
import type { StandbyObserved } from "./observed.ts";

/** Starts a takeover. From now on, the master refuses to renew the holder's lease. */
export function startTakeover(
  record: AppRecord,
  standby: StandbyRecord,
  takeover: "automatic" | "commanded",
): AppRecord {
  return withStandby(record, { ...standby, takeover, handover: undefined, failure: undefined });
}

/** Starts a takeover when the holder has failed, and ends it when the last lease has expired. */
export function stepTakeover(
  record: AppRecord,
  standby: StandbyRecord,
  observed: StandbyObserved,
): AppRecord {
  const { holder, member, takeover, isInSync, needsAdoption } = standby;
  const isAutomatic = takesOver(record, standby);
  const obstacle = promotionObstacle(standby, observed);
  if (takeover === undefined) {
    const hasFailed = observed.report?.loss !== undefined ||
      observed.silentMs + LEASE_EXPIRY_MS >= toleratedSilenceMs(record, standby, observed);
    if (!hasFailed || !isAutomatic || needsAdoption || obstacle !== undefined) return record;
    if (!hasLostRounds(standby, observed)) return startTakeover(record, standby, "automatic");
    return withStandby(record, { ...standby, isEligible: false, isInSync: undefined });
  }
  if (observed.waitedMs < LEASE_EXPIRY_MS) return record;
  const round = observed.stored?.round;
  const isAllowed = takeover === "commanded" || (isAutomatic && !hasLostRounds(standby, observed));
  if (obstacle !== undefined || !isAllowed || member === undefined || round === undefined) {
    const failure = takeover === "commanded" ? obstacle : undefined;
    return withStandby(record, { ...standby, takeover: undefined, failure });
  }
  const { wallTime: at } = observed;
  const loss = observed.report?.loss;
  const failover = {
    at,
    from: holder.name,
    to: member.name,
    lostSince: round.capturedAt,
    ...isInSync && !needsAdoption && !hasLostRounds(standby, observed) && { wasInSync: isInSync },
    ...loss && { loss },
  };
  return promote(record, standby, member, { hasRound: false, isEligible: false, failover });
}

/** Why not even a command can promote the standby now. */
export function promotionObstacle(
  { member, volumes, hasRound }: StandbyRecord,
  { host, stored }: StandbyObserved,
): string | undefined {
  if (member === undefined) return "there is no standby";
  const { isPresent, unfit, hasRelease } = host(member.id);
  if (!isPresent || stored === undefined) return `${member.name} does not answer`;
  const isComplete = generationOf(stored.round?.volumes ?? {}) === generationOf(volumes);
  if (!hasRound || !isComplete) return `${member.name} has no complete copy of all the volumes`;
  if (unfit !== undefined) return `${member.name} cannot run the programs: ${unfit}`;
  return hasRelease ? undefined : `${member.name} does not have the live release yet`;
}

/** Whether the standby lacks a round that it has confirmed, as after a restore of its disk. */
function hasLostRounds(standby: StandbyRecord, { report, stored }: StandbyObserved): boolean {
  return (stored?.round?.number ?? 0) < (confirmedRound(standby, report)?.number ?? 0);
}

/**
 * For how long the holder may be silent before the standby takes over. A holder that is probably
 * rebooting gets longer.
 */
function toleratedSilenceMs(
  record: AppRecord,
  { holder }: StandbyRecord,
  { host, report, stored }: StandbyObserved,
): Millis {
  const afterMs = liveOptions(record)?.afterMs ?? Infinity;
  const haveAllRestarted = report === undefined && !stored?.hasHeardHolder;
  const isRebooting = host(holder.id).hasLeft || haveAllRestarted;
  return isRebooting ? Math.max(afterMs, RESTART_GRACE_MS) : afterMs;
}
