import type { NodeId } from "../../../base/core/mod.ts";
import type { Availability, FailureEffect } from "./availability.ts";

/** An application's programs, and those of others that it needs. */
export interface AssessedApp {
  /** Its own programs. */
  readonly programs: readonly Availability[];
  /** Other applications' programs that it connects to (`uses` and `names`), as `APP/PROGRAM`. */
  readonly uses: readonly string[];
}

/** What the failure of one member would do to an application. */
export interface FailureRisk {
  /** The member. */
  readonly member: { readonly id: NodeId; readonly name: string };
  /** What happens to `programs` and `uses`. */
  readonly effect: FailureEffect;
  /** The application's own programs that are affected. */
  readonly programs: readonly string[];
  /** The affected programs that it uses, directly or through others, as `APP/PROGRAM`. */
  readonly uses: readonly string[];
}

/** A program that an application cannot do without. */
export interface NeededProgram extends Availability {
  /** The application that it belongs to. */
  readonly app: string;
}

/** The programs of others that an application uses, directly or not, the nearest first. */
export function usedPrograms(
  app: string,
  usesOf: (app: string) => readonly string[],
): { readonly app: string; readonly program: string }[] {
  const names = new Set(usesOf(app));
  const used = [];
  // This is a breadth-first search: the loop also visits the names that it adds to the set.
  for (const name of names) {
    const [owner = "", program = ""] = name.split("/");
    if (owner === app) continue;
    used.push({ app: owner, program });
    for (const next of usesOf(owner)) names.add(next);
  }
  return used;
}

/** An application's own programs, and then those that it uses. */
export function neededPrograms(app: string, assess: (app: string) => AssessedApp): NeededProgram[] {
  const programsOf = (app: string) => assess(app).programs.map((each) => ({ ...each, app }));
  const used = usedPrograms(app, (each) => assess(each).uses)
    .flatMap(({ app, program }) => programsOf(app).filter((each) => each.program === program));
  return [...programsOf(app), ...used];
}

/** The failures that would interrupt an application: at most one entry per member and effect. */
export function risksOf(app: string, assess: (app: string) => AssessedApp): FailureRisk[] {
  const risks = new Map<string, FailureRisk & { programs: string[]; uses: string[] }>();
  for (const { app: owner, program, members } of neededPrograms(app, assess)) {
    for (const { id, name, ifFails: effect } of members) {
      if (effect === null) continue;
      const key = `${id} ${effect}`;
      const risk = risks.get(key) ?? { member: { id, name }, effect, programs: [], uses: [] };
      if (owner === app) risk.programs.push(program);
      else risk.uses.push(`${owner}/${program}`);
      risks.set(key, risk);
    }
  }
  return [...risks.values()];
}
