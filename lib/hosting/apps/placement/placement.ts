import { type NodeId, RESERVED_TAG_PREFIX } from "../../../base/core/mod.ts";

/** A member's tags, or those that a program asks for. */
export type Tags = Readonly<Record<string, string>>;

/**
 * The tag of a member with `--user-pool`. With `"users": "image"`, every program asks for it, so
 * whatever follows `on` chooses only such members.
 */
export const USER_POOL_TAG: string = `${RESERVED_TAG_PREFIX}users`;

/** What decides where a program runs. An `AppProgram` has all of it. */
export interface Placeable {
  /** Its name, and what ties it to other programs. */
  readonly plan: {
    readonly name: string;
    readonly after: readonly string[];
    readonly group?: string | undefined;
    readonly isSingleton?: boolean;
    readonly minHealthyMs?: number;
    readonly check?: unknown;
    readonly ports?: unknown;
    readonly healthcheck?: unknown;
    readonly tcp?: { readonly port: number; readonly primary?: string } | undefined;
    readonly http?: { readonly forward?: boolean } | undefined;
  };
  /** The tags that a member must have. */
  readonly on: Tags;
  /** On how many members it runs; absent for all that are eligible. */
  readonly replicas?: number;
  /** Set if it runs on a schedule. */
  readonly cron?: object;
}

/** What `muster stop` and `muster scale` have set for a program on one member. */
export interface Override {
  /** Set while it is stopped. */
  readonly isStopped?: boolean;
  /** Its range of workers, if that is not the file's. */
  readonly workers?: readonly [number, number];
}

/** A member that has been chosen for a program. */
export interface Replica {
  /** The member's id. */
  readonly id: NodeId;
  /** Its name when it was chosen. */
  readonly name: string;
  /** What the program starts with there. It passes to a replacement. */
  readonly override?: Override;
}

/** Narrows down the eligible members of one program. */
export interface ProgramPlacement {
  /** If present, only these run it. The oldest is first. */
  readonly members?: readonly Replica[];
  /** These do not run it, because they are drained. */
  readonly drained?: readonly NodeId[];
  /** These do not contend for a singleton, because they may not vote and another member may. */
  readonly passedOver?: readonly NodeId[];
  /** The members whose replica was replaced while they were down, the latest last. */
  readonly lostOn?: readonly NodeId[];
  /**
   * Set while an operator has stopped it on all members that have it, which are listed. Any other
   * member starts with it stopped. These keep their own record of the stop.
   */
  readonly stoppedOn?: readonly NodeId[];
}

/** The master's decision for one release, by program. */
export type Placement = Readonly<Record<string, ProgramPlacement>>;

/** Whether a member with these tags matches a program's `on`. */
export function isEligible({ on }: { readonly on?: Tags | null }, tags: Tags | undefined): boolean {
  return Object.entries(on ?? {}).every(([key, value]) => tags?.[key] === value);
}

/** Whether a program needs the pool of user ids, and a member with these tags has none. */
export function lacksUserPool({ on }: { readonly on: Tags }, tags: Tags): boolean {
  return USER_POOL_TAG in on && !(USER_POOL_TAG in tags);
}

/** The tags that `services.json` itself asks for. */
export function writtenTags(on: Tags): Tags {
  const { [USER_POOL_TAG]: _implied, ...written } = on;
  return written;
}

/** Whether a release's programs run beside the copies of a volume. */
export function hasCopies(programs: readonly Placeable[]): boolean {
  return programs.some(({ plan }) => plan.tcp?.primary !== undefined);
}

/** Whether a member that may have the application runs a program. */
export function isPlaced(
  program: Placeable,
  { id, tags }: { readonly id: NodeId; readonly tags: Tags },
  placement: Placement | undefined,
): boolean {
  const { members, drained, passedOver } = entryOf(placement, program);
  if (passedOver?.includes(id)) return false;
  const isChosen = members?.some((each) => each.id === id) ?? program.replicas === undefined;
  return isChosen && !drained?.includes(id) && isEligible(program, tags);
}

/** What a placement says about a program, which may be named like a property of all objects. */
export function entryOf(
  placement: Placement | undefined,
  { plan: { name } }: Placeable,
): ProgramPlacement {
  return placement && Object.hasOwn(placement, name) && placement[name] || {};
}

/** The programs that share their members with `program`, including itself, in their order. */
export function unitOf<Program extends Placeable>(
  program: Program,
  programs: readonly Program[],
): Program[] {
  if (program.replicas === undefined) return [program];
  const unit = new Set([program]);
  for (const { plan: { name, after } } of unit) {
    for (const other of programs) {
      if (after.includes(other.plan.name) || other.plan.after.includes(name)) unit.add(other);
    }
  }
  return programs.filter((each) => unit.has(each));
}
