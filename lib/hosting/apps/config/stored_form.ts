/** How the application in a stored release differs from the one that was read from its file. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { upgradedProgram } from "../../../base/migrations/releases/mod.ts";
import type { Application } from "./application.ts";

/** The field that marks each program of a release that was deployed without `admin`. */
const ISOLATION_MARK = "needsIsolation";

/** Whether only a member that sandboxes its programs (`--isolate`) may run it. */
export function needsIsolation({ programs }: Application): boolean {
  return Object.values(programs).some((program) => ISOLATION_MARK in program);
}

/** Sets {@linkcode needsIsolation}. A file cannot: the mark is not one of its fields. */
export function withIsolationMark(application: Application): Application {
  const programs = Object.entries(application.programs)
    .map(([name, program]) => [name, { ...program, [ISOLATION_MARK]: true }]);
  return { ...application, programs: Object.fromEntries(programs) };
}

/**
 * An application that any release of Muster has stored or sent, as `readApplication` returns it
 * today. What is malformed is left for the validation.
 */
export function asWritten<Stored extends JsonObject>(stored: Stored): Stored {
  if (!isJsonObject(stored["programs"])) return stored;
  const programs = Object.entries(stored["programs"]).map(([name, program]) => {
    if (!isJsonObject(program)) return [name, program];
    const { [ISOLATION_MARK]: _mark, ...written } = upgradedProgram(program);
    return [name, written];
  });
  return { ...stored, programs: Object.fromEntries(programs) };
}
