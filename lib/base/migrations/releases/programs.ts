import { isJsonObject, type JsonObject } from "../../core/mod.ts";

/** Fields without a meaning, which made a release of Muster that lacked a feature refuse it. */
const VERSION_MARKS: ReadonlySet<string> = new Set([
  "needsTopLevelEnv",
  "needsTopLevelSecrets",
  "needsVolumes",
  "needsUses",
  "needsNames",
  "needsEnvironments",
  "needsImage",
  "needsRuntime",
  "needsImageUsers",
  "needsStandby",
  "needsProject",
  "needsSeed",
]);

/** The fields in which `null` counted as absent. */
const NULLABLE: ReadonlySet<string> = new Set(["env", "workers", "protocol", "on", "secrets"]);

/** A program's entry without the marks and the undocumented values that 0.8.0 could store. */
export function upgradedProgram(stored: JsonObject): JsonObject {
  const program = Object.fromEntries(Object.entries(stored).filter(hasMeaning));
  const { http, maxMemory } = program;
  if (isJsonObject(http) && http["accessLog"] === null) {
    const { accessLog: _accessLog, ...kept } = http;
    program["http"] = kept;
  }
  if (maxMemory !== undefined) program["maxMemory"] = upgradedSize(maxMemory);
  return program;
}

function hasMeaning([field, value]: [string, unknown]): boolean {
  // A program that needed `fenced` had to have `true`. In any other, every value was ignored.
  if (field === "fenced") return typeof value === "boolean";
  return !VERSION_MARKS.has(field) && !(value === null && NULLABLE.has(field));
}

/** A fraction of a byte was rounded, and an array with one item was read as that item. */
function upgradedSize(size: unknown): unknown {
  if (Array.isArray(size) && size.length === 1) return upgradedSize(size[0]);
  return typeof size === "number" ? Math.round(size) : size;
}
