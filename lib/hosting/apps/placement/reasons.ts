import type { NodeId } from "../../../base/core/mod.ts";
import {
  availableFor,
  type Candidate,
  type Exclusion,
  exclusionOf,
  type PlacementInput,
  staysForSite,
} from "./candidates.ts";
import { needs } from "./place.ts";
import { entryOf, hasCopies, isPlaced, type Placeable, unitOf } from "./placement.ts";

/** Why a program is placed on a member (the first eight), or why not. */
export type Reason =
  | "matches"
  | "holder"
  | "contender"
  | "chosen"
  | "awaited"
  | "unreplaced"
  | "moving"
  | "stuck"
  | Exclusion
  | "drained"
  | "down"
  | "not-installed"
  | "replaced"
  | "spare";

/** One member's part in a program's placement. */
export interface MemberReason {
  /** The member's id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /** Whether the program is placed on it. */
  readonly isPlaced: boolean;
  /** Why. */
  readonly reason: Reason;
  /** The reason as a phrase that follows the member's name. */
  readonly text: string;
}

const TEXTS: Readonly<Record<Reason, string>> = {
  "matches": 'matches "on"',
  "holder": "holds its volume",
  "contender": "runs it while it holds its lock",
  "chosen": "was chosen to run it",
  "awaited": "is down or silent; its replica is replaced unless it returns soon",
  "unreplaced": "is down, and no other member can take its replica",
  "moving": "runs it until it is ready on another member",
  "stuck": "is drained, but no other member can take it",
  "unapproved": "may not vote, and is not approved for the application",
  "no-pool": 'lacks --user-pool, which "users": "image" needs',
  "tags": 'does not match "on"',
  "volume": "does not hold its volume",
  "not-voter": 'may not vote, and a member that may vote matches "on"',
  "drained": "is drained",
  "down": "is down or silent",
  "not-installed": "has not installed the release",
  "replaced": "was down, so its replica was replaced",
  "spare": "could run it, but there are enough replicas",
};

/** Explains the committed placement, `input.previous`, of one of `input.programs`. */
export function explain(input: PlacementInput, program: Placeable): MemberReason[] {
  return input.members.map((member) => {
    const isHere = member.isAdmitted && isPlaced(program, member, input.previous);
    const reason = (isHere ? reasonFor : reasonAgainst)(input, program, member);
    return { id: member.id, name: member.name, isPlaced: isHere, reason, text: TEXTS[reason] };
  });
}

function reasonFor(input: PlacementInput, program: Placeable, member: Candidate): Reason {
  if (input.drained.includes(member.id) && !hasCopies(input.programs)) {
    const tied = tiedTo(input, program, member);
    if (tied.some((each) => staysForSite(input, each, member))) return "matches";
    const hasTakers = (each: Placeable) => availableFor(input, each).length >= (each.replicas ?? 1);
    return tied.every(hasTakers) ? "moving" : "stuck";
  }
  if (input.holders?.includes(member.id)) return "holder";
  if (program.plan.group !== undefined) return "contender";
  if (program.replicas === undefined) return "matches";
  return ({ up: "chosen", away: "awaited", lost: "unreplaced" } as const)[member.presence];
}

function reasonAgainst(input: PlacementInput, program: Placeable, member: Candidate): Reason {
  const exclusion = exclusionOf(input, program, member);
  if (exclusion !== undefined) return exclusion;
  if (input.drained.includes(member.id)) return "drained";
  if (member.presence !== "up") return "down";
  if (!member.hasRelease) return "not-installed";
  return entryOf(input.previous, program).lostOn?.includes(member.id) ? "replaced" : "spare";
}

/** The programs that must be able to leave a member before this one can, including itself. */
export function tiedTo(input: PlacementInput, program: Placeable, member: Candidate): Placeable[] {
  const tied = new Set(unitOf(program, input.programs));
  for (const needed of tied) {
    for (const other of input.programs) {
      if (needs(other, needed) && isPlaced(other, member, input.previous)) tied.add(other);
    }
  }
  return [...tied];
}
