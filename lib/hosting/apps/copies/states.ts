import type { NodeId } from "../../../base/core/mod.ts";
import type { CopyStatus } from "../../../base/wire/mod.ts";
import type { ProgramReport } from "../placement/mod.ts";
import type { CopyView } from "../protocol/mod.ts";
import type { AppRecord } from "../records.ts";
import { copiedVolume, copyId } from "./copy_set.ts";

/** What the master knows of a member. */
export interface CopyHost {
  /** Whether it is up and reports. */
  readonly isPresent: boolean;
  /** Identifies its process; `undefined` until it has reported to this master. */
  readonly boot?: string | undefined;
  /** What it last reported about each application. */
  readonly reports?: readonly {
    readonly app: string;
    readonly problem?: string | undefined;
    readonly programs?: readonly ProgramReport[] | undefined;
  }[];
}

/** The states of an application's copies, by number. Reports about an earlier copy are ignored. */
export function copyViews(
  record: AppRecord,
  hostOf: (id: NodeId) => CopyHost | undefined,
): CopyView[] {
  const [, volume] = copiedVolume(record) ?? [];
  return volume?.copies.placed.map((copy): CopyView => {
    const known = { number: copy.number, id: copyId(volume, copy), member: copy.member };
    const host = hostOf(copy.member.id);
    const unready = { ...known, isReady: false, canTakeOver: false };
    if (!host?.isPresent) return { ...unready, role: "away" };
    if (host.boot === undefined) {
      const note = "its member has not reported to the master yet";
      return { ...unready, role: "standby", isUnreported: true, note };
    }
    const { programs = [], problem } = host.reports?.find(({ app }) => app === record.name) ?? {};
    const report = programs.find((each) => each.copy?.id === known.id);
    if (report?.override?.isStopped) return { ...unready, role: "stopped" };
    if (report?.copy === undefined) {
      return {
        ...unready,
        role: problem ? "stopped" : "standby",
        note: problem ?? "it is starting",
      };
    }
    const { isPrimary, ...status } = report.copy;
    const crashes = report.isFailing && !status.isReady &&
      { isFailing: true, note: "its program is crash-looping" };
    return { ...known, ...status, ...crashes, role: isPrimary ? "primary" : "standby" };
  }) ?? [];
}

/** A view with its role as a program reports it. */
export function copyStatus(copy: CopyView): CopyView & CopyStatus {
  return { ...copy, isPrimary: copy.role === "primary" };
}

/** The primary, if exactly one copy says so. */
export function primaryOf(copies: readonly CopyView[]): CopyView | undefined {
  const primaries = copies.filter(({ role }) => role === "primary");
  return primaries.length === 1 ? primaries[0] : undefined;
}

/** What needs attention about a copy, as a sentence. */
export function copyText({ number, member, role, isReady, note }: CopyView): string | undefined {
  const title = `copy ${number} on ${member.name}`;
  if (role === "away") return `${title} is down or silent`;
  if (isReady) return note && `${title}: ${note}`;
  return `${title} is ${role === "stopped" ? role : "not ready"}${note ? `: ${note}` : ""}`;
}

/** Why the copy on a member should not be given up, if it should not. */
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
  const lacking = copies.filter(({ isReady }) => !isReady).map(({ member }) => member.name);
  const cause = lacking.length === 0 ? "" : ` (not ready: ${lacking.join(", ")})`;
  return `only one ready copy would remain${cause}, which can stop writes`;
}
