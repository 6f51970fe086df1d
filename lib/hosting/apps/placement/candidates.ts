import type { NodeId } from "../../../base/core/mod.ts";
import type { CopyStatus } from "../../../base/wire/mod.ts";
import {
  isEligible,
  lacksUserPool,
  type Override,
  type Placeable,
  type Placement,
  type Tags,
  unitOf,
} from "./placement.ts";

/** A program that a member has, as the member reports it. */
export interface ProgramReport {
  /** Its name in the application. */
  readonly name: string;
  /** Whether it has stayed up, waits for its group, or was stopped by an operator. */
  readonly isReady: boolean;
  /** Set while it waits for the lock of its group. */
  readonly isStandby?: boolean;
  /** Set while it is crash-looping, or fails its check. */
  readonly isFailing?: boolean;
  /** Set for a program with `tcp.primary`. */
  readonly copy?: CopyStatus;
  /** What an operator has set. */
  readonly override?: Override;
}

/** A member that accepts deploys, as the master sees it for one release. */
export interface Candidate {
  /** Its id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /** Its tags. */
  readonly tags: Tags;
  /** Whether it may vote. */
  readonly isTrusted: boolean;
  /** Whether it may have the application. */
  readonly isAdmitted: boolean;
  /** `away`: it is down or has yet to report, and keeps its replicas. `lost`: for too long. */
  readonly presence: "up" | "away" | "lost";
  /** Set if it is not `up` only for lack of a report: the member list has it as alive. */
  readonly isSilent?: boolean;
  /** Whether it has installed the release, or takes part in its rollout. */
  readonly hasRelease: boolean;
  /** Set if it has tried to install the live release, and failed. */
  readonly cannotInstall?: boolean;
  /** Whether it reports a problem with the application. */
  readonly hasProblem: boolean;
  /** The number of other applications' programs that are placed on it. */
  readonly load: number;
  /** The application's programs that it has. */
  readonly programs: readonly ProgramReport[];
}

/** All that the placement of one release depends on. */
export interface PlacementInput {
  /** The release's programs. */
  readonly programs: readonly Placeable[];
  /** The members, by name. One that is not listed is gone for good. */
  readonly members: readonly Candidate[];
  /** Whether the application has only ever had one host, so that one replica is enough. */
  readonly awaitsHosts?: boolean;
  /** The members that hold the release's default volumes, if it has any. */
  readonly holders?: readonly NodeId[];
  /** The members that are drained. */
  readonly drained: readonly NodeId[];
  /** Those of them that keep the sites that they cannot forward, as before a reboot. */
  readonly keepingSites?: readonly NodeId[];
  /** Whether any member reports a program of the application as stopped. */
  readonly hasStops?: boolean;
  /** The release's committed placement. */
  readonly previous: Placement | undefined;
  /** Whether a rollout is in progress. An instance that is ready may then still be taken back. */
  readonly isRolling: boolean;
  /** For a release that is not live yet: the live one, from whose members it starts. */
  readonly live?: {
    readonly programs: readonly Placeable[];
    readonly placement: Placement | undefined;
  };
}

/** What rules a member out for a program, whether or not it is up or drained. */
export type Exclusion = "unapproved" | "no-pool" | "tags" | "volume" | "not-voter";

/** Why a member is no candidate for a program; `undefined` if it is one. */
export function exclusionOf(
  { programs, members, holders = [] }: PlacementInput,
  program: Placeable,
  member: Candidate,
): Exclusion | undefined {
  const unit = unitOf(program, programs);
  const matches = ({ tags }: Candidate) => unit.every((each) => isEligible(each, tags));
  if (lacksUserPool(program, member.tags)) return "no-pool";
  if (!matches(member)) return "tags";
  if (!member.isAdmitted) return "unapproved";
  if (holders.length > 0) return holders.includes(member.id) ? undefined : "volume";
  // A `--join` machine sets its own tags, and could attract any program.
  const yields = (program.replicas !== undefined || program.plan.isSingleton) &&
    !member.isTrusted &&
    members.some((other) => other.isTrusted && matches(other));
  return yields ? "not-voter" : undefined;
}

/** The members that could start a program now. */
export function availableFor(input: PlacementInput, program: Placeable): Candidate[] {
  return input.members.filter((member) =>
    member.presence === "up" && member.hasRelease && !input.drained.includes(member.id) &&
    exclusionOf(input, program, member) === undefined
  );
}

/**
 * Whether a program stays on a drained member, so that a site which the member cannot forward keeps
 * its port open. The programs that run beside the site on every member stay with it.
 */
export function staysForSite(
  input: PlacementInput,
  program: Placeable,
  member: Candidate,
): boolean {
  if (!input.keepingSites?.includes(member.id) || input.holders?.length) return false;
  const unmovable = input.programs.filter((each) =>
    each.replicas === undefined && !each.cron && each.plan.group === undefined &&
    isEligible(each, member.tags)
  );
  return unmovable.includes(program) &&
    unmovable.some(({ plan: { http } }) => http && !(http.forward && member.isTrusted));
}

/** What a member that is up reports about a program. */
export function reportOf(member: Candidate, { plan }: Placeable): ProgramReport | undefined {
  if (member.presence !== "up") return undefined;
  return member.programs.find(({ name }) => name === plan.name);
}

/** Whether the instance on `other` makes that on `member` unnecessary. */
export function standsIn(other: Candidate, member: Candidate, program: Placeable): boolean {
  const { isReady = false, override } = reportOf(other, program) ?? {};
  const isIdle = reportOf(member, program)?.override?.isStopped === true;
  return isIdle || (isReady && !override?.isStopped);
}
