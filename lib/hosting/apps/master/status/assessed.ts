/**
 * Works out how available the programs of one release are, and describes what the failure of a
 * member would do to them.
 */
import { formatAge, type NodeId } from "../../../../base/core/mod.ts";
import { type Application, namedPrograms, programsOf } from "../../config/mod.ts";
import {
  type AssessedApp,
  type Availability,
  availabilityOf,
  type FailureRisk,
  type InstanceCount,
  type PlacementInput,
  usedPrograms,
  writtenTags,
} from "../../placement/mod.ts";
import type { PlacementView, StandbyView } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import { appOfProgram, targetOf } from "../../redirects.ts";

/** A release that is live, or that a deploy would make live. */
export interface ReleaseState {
  readonly application: Application;
  readonly input: PlacementInput;
  readonly standby: StandbyView | undefined;
}

/** An application's availability. It has no `release` if none is live. */
export interface Assessed extends AssessedApp {
  readonly programs: readonly (Availability & PlacementView)[];
  readonly release?: ReleaseState;
}

const MODES: Readonly<Record<InstanceCount["mode"], string>> = {
  each: "on every eligible member",
  replicas: "replicas",
  singleton: "a singleton",
  volume: "follows its volume",
  copies: "beside each copy of its volume",
  cron: "on a schedule, on one eligible member at a time",
};

/** Assesses each program of a release. `critical` lists the members that the quorum needs. */
export function assessRelease(
  release: ReleaseState,
  critical: readonly NodeId[],
  apps: ReadonlyMap<string, AppRecord>,
): Assessed {
  const { application, input, standby } = release;
  const successor = standby && { canTakeOver: canTakeOver(release) };
  const programs = input.programs.map((program) => {
    const availability = availabilityOf(input, program, critical, successor);
    const { minHealthyMs = 0 } = program.plan;
    const on = writtenTags(program.on);
    return { ...availability, on, minHealthyMs, summary: summaryOf(availability) };
  });
  return {
    programs,
    uses: [...application.uses ?? [], ...serversOf(application, apps)],
    release,
  };
}

/**
 * The programs that an application probably depends on: those that its host names (`names`) lead
 * to, unless their application has a host name that leads back. In a Compose project, those are the
 * data stores. A stopping node orders its programs by the same rule.
 */
function serversOf(
  application: Application,
  apps: ReadonlyMap<string, AppRecord>,
): string[] {
  // An application whose programs all have `once` runs nothing that a failure could interrupt.
  if (programsOf(application).every(({ isOnce }) => isOnce)) return [];
  const liveOf = (program: string) => {
    const record = apps.get(appOfProgram(program));
    return record && releaseOf(record, record.live)?.application;
  };
  const hasNameForIt = (other: Application | undefined) =>
    Object.values(other?.names ?? {}).some(({ program }) =>
      appOfProgram(program) === application.name
    );
  return namedPrograms(application)
    .filter(({ program, ports }) => ports.length > 0 && !hasNameForIt(liveOf(program)))
    .map(({ program }) => targetOf(program, application.project, apps));
}

/** Whether a standby has both the files and the release that it needs to take over by itself. */
export function canTakeOver({ standby, input }: ReleaseState): boolean {
  return standby?.state === "ready" &&
    input.members.some(({ id, hasRelease }) => id === standby.member?.id && hasRelease);
}

function summaryOf({ mode, wanted, missing, unknown }: InstanceCount): string {
  if (mode === "cron") return MODES.cron;
  const up = `${wanted - missing} of ${wanted} up${unknown ? `, ${unknown} unknown` : ""}`;
  return `${MODES[mode]}, ${wanted === 0 ? "stopped" : up}`;
}

/** A risk as a phrase, which names the application but not the member. */
export function riskText(
  app: string,
  { effect, programs, uses }: FailureRisk,
  assess: (app: string) => Assessed,
): string {
  const verbOf = (name: string, isOne: boolean): string => {
    if (effect === "stops") return isOne ? "stops" : "stop";
    const [owner = "", program = ""] = name.split("/");
    return pauseText(assess(owner), program, isOne);
  };
  const clausesOf = (names: readonly string[], link: string): string[] =>
    Array.from(
      Map.groupBy(names, (name) => verbOf(name, true)).values(),
      (alike) => `${alike.join(", ")}${link} ${verbOf(alike[0] as string, alike.length === 1)}`,
    );
  const declared = usedPrograms(app, (each) => assess(each).release?.application.uses ?? [])
    .map(({ app, program }) => `${app}/${program}`);
  const { needs = [], guesses = [] } = Object.groupBy(
    uses,
    (name) => declared.includes(name) ? "needs" : "guesses",
  );
  return [
    ...clausesOf(programs.map((program) => `${app}/${program}`), ""),
    ...clausesOf(needs, ", which").map((clause) => `${app} needs ${clause}`),
    ...clausesOf(guesses, ", which").map((clause) => `${app} may need ${clause}`),
  ].join("; ");
}

function pauseText({ programs, release }: Assessed, program: string, isOne: boolean): string {
  const failsOver = `${isOne ? "fails" : "fail"} over after a pause`;
  if (release?.standby !== undefined) {
    const { member, ageMs, isInSync } = release.standby;
    if (isInSync) return `${failsOver}, with every acknowledged write (standby on ${member?.name})`;
    const age = ageMs === null ? "" : `, now ${formatAge(ageMs)} old`;
    const kind = isInSync === undefined ? "asynchronous" : "lagging";
    return `${failsOver}, without the latest writes (${kind} standby on ${member?.name}${age})`;
  }
  const hasCopies = programs.some((each) => each.program === program && each.mode === "copies");
  return hasCopies ? failsOver : `${isOne ? "is" : "are"} rescheduled after a pause`;
}
