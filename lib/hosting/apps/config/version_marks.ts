/** Fields that make older versions refuse a release whose features they would ignore. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import type { Application } from "./application.ts";

/**
 * For each of these top-level fields, a field that every program is then stored with. Version 0.3.0
 * would ignore unknown top-level fields in a release, but refuses a program with an unknown field.
 */
export const MARKS = {
  env: "needsTopLevelEnv",
  secrets: "needsTopLevelSecrets",
  volumes: "needsVolumes",
  uses: "needsUses",
  names: "needsNames",
  environmentOf: "needsEnvironments",
  image: "needsImage",
  runtime: "needsRuntime",
  users: "needsImageUsers",
  standby: "needsStandby",
  project: "needsProject",
} as const;

/** Marks the programs of a release that was deployed without `admin`, in the same way. */
const ISOLATION_MARK = "needsIsolation";

/** Marks those of a release in which a volume has a `seed`. Version 0.6.0 would ignore that. */
export const SEED_MARK = "needsSeed";

/** Whether only a member that sandboxes its programs (`--isolate`) may run it. */
export function needsIsolation({ programs }: Application): boolean {
  return Object.values(programs).some((program) => ISOLATION_MARK in program);
}

/** Sets {@linkcode needsIsolation}. A file cannot: `readApplication` removes the mark. */
export function withIsolationMark(application: Application): Application {
  const programs = Object.entries(application.programs)
    .map(([name, program]) => [name, { ...program, [ISOLATION_MARK]: true }]);
  return { ...application, programs: Object.fromEntries(programs) };
}

/** The programs with just these `MARKS`. What is not an object is left for the validation. */
export function marked(programs: JsonObject, marks: readonly string[]): JsonObject {
  return Object.fromEntries(
    Object.entries(programs).map(([name, options]) => {
      if (!isJsonObject(options)) return [name, options];
      const fields = Object.entries(options)
        .filter(([field]) => ![...Object.values(MARKS), ISOLATION_MARK, SEED_MARK].includes(field));
      return [name, Object.fromEntries([...fields, ...marks.map((mark) => [mark, true])])];
    }),
  );
}
