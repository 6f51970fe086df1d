import { PROGRAMS } from "../limits.ts";
import type { ProgramPlan } from "../program_options.ts";
import { FieldReader, within } from "./field_reader.ts";
import { readEnvironment, readProgram } from "./read_program.ts";

/**
 * Validates the whole of `services.json`, and returns its programs in dependency order.
 *
 * @param moreFields further fields to allow in each program, which the caller reads itself.
 * @throws {TypeError} naming the field, its value and the rule that it breaks.
 */
export function readServices(given: unknown, moreFields: readonly string[] = []): ProgramPlan[] {
  const top = new FieldReader((field) => field || "The file", given, ["programs", "groups", "env"]);
  const shared = readEnvironment(top);
  const groups = readGroups(top.value("groups") ?? {});
  const entries = Object.entries(objectAt("programs", top.value("programs") ?? {}));
  if (entries.length === 0) throw top.wrong("programs", "expected a field for each program");
  if (entries.length > PROGRAMS) {
    throw new TypeError(`programs has ${entries.length} of them: a node runs at most ${PROGRAMS}`);
  }
  const programs = new Map(
    entries.map(([name, options]): [string, ProgramPlan] => {
      const plan = readProgram(name, options, within(`programs.${name}`), moreFields);
      return [name, { ...plan, env: { ...shared, ...plan.env } }];
    }),
  );
  for (const { name, group } of programs.values()) {
    if (group === undefined || groups.has(group)) continue;
    const rule = `declare it in "groups": {"${group}": {"singleton": true}}`;
    throw new TypeError(`programs.${name}.group is "${group}": ${rule}`);
  }
  checkServices([...programs.values()]);
  return inOrder(programs);
}

function objectAt(place: string, value: unknown): object {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
  throw new TypeError(`${place} is ${JSON.stringify(value)}: not an object`);
}

/** Returns the names of the groups, which must all be singletons. */
function readGroups(given: unknown): ReadonlySet<string> {
  const groups = Object.entries(objectAt("groups", given));
  for (const [name, options] of groups) {
    const fields = new FieldReader(within(`groups.${name}`), options, ["singleton"]);
    if (fields.truth("singleton")) continue;
    throw fields.wrong(
      "singleton",
      'only singleton groups are supported; use "after" to order programs',
    );
  }
  return new Set(groups.map(([name]) => name));
}

/** Rejects two programs that offer the same service. */
function checkServices(programs: readonly ProgramPlan[]): void {
  const offered = new Map<string, string>();
  for (const { name, services } of programs) {
    for (const service of services) {
      const place = `programs.${name}.services`;
      const other = offered.get(service);
      if (other !== undefined) {
        throw new TypeError(`${place} already has "${service}": the program ${other} offers it`);
      }
      offered.set(service, name);
    }
  }
}

/** Sorts programs topologically by `after`. */
function inOrder(programs: ReadonlyMap<string, ProgramPlan>): ProgramPlan[] {
  const ordered = new Set<ProgramPlan>();
  const add = (program: ProgramPlan, behind: readonly string[]) => {
    if (ordered.has(program)) return;
    const place = `programs.${program.name}.after`;
    const path = [...behind, program.name];
    if (behind.includes(program.name)) {
      const circle = path.slice(behind.indexOf(program.name)).join(" after ");
      throw new TypeError(`${place} has a cycle: ${circle}`);
    }
    for (const name of program.after) {
      const earlier = programs.get(name);
      if (earlier === undefined) {
        const names = [...programs.keys()].join(", ");
        throw new TypeError(`${place} has "${name}": there is no such program among ${names}`);
      }
      add(earlier, path);
    }
    ordered.add(program);
  };
  for (const program of programs.values()) add(program, []);
  return [...ordered];
}
