/** The start timeout that an image's `HEALTHCHECK` implies. Members and the master both use it. */
import type { JsonObject, Millis } from "../../base/core/mod.ts";
import { PROGRAM_FIELDS } from "../workers/configuration/mod.ts";
import { usedImageFor } from "./config/mod.ts";
import {
  asksForImageCheck,
  type ImageCheck,
  type ImageConfig,
  mergedCheck,
} from "./protocol/mod.ts";
import type { Release } from "./records.ts";

/**
 * The time after which Docker would call a starting program unhealthy. It is 0 unless the program's
 * entry in `services.json` asks for its image's check, and sets no `startTimeoutMs`.
 */
export function imageStartMs(entry: JsonObject, config: ImageConfig): Millis {
  if (!asksForImageCheck(entry) || "startTimeoutMs" in entry) return 0;
  const check = mergedCheck(entry["healthcheck"] as ImageCheck, config);
  const longest = Number(PROGRAM_FIELDS.startTimeoutMs.schema.maximum);
  return Math.min(longest, check.startPeriodMs + check.retries * check.intervalMs);
}

/** {@linkcode imageStartMs} for a program of a release. */
export function inheritedStartMs(release: Release | undefined, program: string): Millis {
  const config = release && usedImageFor(release, program)?.image.config;
  return config ? imageStartMs(release.application.programs[program] ?? {}, config) : 0;
}
