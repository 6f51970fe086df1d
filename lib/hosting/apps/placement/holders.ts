/**
 * Programs follow their default volumes. The committed holder is the whole decision, so it is not
 * stored a second time, and nothing but a move or an adoption changes it.
 */
import type { NodeId } from "../../../base/core/mod.ts";
import type { PlacementInput } from "./candidates.ts";
import { isEligible, type Placement, type Replica } from "./placement.ts";
import { ranked } from "./replicas.ts";

/** Narrows a placement down to the holders of the programs' volumes, if they have any. */
export function onHolders(
  programs: readonly string[],
  holders: readonly Replica[],
  placement: Placement | undefined,
): Placement | undefined {
  if (holders.length === 0) return placement;
  return Object.fromEntries(
    programs.map((name) => [name, { ...placement?.[name], members: holders }]),
  );
}

/** The members that may be picked for a new default volume, the best first. */
export function holderCandidates({ programs, members, drained }: PlacementInput): NodeId[] {
  const matching = members.filter(({ isAdmitted, tags }) =>
    isAdmitted && programs.every((program) => isEligible(program, tags))
  );
  const voters = matching.filter(({ isTrusted }) => isTrusted);
  return ranked(
    voters.length > 0 ? voters : matching,
    ({ id, presence, load }) => [presence !== "up", drained.includes(id), load],
  ).map(({ id }) => id);
}
