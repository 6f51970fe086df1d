/** Derives the role and health of each *copy* (a member's replica of a volume) from reports. */
import type { NodeId } from "../../../base/core/mod.ts";
import type { CopyStatus } from "../../../base/wire/mod.ts";
import type { ProgramReport } from "../placement/mod.ts";
import type { CopyView } from "../protocol/mod.ts";
import type { AppRecord } from "../records.ts";
import { copiedVolume, copyId } from "./copy_set.ts";

/** What the master knows of a member. */
export interface CopyHost {
  /** Whether it is up and has not stopped reporting to the master. */
  readonly isPresent: boolean;
  /** The id of its current process; `undefined` until it has reported to this master. */
  readonly boot?: string | undefined;
  /** What it last reported about each application. */
  readonly reports?: readonly {
    readonly app: string;
    readonly problem?: string | undefined;
    readonly programs?: readonly ProgramReport[] | undefined;
  }[];
}

/**
 * The states of an application's copies, in the order of their numbers. Reports are matched by the
 * copy's id, so a report about a copy that has since been replaced is ignored.
 */
export function copyViews(
  record: AppRecord,
  hostOf: (id: NodeId) => CopyHost | undefined,
): CopyView[] {
  const [, volume] = copiedVolume(record) ?? [];
  if (volume === undefined) return [];
  return volume.copies.placed.map((copy) => {
    const identity = { number: copy.number, id: copyId(volume, copy), member: copy.member };
    return copyView(record.name, identity, hostOf(copy.member.id));
  });
}

function copyView(
  app: string,
  identity: Pick<CopyView, "number" | "id" | "member">,
  host: CopyHost | undefined,
): CopyView {
  const unready = { ...identity, isReady: false, canTakeOver: false };
  if (!host?.isPresent) return { ...unready, role: "away" };
  if (host.boot === undefined) {
    const note = "its member has not reported to the master yet";
    return { ...unready, role: "standby", isUnreported: true, note };
  }
  const { programs = [], problem } = host.reports?.find((each) => each.app === app) ?? {};
  const report = programs.find((each) => each.copy?.id === identity.id);
  if (report?.override?.isStopped) return { ...unready, role: "stopped" };
  if (report?.copy === undefined) {
    return { ...unready, role: problem ? "stopped" : "standby", note: problem ?? "it is starting" };
  }
  const { isPrimary, ...status } = report.copy;
  const isCrashLooping = report.isFailing && !status.isReady;
  return {
    ...identity,
    ...status,
    ...isCrashLooping && { isFailing: true, note: "its program is crash-looping" },
    role: isPrimary ? "primary" : "standby",
  };
}

/** Adds `isPrimary` to a view, for the functions that take a program's `CopyStatus`. */
export function copyStatus(copy: CopyView): CopyView & CopyStatus {
  return { ...copy, isPrimary: copy.role === "primary" };
}

/** The primary; `undefined` if no copy, or more than one, claims that role. */
export function primaryOf(copies: readonly CopyView[]): CopyView | undefined {
  const primaries = copies.filter(({ role }) => role === "primary");
  return primaries.length === 1 ? primaries[0] : undefined;
}

/** Describes what is wrong with a copy, or returns `undefined` if nothing is. */
export function copyText({ number, member, role, isReady, note }: CopyView): string | undefined {
  const title = `copy ${number} on ${member.name}`;
  if (role === "away") return `${title} is down or silent`;
  if (isReady) return note && `${title}: ${note}`;
  return `${title} is ${role === "stopped" ? role : "not ready"}${note ? `: ${note}` : ""}`;
}

/** Why dropping the copy on `node` could lose data or stop writes; `undefined` if it is safe. */
export function lossObstacle(copies: readonly CopyView[], node: NodeId): string | undefined {
  const own = copies.find(({ member }) => member.id === node);
  if (own === undefined) return undefined;
  if (own.isUnreported) return "it has not reported to the master yet";
  if (primaryOf(copies) === undefined) return "there is no primary, so it may have the latest data";
  const others = copies.filter((each) => each !== own && each.isReady);
  if (own.role === "primary" && !others.some(({ canTakeOver }) => canTakeOver)) {
    return "no other copy can take over";
  }
  const isInUse = own.isReady || own.role === "primary";
  if (!isInUse || others.length >= 2) return undefined;
  const unreadyMembers = copies.filter(({ isReady }) => !isReady).map(({ member }) => member.name);
  const cause = unreadyMembers.length === 0 ? "" : ` (not ready: ${unreadyMembers.join(", ")})`;
  return `only one ready copy would remain${cause}, which can stop writes`;
}

/**
 * Whether one copy of a volume has later writes than another. Each argument is the content of a
 * copy's `.muster-position` file, where its program records how far replication has got. The
 * integers in them are compared from left to right, and a missing one counts as the lowest.
 */
export function isAhead(one: string | undefined, other: string | undefined): boolean {
  const left = integersIn(one);
  const right = integersIn(other);
  const differsAt = left.findIndex((each, at) => each !== right[at]);
  return differsAt >= 0 && (left[differsAt] as bigint) > (right[differsAt] ?? -1n);
}

function integersIn(position = ""): bigint[] {
  return (position.match(/\d+/g) ?? []).map(BigInt);
}
