import type { NodeId } from "../../../base/core/mod.ts";
import {
  availableFor,
  type Candidate,
  exclusionOf,
  type PlacementInput,
  reportOf,
  standsIn,
  staysForSite,
} from "./candidates.ts";
import {
  entryOf,
  hasCopies,
  isPlaced,
  type Placeable,
  type Placement,
  type ProgramPlacement,
  unitOf,
} from "./placement.ts";
import { placeReplicas } from "./replicas.ts";

/**
 * Decides which members run a release's programs. Given its own result as `previous`, it changes
 * nothing. Returns `undefined` if tags alone decide, and no reports on programs are needed.
 */
export function place(input: PlacementInput): Placement | undefined {
  const { programs, drained, previous } = input;
  const entries = new Map<string, ProgramPlacement>();
  const leaving = drained.map((id) => ({ id, programs: drainedFrom(input, id) }));
  for (const program of programs.filter(({ replicas }) => replicas === undefined)) {
    const ids = leaving.filter(({ programs }) => programs.has(program)).map(({ id }) => id);
    const passedOver = program.plan.isSingleton ? passedOverFor(input, program) : [];
    const stoppedOn = stoppedOnFor(input, program, ids);
    const entry = {
      ...ids[0] && { drained: ids },
      ...passedOver[0] && { passedOver },
      ...stoppedOn && { stoppedOn },
    };
    if (Object.keys(entry).length > 0) entries.set(program.plan.name, entry);
  }
  for (const program of programs) {
    if (program.replicas === undefined || entries.has(program.plan.name)) continue;
    const soFar = { ...previous ?? input.live?.placement, ...Object.fromEntries(entries) };
    const loadOn = (member: Candidate) => member.load + loadOf(programs, member, soFar);
    for (const entry of placeReplicas(input, unitOf(program, programs), loadOn)) {
      entries.set(...entry);
    }
  }
  // Members report on their programs only while they have a placement.
  const needsReports = drained.length > 0 || programs.some(isReported);
  return entries.size > 0 || needsReports ? Object.fromEntries(entries) : undefined;
}

/** Whether a program makes members report on all programs of its application. */
export function isReported({ plan, replicas }: Placeable): boolean {
  return Boolean(
    replicas || plan.isSingleton || plan.check || plan.healthcheck || plan.tcp || plan.ports ||
      plan.http?.forward,
  );
}

/** How many of these programs run all the time on a member. */
export function loadOf(
  programs: readonly Placeable[],
  member: Pick<Candidate, "id" | "tags">,
  placement: Placement | undefined,
): number {
  return programs.filter((each) => !each.cron && isPlaced(each, member, placement)).length;
}

/** Whether `program` cannot run on a member without `other`. */
export function needs({ plan: { after, group } }: Placeable, { plan: other }: Placeable): boolean {
  return after.includes(other.name) || (group !== undefined && group === other.group);
}

/** The `--join` machines that leave a singleton to the voters, whichever tags they restart with. */
function passedOverFor(input: PlacementInput, program: Placeable): NodeId[] {
  const { passedOver = [] } = entryOf(input.previous ?? input.live?.placement, program);
  return input.members.filter((member) =>
    // Of a member that has yet to report, a new master may not know that it may vote.
    (member.presence === "up" || passedOver.includes(member.id)) &&
    exclusionOf(input, program, { ...member, tags: program.on }) === "not-voter"
  ).map(({ id }) => id);
}

/** See `ProgramPlacement.stoppedOn`. It stays as it is while a member has yet to report. */
function stoppedOnFor(
  input: PlacementInput,
  program: Placeable,
  drained: readonly NodeId[],
): readonly NodeId[] | undefined {
  const { stoppedOn } = entryOf(input.previous ?? input.live?.placement, program);
  if (stoppedOn === undefined && !input.hasStops) return undefined;
  const placed = input.members.filter((member) =>
    !drained.includes(member.id) && exclusionOf(input, program, member) === undefined
  );
  const reports = placed.flatMap((member) => reportOf(member, program) ?? []);
  if (reports.some(({ override }) => !override?.isStopped)) return undefined;
  return reports.length > 0 && reports.length === placed.length
    ? placed.map(({ id }) => id)
    : stoppedOn;
}

/** The programs without replicas that a drained member does not run. */
function drainedFrom(input: PlacementInput, id: NodeId): Set<Placeable> {
  if (hasCopies(input.programs)) return new Set();
  const programs = input.programs.filter(({ replicas }) => replicas === undefined);
  const member = input.members.find((each) => each.id === id);
  if (member === undefined) return new Set(programs);
  const own = programs.filter((each) => exclusionOf(input, each, member) === undefined);
  const staying = new Set(own.filter((each) => !mayLeave(input, each, member)));
  for (const program of staying) {
    for (const other of own) if (needs(program, other)) staying.add(other);
  }
  return new Set(own).difference(staying);
}

function mayLeave(input: PlacementInput, program: Placeable, member: Candidate): boolean {
  const { members, previous, live, isRolling } = input;
  if (program.cron) return true;
  if (staysForSite(input, program, member)) return false;
  const { drained = [] } = entryOf(previous ?? live?.placement, program);
  if (drained.includes(member.id)) {
    // It does not return because others are down, but it does if it would be placed nowhere.
    return members.some((each) => !drained.includes(each.id) && !exclusionOf(input, program, each));
  }
  const isNew = live !== undefined &&
    !live.programs.some((each) =>
      each.plan.name === program.plan.name && isPlaced(each, member, live.placement)
    );
  return availableFor(input, program).some((other) =>
    isNew || (!isRolling && standsIn(other, member, program))
  );
}
