/**
 * A Compose volume that is mounted inside another becomes a plain directory of the outer one. A
 * variable in the release lists such volumes, so that the next deploy can tell when a changed path
 * would leave their files behind.
 */
import type { JsonObject } from "../../../base/core/mod.ts";
import { objectOf, stringOf } from "../model/mod.ts";

/** The variable has a line `SOURCE:PATH` for each nested volume. */
const VARIABLE = "COMPOSE_NESTED_VOLUMES";

/** A volume of the Compose file whose files are in another. */
export interface NestedVolume {
  /** Its name in the file, or a directory like `./uploads`. */
  readonly source: string;
  /** Its path in the image. */
  readonly path: string;
}

/** The part of an application's `env` that records its nested volumes. */
export function nestedVolumesEnv(volumes: readonly NestedVolume[]): Record<string, string> {
  const lines = new Set(volumes.map(({ source, path }) => `${source}:${path}`));
  return lines.size === 0 ? {} : { [VARIABLE]: [...lines].sort().join("\n") };
}

/** The nested volumes that a `services.json` records. */
export function nestedVolumesOf(file: JsonObject | undefined): NestedVolume[] {
  const lines = stringOf(objectOf(file?.["env"])[VARIABLE]).matchAll(/^(.+?):(\/.*)$/gm);
  return Array.from(lines, ([, source = "", path = ""]) => ({ source, path }));
}
