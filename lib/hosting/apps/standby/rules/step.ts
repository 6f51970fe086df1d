/**
 * The master's periodic decision about one application's standby: it applies the rules in order,
 * and stops at the first that changes the record.
 *
 * The *holder* is the member that has the volumes, and a *round* is one copy of their files, sent
 * to the standby. A standby is *eligible* if its round is recent enough for an automatic failover.
 */
import {
  type AppRecord,
  holdersOf,
  type NamedMember,
  releaseOf,
  rolloutOf,
  type StandbyRecord,
} from "../../records.ts";
import {
  DRAINED_STANDBY_REPLACE_MS,
  FAILING_STANDBY_REPLACE_MS,
  HOLDER_LEASE_MS,
  LEASE_EXPIRY_MS,
  STANDBY_REPLACE_MS,
} from "../limits.ts";
import {
  canAllSync,
  currentStandby,
  liveMarkers,
  liveOptions,
  releasesInUse,
  withMember,
  withStandby,
} from "./changes.ts";
import { stepHandover } from "./handover.ts";
import { isHolderWorking, type StandbyHost, type StandbyObserved } from "./observed.ts";
import { stepTakeover } from "./takeover.ts";

/**
 * Returns the record with the next change of its standby, or the same record if none is due. The
 * master must call this for every version of a record before it advances a rollout.
 */
export function stepStandby(record: AppRecord, observed: StandbyObserved): AppRecord {
  if (!isWanted(record)) return withoutStandby(record);
  const standby = currentStandby(record);
  if (standby === undefined) return beginGeneration(record, observed);
  for (const rule of [followReleases, followMigration, stepHandover, stepTakeover, chooseMember]) {
    const next = rule(record, standby, observed);
    if (next !== record) return next;
  }
  return record;
}

/**
 * Whether a deploy should wait until the standby has what `migrate` wrote. If no such round can be
 * expected, the deploy continues. That is safe, because the standby stays ineligible.
 */
export function awaitsRound(record: AppRecord, observed: StandbyObserved): boolean {
  const { migration, member, barrier } = currentStandby(record) ?? {};
  const { step, canceledBy } = rolloutOf(record) ?? {};
  if (migration !== "ended" || member === undefined || step !== "declare" || canceledBy) {
    return false;
  }
  const { host, report, silentMs, waitedMs } = observed;
  const isHopeless = !host(member.id).isPresent || silentMs >= HOLDER_LEASE_MS ||
    report?.loss !== undefined || report?.failure?.barrier === barrier;
  return !isHopeless && waitedMs < (liveOptions(record)?.maxLossMs ?? 0);
}

/**
 * Whether the application should have a standby. The processes of a release without `standby` have
 * no lease, so the standby ends as soon as a rollout may start one of them on the volumes.
 */
function isWanted(record: AppRecord): boolean {
  return releasesInUse(record).every((application) => application?.standby !== undefined);
}

function withoutStandby(record: AppRecord): AppRecord {
  if (!record.standby) return record;
  const { failover: pastFailover } = record.standby;
  return { ...record, standby: null, ...pastFailover && { pastFailover } };
}

/** Starts over with the volumes as they are recorded now, once they are all on one member. */
function beginGeneration(record: AppRecord, observed: StandbyObserved): AppRecord {
  const [holder, ...others] = holdersOf(record, releaseOf(record, record.live)?.application);
  const isMoving = Object.values(record.volumes ?? {}).some(({ movingTo }) => movingTo);
  if (holder === undefined || others.length > 0 || isMoving) return withoutPromotion(record);
  if (record.standby && mayStillWrite(record.standby, holder, observed)) {
    return withoutPromotion(record);
  }
  const { member, failover = record.pastFailover } = record.standby ?? {};
  const isKept = member !== undefined && member.id !== holder.id &&
    observed.host(member.id).isPresent;
  return withStandby(record, {
    holder,
    volumes: liveMarkers(record),
    member: isKept ? member : undefined,
    hasRound: false,
    isEligible: false,
    failover,
  });
}

/**
 * Whether the previous holder may still run programs. A restore or an adoption cannot stop a holder
 * that was removed from the cluster, so the master waits for its lease to expire.
 */
function mayStillWrite(
  { holder, needsAdoption }: StandbyRecord,
  successor: NamedMember,
  { host, silentMs, waitedMs }: StandbyObserved,
): boolean {
  // With `needsAdoption`, this cluster has never granted a lease.
  if (holder.id === successor.id || host(holder.id).isPresent || needsAdoption) return false;
  return Math.max(silentMs, waitedMs) < LEASE_EXPIRY_MS;
}

/**
 * Clears the handover, takeover and failure of a generation that has ended. A later command would
 * otherwise report them as its own result.
 */
function withoutPromotion(record: AppRecord): AppRecord {
  if (!record.standby) return record;
  const { handover, takeover, failure, ...standby } = record.standby;
  return (handover ?? takeover ?? failure) === undefined ? record : { ...record, standby };
}

/** Ends "in sync" before a release starts whose responses would not wait for all its writes. */
function followReleases(record: AppRecord, standby: StandbyRecord): AppRecord {
  if (!standby.isInSync || canAllSync(record, standby)) return record;
  return withStandby(record, { ...standby, isInSync: undefined });
}

/**
 * Makes the standby ineligible when `migrate` starts, and asks for a round when it ends. The new
 * release must not start on files from before its migration.
 */
function followMigration(record: AppRecord, standby: StandbyRecord): AppRecord {
  const isRunning = rolloutOf(record)?.step === "migrate" ||
    record.strayMigration?.node === standby.holder.id;
  if (isRunning === (standby.migration === "running")) return record;
  if (!isRunning) return withStandby(record, { ...standby, migration: "ended" });
  return { ...record, standby: { ...standby, isEligible: false, migration: "running" } };
}

/** Replaces a missing or failing standby, but only while the holder can fill a new one. */
function chooseMember(
  record: AppRecord,
  standby: StandbyRecord,
  observed: StandbyObserved,
): AppRecord {
  if (standby.handover || standby.takeover || !isHolderWorking(standby, observed)) return record;
  const current = standby.member && observed.host(standby.member.id);
  const isUseless = current?.unfit !== undefined || current?.silentMs === Infinity;
  const isRebooting = current?.isStarting || (current?.isDrained && current.hasLeft);
  const waitMs = isRebooting ? DRAINED_STANDBY_REPLACE_MS : STANDBY_REPLACE_MS;
  if (current !== undefined && !isUseless && current.silentMs < waitMs) {
    return replaceFailing(record, standby, current, observed);
  }
  const [next] = observed.candidates();
  if (next === undefined && !isUseless) return record;
  return withStandby(record, withMember(standby, next));
}

/**
 * Replaces a standby on which rounds keep failing. An eligible one stays, since it would still take
 * over and an empty one would not.
 */
function replaceFailing(
  record: AppRecord,
  standby: StandbyRecord,
  { failingMs }: StandbyHost,
  { candidates, host }: StandbyObserved,
): AppRecord {
  if (standby.isEligible || failingMs < FAILING_STANDBY_REPLACE_MS) return record;
  const next = candidates().find(({ id }) => !host(id).hasFailedRounds);
  return next === undefined ? record : withStandby(record, withMember(standby, next));
}
