/**
 * A handover is a planned move of an application to its standby, which loses no writes.
 *
 * In the step `prepare`, the holder (the member that has the volumes) sends a round (a copy of
 * their files) while the programs run. In the step `stop`, it stops them, gives up its lease and
 * sends a last round. The two members then swap their roles. Each step raises the record's
 * `barrier`, and a round that reports that barrier is known to have begun after the step did.
 */
import { type AppRecord, type NamedMember, rolloutOf, type StandbyRecord } from "../../records.ts";
import { HANDOVER_STOP_MS, HOLDER_LEASE_MS } from "../limits.ts";
import { promote, withMember, withStandby } from "./changes.ts";
import { confirmedRound } from "./lease.ts";
import { isHolderWorking, type StandbyObserved } from "./observed.ts";

/** Starts a handover to `target`, which first becomes the standby if it is not. */
export function startHandover(
  record: AppRecord,
  standby: StandbyRecord,
  target: NamedMember,
  cause: "drain" | "move",
): AppRecord {
  const isStandby = target.id === standby.member?.id;
  const placed = isStandby ? standby : withMember(standby, target);
  const handover = {
    step: "prepare",
    cause,
    displaced: isStandby ? undefined : standby.member,
  } as const;
  return withStandby(record, { ...placed, handover, failure: undefined });
}

/** Ends a handover without a promotion. The programs start again on the holder. */
export function failHandover(record: AppRecord, standby: StandbyRecord, why: string): AppRecord {
  // If the target has no round yet, the standby that it displaced gets its role back.
  const displaced = standby.hasRound ? undefined : standby.handover?.displaced;
  const placed = displaced === undefined ? standby : withMember(standby, displaced);
  return withStandby(record, { ...placed, handover: undefined, failure: why });
}

/** The member that a drained holder would hand over to: the standby, if that can take it. */
export function drainTarget(
  { member }: StandbyRecord,
  observed: StandbyObserved,
): NamedMember | undefined {
  const candidates = observed.candidates();
  return candidates.find(({ id }) => id === member?.id) ?? candidates[0];
}

/** Starts a handover from a drained holder, and takes any handover one step further. */
export function stepHandover(
  record: AppRecord,
  standby: StandbyRecord,
  observed: StandbyObserved,
): AppRecord {
  const { holder, member, handover, barrier, failover, isInSync } = standby;
  if (handover === undefined || member === undefined) return followDrain(record, standby, observed);
  const obstacle = obstacleOf(standby, member, observed);
  if (obstacle !== undefined) return failHandover(record, standby, obstacle);
  const { report, wallTime } = observed;
  const round = confirmedRound(standby, report);
  const isConfirmed = round?.barrier === barrier;
  if (!observed.host(member.id).hasRelease) return record;
  if (handover.step === "prepare") {
    // A failed round does not stop the handover: it may have failed only because the programs write
    // too much, and the next step stops them.
    const hasTried = isConfirmed || report?.failure?.barrier === barrier;
    if (!hasTried || report?.hasCommands) return record;
    return withStandby(record, { ...standby, handover: { ...handover, step: "stop" } });
  }
  // At this barrier, the holder begins a round only once it has given up its lease.
  if (!isConfirmed) return record;
  const handedOver = { at: wallTime, round: round.number };
  const swapped = { member: holder, hasRound: true, isEligible: true, handedOver, failover };
  // Both members have the same files, and the new holder begins by holding responses.
  return promote(record, standby, member, { ...swapped, isInSync });
}

/**
 * Starts a handover if the holder is drained. After a failure it waits for another `muster drain`,
 * since each attempt stops the programs.
 */
function followDrain(
  record: AppRecord,
  standby: StandbyRecord,
  observed: StandbyObserved,
): AppRecord {
  const isWanted = observed.host(standby.holder.id).isDrained && standby.failure === undefined;
  const isBusy = rolloutOf(record) || standby.migration === "running" || standby.takeover ||
    observed.report?.hasCommands;
  if (!isWanted || isBusy || !isHolderWorking(standby, observed)) return record;
  const target = drainTarget(standby, observed);
  return target === undefined ? record : startHandover(record, standby, target, "drain");
}

/** Why a handover cannot go on. */
function obstacleOf(
  { holder, handover, barrier }: StandbyRecord,
  target: NamedMember,
  { host, report, silentMs, waitedMs }: StandbyObserved,
): string | undefined {
  const isStopped = handover?.step === "stop";
  const { isPresent, isDrained } = host(holder.id);
  if (silentMs >= HOLDER_LEASE_MS || !isPresent) return `${holder.name} is down or silent`;
  if (report?.loss) return `the files on ${holder.name} ${report.loss}`;
  if (!host(target.id).isPresent) return `${target.name} is down or silent`;
  const unfit = host(target.id).unfit;
  if (unfit !== undefined) return `${target.name} cannot run the programs: ${unfit}`;
  if (handover?.cause === "drain" && !isDrained) return "the drain was undone";
  const failure = report?.failure?.barrier === barrier ? report.failure : undefined;
  if (failure !== undefined && (isStopped || !failure.hasBegun)) return failure.message;
  return isStopped && waitedMs >= HANDOVER_STOP_MS ? "the last round is stuck" : undefined;
}
