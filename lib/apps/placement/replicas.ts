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

/** Places programs that are tied by `after`, and so have the same `replicas` and members. */
export function placeReplicas(
  input: PlacementInput,
  unit: readonly Placeable[],
  loadOn: (member: Candidate) => number,
): [program: string, ProgramPlacement][] {
  const { members, drained, previous, live, isRolling } = input;
  const first = unit[0] as Placeable;
  const count = first.replicas as number;
  const { members: committed, lostOn = [] } = entryOf(previous, first);
  const isReady = (member: Candidate) => unit.every((each) => reportOf(member, each)?.isReady);
  const runsLive = (member: Candidate) =>
    member.isAdmitted && live !== undefined &&
    live.programs.some((each) =>
      unit.some(({ plan }) => plan.name === each.plan.name) &&
      isPlaced(each, member, live.placement)
    );
  const before = committed?.flatMap(({ id }) => members.find((each) => each.id === id) ?? []) ??
    ranked(members.filter(runsLive), (each) => [!each.hasRelease, loadOn(each)]);
  // What gossip says about a member that does not report may be stale or forged.
  const exclusion = (member: Candidate) =>
    committed && member.presence !== "up" ? undefined : exclusionOf(input, first, member);
  const holders = before.filter((each) => [undefined, "not-voter"].includes(exclusion(each)));
  const settled = holders.filter((each) =>
    each.presence !== "lost" && !drained.includes(each.id) && exclusion(each) === undefined &&
    !each.cannotInstall
  );
  // A new release has to be tried somewhere, so it does not wait for members that miss its rollout.
  const isUntried = live !== undefined && !settled.some(({ hasRelease }) => hasRelease);
  const kept = ranked(settled, (each) => [each.presence !== "up"])
    .slice(0, isUntried ? count - 1 : count);
  const added = ranked(
    availableFor(input, first).filter((each) => !kept.includes(each)),
    // Members that keep failing would otherwise pass a replica back and forth, as they run least.
    (each) => [!runsLive(each), each.hasProblem, lostOn.indexOf(each.id), loadOn(each)],
  ).slice(0, count - kept.length);
  const chosen = [...kept, ...added];

  // A copy stays while it has no replacement, and one that runs stays until that is ready.
  const outgoing = ranked(
    holders.filter((each) => !chosen.includes(each)),
    (each) => [each.presence === "lost", !isReady(each)],
  );
  const ready = isRolling ? 0 : chosen.filter(isReady).length;
  const staying = outgoing.filter((each, at) =>
    at < count - (each.presence === "lost" || settled.includes(each) ? chosen.length : ready)
  );
  const after = [...new Set([...holders, ...added])]
    .filter((each) => chosen.includes(each) || staying.includes(each));
  const lost = outgoing.filter((each) => each.presence === "lost" && !after.includes(each))
    .map(({ id }) => id);
  const failed = lostOn.filter((id) => !lost.includes(id) && members.some((each) => each.id === id))
    .concat(lost);
  return unit.map((program) => {
    const overrideOn = overridesOf(input, program, kept, added);
    const replicas = after.map((member) => {
      const override = overrideOn(member);
      return { id: member.id, name: member.name, ...override && { override } };
    });
    return [program.plan.name, { members: replicas, ...failed.length > 0 && { lostOn: failed } }];
  });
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
