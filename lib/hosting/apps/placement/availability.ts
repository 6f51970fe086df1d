import type { NodeId } from "../../../base/core/mod.ts";
import { availableFor, type Candidate, type PlacementInput, reportOf } from "./candidates.ts";
import { isReported } from "./place.ts";
import { entryOf, type Placeable, type Placement } from "./placement.ts";
import { explain, type MemberReason } from "./reasons.ts";

/**
 * The state of a program on a member where it is placed. `up`: the member has the release, and does
 * not report on single programs. `standby`: it waits for the lock. `stopped`: by an operator.
 * `unknown`: the member is alive, but has not reported to the master lately.
 */
export type InstanceState =
  | "ready"
  | "up"
  | "starting"
  | "standby"
  | "failing"
  | "stopped"
  | "down"
  | "unknown";

/** `stops`: until the member returns. `pauses`: until another member has taken over. */
export type FailureEffect = "stops" | "pauses";

/** One member's part in a program. */
export interface MemberInstance extends MemberReason {
  /** `null` unless the program is placed on it. */
  readonly state: InstanceState | null;
  /** What its failure would do to the program; `null` for no interruption. */
  readonly ifFails: FailureEffect | null;
}

/** How many instances of a program run. */
export interface InstanceCount {
  /** Its name in the application. */
  readonly program: string;
  /** What decides the count. `each`: it runs on every member that matches `on`. */
  readonly mode: "each" | "replicas" | "singleton" | "volume" | "copies" | "cron";
  /** The instances that should run, without those that an operator has stopped; 0 with `cron`. */
  readonly wanted: number;
  /** How many of those are not known to run. */
  readonly missing: number;
  /** How many of the missing may run, since their state is `unknown`. Absent if none. */
  readonly unknown?: number;
  /** How many of the missing are starting. Absent if none. */
  readonly starting?: number;
}

/** A program's instances, and what each member's failure would do to it. */
export interface Availability extends InstanceCount {
  /** All members that accept deploys. */
  readonly members: readonly MemberInstance[];
}

/**
 * Assesses the committed placement. `critical` are the members that the quorum cannot lose, and
 * `standby` is given if the application's volumes have one.
 */
export function availabilityOf(
  input: PlacementInput,
  program: Placeable,
  critical: readonly NodeId[],
  standby?: { readonly canTakeOver: boolean },
): Availability {
  const instances = explain(input, program).map((reason, at) => ({
    ...reason,
    state: reason.isPlaced ? stateOf(input, input.members[at] as Candidate, program) : null,
  }));
  const idsOf = (...states: (InstanceState | null)[]) =>
    instances.filter(({ state }) => states.includes(state)).map(({ id }) => id);
  const mode = modeOf(input, program);
  const running = idsOf("ready", "up");
  const active = running.length > 0 ? running : idsOf("starting");
  const spare = mode === "replicas" ? availableFor(input, program).map(({ id }) => id) : [];
  const takers = idsOf("ready", "up", "standby")
    .concat(idsOf(null, "starting").filter((id) => spare.includes(id)));
  const needsLease = mode === "singleton" || mode === "cron" || standby !== undefined;
  const effectOf = (id: NodeId): FailureEffect | null => {
    if (active.length === 0) return null;
    const losesQuorum = critical.includes(id);
    if (mode === "copies") return effectOnCopies(input, program, id, losesQuorum);
    if (losesQuorum && needsLease) return "stops";
    if (standby?.canTakeOver && active.includes(id)) return "pauses";
    // Any member of a group that does not report on it may hold the lock.
    if (!active.includes(id) || (active.length > 1 && mode !== "singleton")) return null;
    return !losesQuorum && takers.some((other) => other !== id) ? "pauses" : "stops";
  };
  const placed = instances.length - idsOf(null).length;
  const stopped = idsOf("stopped").length;
  const wanted = mode === "cron" || (stopped > 0 && stopped === placed)
    ? 0
    : mode === "singleton" || input.awaitsHosts
    ? 1
    : Math.max(1, (program.replicas ?? placed) - stopped);
  const missing = Math.max(0, wanted - running.length);
  const unknown = Math.min(missing, idsOf("unknown").length);
  const starting = Math.min(missing - unknown, idsOf("starting").length);
  return {
    program: program.plan.name,
    mode,
    wanted,
    missing,
    ...unknown > 0 && { unknown },
    ...starting > 0 && { starting },
    members: instances.map((each) => ({ ...each, ifFails: effectOf(each.id) })),
  };
}

/** The input as it would be after a successful rollout with this placement. */
export function afterRollout(
  input: PlacementInput,
  placement: Placement | undefined,
): PlacementInput {
  const members = input.members.map((member) => {
    const programs = input.programs.map((program) => {
      const { copy, override } = reportOf(member, program) ?? {};
      return {
        name: program.plan.name,
        isReady: true,
        ...copy && { copy },
        ...override && { override },
      };
    });
    return { ...member, hasRelease: member.presence === "up", hasProblem: false, programs };
  });
  return { ...input, members, previous: placement };
}

/** Writes need the primary and a standby, and a change of either needs a quorum. */
function effectOnCopies(
  { members, holders = [] }: PlacementInput,
  program: Placeable,
  id: NodeId,
  losesQuorum: boolean,
): FailureEffect | null {
  const ready = members.flatMap((member) => {
    const copy = holders.includes(member.id) ? reportOf(member, program)?.copy : undefined;
    return copy?.isReady || copy?.isPrimary ? { ...copy, node: member.id } : [];
  });
  // The first copy has yet to report.
  if (ready.length === 0 && holders.includes(id)) return "stops";
  const own = ready.find(({ node }) => node === id);
  if (own === undefined) return losesQuorum && ready.length < holders.length ? "stops" : null;
  const hasSuccessor = ready.some(({ canTakeOver }) => canTakeOver);
  if (losesQuorum || ready.length < 3 || (own.isPrimary && !hasSuccessor)) return "stops";
  return own.isPrimary || own.canTakeOver ? "pauses" : null;
}

function modeOf({ holders = [] }: PlacementInput, program: Placeable): InstanceCount["mode"] {
  if (program.cron) return "cron";
  if (program.plan.group !== undefined) return "singleton";
  if (program.plan.tcp?.primary !== undefined) return "copies";
  if (holders.length > 0) return "volume";
  return program.replicas === undefined ? "each" : "replicas";
}

function stateOf(
  { programs, previous }: PlacementInput,
  member: Candidate,
  program: Placeable,
): InstanceState {
  const report = member.presence === "up" ? reportOf(member, program) : undefined;
  // What is stopped on all its members stays stopped, also on one that is away or new.
  if (report === undefined && entryOf(previous, program).stoppedOn) return "stopped";
  if (member.presence !== "up") return member.isSilent ? "unknown" : "down";
  if (program.cron) return member.hasRelease ? "up" : "starting";
  if (report === undefined) {
    if (!member.hasRelease || programs.some(isReported)) {
      return member.hasProblem ? "failing" : "starting";
    }
    // The member's problem does not say which program it concerns.
    const isOnly = programs.every((other) => other === program || other.cron);
    return member.hasProblem && isOnly ? "failing" : "up";
  }
  if (report.override?.isStopped) return "stopped";
  if (report.isStandby) return "standby";
  return report.isReady ? "ready" : report.isFailing ? "failing" : "starting";
}
