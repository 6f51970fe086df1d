/**
 * Describes a standby for operators: its state, the age of its files, and what to do if it could
 * not take over from the holder (the member that has the volumes).
 */
import { formatMebibytes } from "../../../../base/core/mod.ts";
import { hasImageUsers } from "../../config/mod.ts";
import type { StandbyView } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf, type StandbyRecord } from "../../records.ts";
import { HOLDER_LEASE_MS, STAYS_BEHIND_MS } from "../limits.ts";
import { UNWRITABLE } from "../messages.ts";
import { canAllSync, currentStandby, liveOptions, takesOver } from "./changes.ts";
import { confirmedRound } from "./lease.ts";
import type { StandbyObserved } from "./observed.ts";
import { promotionObstacle } from "./takeover.ts";

type SyncView = Pick<StandbyView, "isInSync" | "staysBehind">;

/** Describes the standby of an application whose live release asks for one. */
export function standbyView(record: AppRecord, observed: StandbyObserved): StandbyView | undefined {
  const options = liveOptions(record);
  if (options === undefined) return undefined;
  const standby = currentStandby(record);
  const sync = options.wait ? syncOf(record, standby, observed) : {};
  if (standby === undefined) {
    return { member: null, state: "filling", ageMs: null, pausedMs: null, ...sync };
  }
  const { member = null, failover } = standby;
  const round = confirmedRound(standby, observed.report);
  const capturedAt = observed.stored?.round?.capturedAt;
  // Without a report from the holder, the age compares two machines' clocks, and may be off.
  const storedAgeMs = capturedAt === undefined ? null : Math.max(0, observed.wallTime - capturedAt);
  const state = stateOf(record, standby, observed);
  const problem = problemOf(record, standby, state, observed) ?? syncProblemOf(sync, observed);
  const isPromotable = hasHolderFailed(observed) && !takesOver(record, standby) &&
    !standby.takeover &&
    !standby.needsAdoption && promotionObstacle(standby, observed) === undefined;
  return {
    member,
    state,
    ageMs: round === undefined ? storedAgeMs : Math.round(round.ageMs + observed.silentMs),
    pausedMs: round?.pausedMs ?? null,
    ...sync,
    ...problem && { problem },
    ...isPromotable && { isPromotable },
    ...failover && { failover },
  };
}

function syncOf(
  record: AppRecord,
  standby: StandbyRecord | undefined,
  { waitedMs }: StandbyObserved,
): SyncView {
  const isInSync = standby?.isInSync === true && !standby.needsAdoption;
  const isExpected = standby?.hasRound && canAllSync(record, standby);
  const staysBehind = !isInSync && isExpected && waitedMs >= STAYS_BEHIND_MS;
  return { isInSync, ...staysBehind && { staysBehind } };
}

/** What keeps a standby behind or makes responses slow, and the setting that would help. */
function syncProblemOf(
  { isInSync, staysBehind }: SyncView,
  observed: StandbyObserved,
): string | undefined {
  const file = observed.report?.slowFile;
  if (isInSync === undefined || hasHolderFailed(observed) || !(file || staysBehind)) return;
  const cause = file
    ? `copying ${JSON.stringify(file.path)} (${formatMebibytes(file.bytes)})`
    : "a slow or failed round";
  return `${cause} ${isInSync ? "has made responses slow" : "keeps it from being in sync"}. If ` +
    'that lasts, keep large files that change elsewhere, or set "standby": {"wait": false}';
}

function hasHolderFailed({ report, silentMs }: StandbyObserved): boolean {
  return report?.loss !== undefined || silentMs >= HOLDER_LEASE_MS;
}

function stateOf(
  record: AppRecord,
  standby: StandbyRecord,
  observed: StandbyObserved,
): StandbyView["state"] {
  const { member, takeover, needsAdoption, hasRound, migration } = standby;
  const isAutomatic = takesOver(record, standby);
  if (takeover !== undefined) return "taking-over";
  if (needsAdoption || (observed.report?.loss && !isAutomatic)) return "undecided";
  if (member === undefined) return observed.candidates().length > 0 ? "filling" : "unplaced";
  if (!observed.host(member.id).isPresent) return "away";
  if (isAutomatic) return "ready";
  // After a handover, the old holder's files count as a round, but the new holder has sent none.
  const isJustHandedOver = standby.handedOver !== undefined && !hasHolderFailed(observed) &&
    confirmedRound(standby, observed.report) === undefined;
  return hasRound && migration === undefined && !isJustHandedOver ? "behind" : "filling";
}

function problemOf(
  record: AppRecord,
  standby: StandbyRecord,
  state: StandbyView["state"],
  observed: StandbyObserved,
): string | undefined {
  const { holder, member, volumes, needsAdoption, migration } = standby;
  const { report } = observed;
  const title = `${record.name}/${Object.keys(volumes)[0]}`;
  const adopt = `muster volume adopt ${title}`;
  if (state === "taking-over") return undefined;
  if (needsAdoption) {
    return "the cluster's state has gone back, so it does not know which copy is the latest: " +
      `choose one with ${adopt} NODE`;
  }
  if (hasHolderFailed(observed)) {
    const failure = report?.loss
      ? `the files on ${holder.name} ${report.loss}`
      : `${holder.name} does not answer`;
    const obstacle = promotionObstacle(standby, observed);
    const rescue = report?.loss === UNWRITABLE
      ? `. While the files can be read, muster volume move ${title} NODE loses nothing`
      : "";
    if (obstacle !== undefined) return `${failure}, and ${obstacle}${rescue}`;
    if (takesOver(record, standby)) return undefined;
    const lag = standby.isEligible ? "is not in sync" : "may be too far behind";
    const doubt = migration ? "may lack what migrate wrote" : lag;
    return `${failure}, and the standby ${doubt}: to promote it and lose the later ` +
      `writes, run ${adopt} ${member?.name}${rescue}`;
  }
  if (state === "unplaced") {
    const live = releaseOf(record, record.live)?.application;
    const flag = hasImageUsers(live) ? "--user-pool" : "--isolate";
    return `it needs another member that may vote, has ${flag}, matches "on" and is not drained`;
  }
  if (state === "away") return `${member?.name} is down or silent`;
  return report?.failure?.message;
}
