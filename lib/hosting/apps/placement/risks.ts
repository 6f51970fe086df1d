import type { NodeId } from "../../../base/core/mod.ts";
import type { Availability, FailureEffect } from "./availability.ts";

/** An application's programs, and those of others that it needs. */
export interface AssessedApp {
  /** Its own programs. */
  readonly programs: readonly Availability[];
  /** Its `uses`, as `APP/PROGRAM`. */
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

/** The failures that would interrupt an application: at most one entry per member and effect. */
export function risksOf(app: string, assess: (app: string) => AssessedApp): FailureRisk[] {
  const { programs, uses } = assess(app);
  const needed = programs.map((each) => ({ ...each, isOwn: true }));
  const used = new Set(uses);
  for (const name of used) {
    const [owner = "", program] = name.split("/");
    if (owner === app) continue;
    const other = assess(owner);
    const found = other.programs.find((each) => each.program === program);
    if (found !== undefined) needed.push({ ...found, program: name, isOwn: false });
    for (const next of other.uses) used.add(next);
  }
  const risks = new Map<string, FailureRisk & { programs: string[]; uses: string[] }>();
  for (const { program, members, isOwn } of needed) {
    for (const { id, name, ifFails: effect } of members) {
      if (effect === null) continue;
      const key = `${id} ${effect}`;
      const risk = risks.get(key) ?? { member: { id, name }, effect, programs: [], uses: [] };
      risk[isOwn ? "programs" : "uses"].push(program);
      risks.set(key, risk);
    }
  }
  return [...risks.values()];
}
