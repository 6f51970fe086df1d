import type { NodeId } from "../../../base/core/mod.ts";
import {
  availableFor,
  type Candidate,
  exclusionOf,
  type PlacementInput,
  reportOf,
} from "./candidates.ts";
import {
  entryOf,
  isPlaced,
  type Override,
  type Placeable,
  type ProgramPlacement,
} from "./placement.ts";

/** Programs that are tied by `after`, and so have the same `replicas` and members. */
interface Unit {
  readonly programs: readonly Placeable[];
  /** The first program, from which the settings that they all share are read. */
  readonly first: Placeable;
  /** How many replicas each should have. */
  readonly count: number;
}

/** Where a unit's replicas are now. */
interface Current {
  /** The members that have a replica, and may run it at least until it is replaced. */
  readonly holders: readonly Candidate[];
  /** The holders whose replica has no reason to move. */
  readonly settled: readonly Candidate[];
}

type LoadOn = (member: Candidate) => number;

/** Places programs that are tied by `after`, and so have the same `replicas` and members. */
export function placeReplicas(
  input: PlacementInput,
  programs: readonly Placeable[],
  loadOn: LoadOn,
): [program: string, ProgramPlacement][] {
  const first = programs[0] as Placeable;
  const unit: Unit = { programs, first, count: first.replicas as number };

  const current = currentReplicas(input, unit, loadOn);
  const kept = membersToKeep(input, unit, current);
  const added = membersToAdd(input, unit, kept, loadOn);
  const dropped = membersToDrop(input, unit, current, [...kept, ...added]);
  const placed = [...new Set([...current.holders, ...added])]
    .filter((each) => !dropped.includes(each));
  const lostOn = nextLostOn(input, unit, dropped);

  return programs.map((program) => {
    const overrideOn = overridesOf(input, program, kept, added);
    const members = placed.map((member) => {
      const override = overrideOn(member);
      return { id: member.id, name: member.name, ...override && { override } };
    });
    return [program.plan.name, { members, ...lostOn.length > 0 && { lostOn } }];
  });
}

/** A release without a committed placement starts from the members that run the live one. */
function currentReplicas(input: PlacementInput, unit: Unit, loadOn: LoadOn): Current {
  const { members, drained, previous } = input;
  const committed = entryOf(previous, unit.first).members;
  const before = committed?.flatMap(({ id }) => members.find((each) => each.id === id) ?? []) ??
    ranked(
      members.filter((each) => runsLive(input, unit, each)),
      (each) => [!each.hasRelease, loadOn(each)],
    );
  // What gossip says about a member that does not report may be stale or forged.
  const exclusion = (member: Candidate) =>
    committed && member.presence !== "up" ? undefined : exclusionOf(input, unit.first, member);
  const holders = before.filter((each) => [undefined, "not-voter"].includes(exclusion(each)));
  const settled = holders.filter((each) =>
    each.presence !== "lost" && !drained.includes(each.id) && exclusion(each) === undefined &&
    !each.cannotInstall
  );
  return { holders, settled };
}

function membersToKeep(
  { live }: PlacementInput,
  { count }: Unit,
  { settled }: Current,
): Candidate[] {
  // A new release has to be tried somewhere, so it does not wait for members that miss its rollout.
  const isUntried = live !== undefined && !settled.some(({ hasRelease }) => hasRelease);
  const upFirst = ranked(settled, (each) => [each.presence !== "up"]);
  return upFirst.slice(0, isUntried ? count - 1 : count);
}

function membersToAdd(
  input: PlacementInput,
  unit: Unit,
  kept: readonly Candidate[],
  loadOn: LoadOn,
): Candidate[] {
  const { lostOn = [] } = entryOf(input.previous, unit.first);
  const available = availableFor(input, unit.first).filter((each) => !kept.includes(each));
  const bestFirst = ranked(available, (each) => [
    !runsLive(input, unit, each),
    each.hasProblem,
    // Members that keep failing would otherwise pass a replica back and forth, as they run least.
    lostOn.indexOf(each.id),
    loadOn(each),
  ]);
  return bestFirst.slice(0, unit.count - kept.length);
}

/**
 * Chooses the replicas to remove. An outgoing replica stays until it has a replacement. If it is
 * still running, it stays until that replacement is ready.
 */
function membersToDrop(
  { isRolling }: PlacementInput,
  { programs, count }: Unit,
  { holders, settled }: Current,
  chosen: readonly Candidate[],
): Candidate[] {
  const isReady = (member: Candidate) => programs.every((each) => reportOf(member, each)?.isReady);
  const readyCount = isRolling ? 0 : chosen.filter(isReady).length;
  const outgoing = ranked(
    holders.filter((each) => !chosen.includes(each)),
    (each) => [each.presence === "lost", !isReady(each)],
  );
  return outgoing.filter((member, rank) => {
    const waitsForReady = member.presence !== "lost" && !settled.includes(member);
    const shortfall = count - (waitsForReady ? readyCount : chosen.length);
    return rank >= shortfall;
  });
}

/**
 * Updates `lostOn`, the members that have lost a replica by failing, with the most recent last.
 * Members that the cluster no longer has are removed from it.
 */
function nextLostOn(
  { members, previous }: PlacementInput,
  { first }: Unit,
  dropped: readonly Candidate[],
): NodeId[] {
  const { lostOn = [] } = entryOf(previous, first);
  const latest = dropped.filter(({ presence }) => presence === "lost").map(({ id }) => id);
  const earlier = lostOn.filter((id) =>
    !latest.includes(id) && members.some((each) => each.id === id)
  );
  return [...earlier, ...latest];
}

/** Whether the live release has any of the unit's programs on a member. */
function runsLive({ live }: PlacementInput, { programs }: Unit, member: Candidate): boolean {
  if (live === undefined || !member.isAdmitted) return false;
  return live.programs.some((each) =>
    programs.some(({ plan }) => plan.name === each.plan.name) &&
    isPlaced(each, member, live.placement)
  );
}

/** Each added replica takes over what an operator had set for one that is not kept. */
function overridesOf(
  { previous, live }: PlacementInput,
  program: Placeable,
  kept: readonly Candidate[],
  added: readonly Candidate[],
): (member: Candidate) => Override | undefined {
  const { members: before = [] } = entryOf(previous ?? live?.placement, program);
  // A drained member comes first, and has passed its override on if a later one is replaced too.
  const replaced = before.filter(({ id }) => !kept.some((each) => each.id === id))
    .slice(-added.length);
  const isStopped = before.length > 0 && before.every(({ override }) => override?.isStopped);
  return (member) => {
    const source = reportOf(member, program) ?? before.find(({ id }) => id === member.id) ??
      replaced[added.indexOf(member)];
    return source === undefined && isStopped ? { isStopped } : source?.override;
  };
}

/** Sorts by the first key that differs, lowest first. Equal members keep their order. */
export function ranked(
  members: readonly Candidate[],
  keysOf: (member: Candidate) => (number | boolean)[],
): Candidate[] {
  return members.map((member) => ({ member, keys: keysOf(member).map(Number) }))
    .sort((a, b) => a.keys.map((key, at) => key - (b.keys[at] as number)).find(Boolean) ?? 0)
    .map(({ member }) => member);
}
