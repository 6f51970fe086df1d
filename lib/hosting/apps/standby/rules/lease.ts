/**
 * What the master does when a holder (the member that has an application's volumes) asks to renew
 * its lease, without which it may run no program on them. The request reports the last round: the
 * copy of the files that the standby has confirmed.
 */
import type { NodeId } from "../../../../base/core/mod.ts";
import {
  type AppRecord,
  holdersOf,
  releaseOf,
  rolloutOf,
  type StandbyRecord,
  type Target,
} from "../../records.ts";
import { HOLDER_LEASE_MS } from "../limits.ts";
import type { ConfirmedRound, HolderReport } from "../messages.ts";
import { canAllSync, currentStandby, generationOf, liveOptions, withStandby } from "./changes.ts";

/** The reported round, if it is of this generation and on this standby. */
export function confirmedRound(
  { member, volumes }: StandbyRecord,
  report: HolderReport | undefined,
): ConfirmedRound | undefined {
  const round = report?.round;
  const isOurs = round?.generation === generationOf(volumes) && round.member === member?.id;
  return isOurs ? round : undefined;
}

/**
 * Applies the holder's report: it cancels a takeover, and decides whether the standby is *eligible*
 * for an automatic failover. The result must be committed before the lease is granted: an eligible
 * standby then never lacks more than `maxLossMs` of writes, and no clocks are compared.
 */
export function afterReport(record: AppRecord, report: HolderReport): AppRecord {
  if (report.loss || record.standby?.needsAdoption) return record;
  return followSync(followRounds(record, report), report);
}

/**
 * Records whether the standby is in sync. Once a report of `isInSync: false` has got the lease, the
 * holder releases responses without rounds. So that report always raises the barrier, which voids
 * any earlier `isInSync: true` that is still in flight.
 */
function followSync(record: AppRecord, report: HolderReport): AppRecord {
  const { standby } = record;
  // A holder repeats its report until it gets the lease, and at once after a change of the record.
  if (!standby || !mayHaveLease(record, standby.holder.id)) return record;
  if (report.isInSync === false) return withStandby(record, { ...standby, isInSync: undefined });
  const isProven = report.isInSync && confirmedRound(standby, report)?.barrier === standby.barrier;
  if (!isProven || standby.isInSync || !canAllSync(record, standby)) return record;
  return { ...record, standby: { ...standby, isInSync: true } };
}

function followRounds(record: AppRecord, report: HolderReport): AppRecord {
  const standby = currentStandby(record);
  const options = liveOptions(record);
  if (!standby || !options) return record;
  const round = confirmedRound(standby, report);
  const isRecent = round !== undefined && round.ageMs + HOLDER_LEASE_MS <= options.maxLossMs;
  if (standby.takeover !== undefined || (standby.isEligible && !isRecent)) {
    return withStandby(record, {
      ...standby,
      isEligible: standby.isEligible && isRecent,
      takeover: undefined,
      ...standby.takeover === "commanded" && { failure: `${standby.holder.name} has returned` },
    });
  }
  if (round?.barrier !== standby.barrier || standby.migration === "running") return record;
  if (standby.hasRound && standby.isEligible === isRecent && !standby.migration) return record;
  const confirmed = { ...standby, hasRound: true, isEligible: isRecent, migration: undefined };
  return { ...record, standby: confirmed };
}

/** Whether a member may run processes on the volumes for another `HOLDER_LEASE_MS`. */
export function mayHaveLease(record: AppRecord, member: NodeId): boolean {
  const holdsAll = (target: Target | null): boolean => {
    const holders = holdersOf(record, releaseOf(record, target)?.application);
    return holders.length === 1 && holders[0]?.id === member;
  };
  const { standby, live } = record;
  // The rollout that adds or removes `standby` needs leases too.
  if (!standby) return holdsAll(live) || holdsAll(rolloutOf(record)?.to ?? null);
  if (standby.takeover !== undefined || standby.needsAdoption) return false;
  return standby.holder.id === member && holdsAll(live);
}
