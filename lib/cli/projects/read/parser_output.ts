/** Reads the JSON that `docker compose config` prints, before it becomes a typed model. */
import type { JsonObject } from "../../../base/core/mod.ts";
import { objectOf } from "../model/mod.ts";

/** Parses interpolated output. The parser doubles each `$`, so that it could read that again. */
export function parseOutput(output: string): JsonObject {
  return JSON.parse(output.replaceAll("$$", "$"));
}

/** The entries of a top-level section, such as `services`. */
export function sectionOf(json: JsonObject | undefined, section: string): [string, JsonObject][] {
  return Object.entries(objectOf(json?.[section])).map(([name, entry]) => [name, objectOf(entry)]);
}
