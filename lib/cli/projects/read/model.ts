/** Looks into the parser's JSON, in which any field may be missing. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";

/** The value if it is an object, or else an empty one. */
export function objectOf(value: unknown): JsonObject {
  return isJsonObject(value) ? value : {};
}

/** The items of an array. Any other value but `null` counts as one item. */
export function itemsOf(value: unknown): readonly unknown[] {
  if (value === undefined || value === null) return [];
  return Array.isArray(value) ? value : [value];
}

/** The entries of a top-level section, such as `services`. */
export function sectionOf(model: JsonObject | undefined, section: string): [string, JsonObject][] {
  return Object.entries(objectOf(model?.[section])).map(([name, entry]) => [name, objectOf(entry)]);
}

/** The paths that all services mount, or the names of their volumes. */
export function mountSourcesOf(model: JsonObject, kind: "bind" | "volume"): string[] {
  return sectionOf(model, "services")
    .flatMap(([, { volumes }]) => itemsOf(volumes).map(objectOf))
    .flatMap(({ type, source }) => type === kind && typeof source === "string" ? source : []);
}

/** Parses interpolated output. The parser doubles each `$`, so that it could read that again. */
export function parseModel(output: string): JsonObject {
  return JSON.parse(output.replaceAll("$$", "$"));
}
