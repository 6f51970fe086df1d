/**
 * Describes an application's *standby*, the second copy of its volumes, so that commands and alerts
 * use the same words. The *holder* is the member that has the volumes in use. In a failover the
 * standby takes its place, and the old holder later keeps its files as a *previous copy*.
 */
import { formatAge, isoTime } from "../../../base/core/mod.ts";
import { compareAdvice } from "./comparison.ts";
import { keptCauseOf } from "./kept_rounds.ts";
import type {
  PreviousCopyView,
  StandbyFailover,
  StandbyView,
  VolumeCopyView,
  VolumeView,
} from "./volume_views.ts";

const STATES: Readonly<Record<StandbyView["state"], string>> = {
  "ready": "is ready",
  "filling": "is being filled, and cannot take over yet",
  "behind": "is too far behind to take over by itself",
  "away": "is unreachable",
  "unplaced": "has no member",
  "taking-over": "is taking over",
  "undecided": "waits for a command",
};

/** What `wait` promises and what it leaves out, as two sentences. */
export const WAIT_TEXT: string = "Responses to POST, PUT, PATCH and DELETE wait for the standby, " +
  "so a failover loses no acknowledged write. That does not cover the latest writes of jobs and " +
  "WebSockets, those through tcp ports, or data in memory";

/** A standby's member, state and age, as a clause. */
export function standbyText(view: StandbyView): string {
  const { member, state, ageMs, awaitsHosts, isInSync } = view;
  const standby = isInSync === undefined ? "the asynchronous standby" : "the standby";
  if (awaitsHosts) return `${standby} follows when hosts join`;
  const place = member === null ? "" : ` on ${member.name}`;
  const age = ageMs === null ? "" : ` (${formatAge(ageMs)} old)`;
  return `${standby}${place} ${syncText(view) ?? STATES[state] ?? `is ${state}`}${age}`;
}

/** A standby's state in a word or two, for a table. */
export function standbyStateText({ state, isInSync }: StandbyView): string {
  return state === "ready" && isInSync ? "in sync" : state;
}

function syncText({ state, isInSync }: StandbyView): string | undefined {
  if (state === "ready" && isInSync) return "is in sync, and has every acknowledged write";
  if (isInSync !== false || (state !== "ready" && state !== "behind")) return undefined;
  const takeover = state === "ready" ? "within maxLossMs" : "only by a command";
  return `is behind: it may lack acknowledged writes, and takes over ${takeover}`;
}

/** What a failover may have lost, as a sentence. */
export function failoverText(app: string, failover: StandbyFailover): string {
  const { from, to, lostSince, wasInSync, loss } = failover;
  const cause = loss === undefined ? "" : `. The cause was that the files on ${from} ${loss}`;
  const writes = wasInSync
    ? "no acknowledged write was lost. Other writes, such as those of jobs and WebSockets,"
    : "writes";
  return `${app} has failed over from ${from} to its standby on ${to}: ${writes} since ` +
    `${isoTime(lostSince)} may be missing, and so may data that its programs had not saved${cause}`;
}

/** The files that the old holder set aside when it returned after the last failover. */
export interface ReturnedCopy extends PreviousCopyView {
  /** When they were set aside, in Unix milliseconds. */
  readonly at: number;
  /** A sentence that says how to get the missing writes from them. */
  readonly text: string;
}

/** Finds the old holder's files among a volume's previous copies. */
export function returnedCopyOf(volume: VolumeView): ReturnedCopy | undefined {
  const { standby, pastFailover, previousCopies = [] } = volume;
  const { from, lostSince = Infinity } = standby?.failover ?? pastFailover ?? {};
  // The time in the copy's id and `lostSince` are comparable: both are by the old holder's clock.
  const copy = previousCopies.findLast(({ member, id }) =>
    member.name === from && keptCauseOf(id) === undefined && timeOfCopyId(id) >= lostSince
  );
  return copy && { ...copy, at: timeOfCopyId(copy.id), text: missedWritesText(volume, copy) };
}

/** A sentence that says how to get the writes that a failover missed from the old holder's files. */
export function missedWritesText(
  { app, name, standby, pastFailover }: VolumeView,
  copy: Pick<VolumeCopyView, "member"> & { readonly id?: string },
): string {
  const writes = (standby?.failover ?? pastFailover)?.wasInSync
    ? "unacknowledged writes"
    : "writes";
  return `${copy.member.name} may have ${writes} to ${app}/${name} that the standby missed: ` +
    compareAdvice(`${app}/${name}`, copy.member.name, copy.id);
}

/**
 * The old holder's files, if it has not set them aside: its disk refuses that, or the application
 * had no standby any more when it returned.
 */
export function leftCopyOf(volume: VolumeView): VolumeCopyView | undefined {
  const { standby, pastFailover, copies, movedAt } = volume;
  const { from } = standby?.failover ?? pastFailover ?? {};
  // A later move leaves an old copy too, which lacks nothing.
  if (movedAt !== undefined) return undefined;
  return copies.find(({ member, state }) => member.name === from && state === "old");
}

/** The time in the id of a previous copy, in Unix milliseconds; `NaN` if it is undated. */
export function timeOfCopyId(id: string): number {
  return Date.parse(id.replace(/^(\d{4})(..)(..T..)(..)(..Z).*/, "$1-$2-$3:$4:$5"));
}

/** Whether the files in use are reachable. Otherwise any other copy may be the last one. */
export function hasCurrentCopy({ copies, replication }: VolumeView): boolean {
  return replication?.copies.some(({ role, isReady }) => role === "primary" && isReady) ??
    copies.some(({ state }) => state === "current");
}
