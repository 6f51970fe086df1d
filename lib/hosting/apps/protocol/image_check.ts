/** An image's own `HEALTHCHECK`, for the programs whose `healthcheck` has `fromImage`. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import type { ImageCheck, ImageConfig, ReleaseImage } from "./images.ts";

/** Docker's values for what neither a file nor the image sets. */
export const DOCKER_CHECK = {
  intervalMs: 30_000,
  timeoutMs: 30_000,
  retries: 3,
  startPeriodMs: 0,
} as const;

/** Whether a program's entry in `services.json` asks for its image's check. */
export function asksForImageCheck({ healthcheck }: JsonObject): boolean {
  return isJsonObject(healthcheck) && healthcheck["fromImage"] === true;
}

/** Whether any program asks for its image's check. Only then does a release record the checks. */
export function usesImageCheck({ programs }: { readonly programs?: unknown }): boolean {
  const entries = Object.values(isJsonObject(programs) ? programs : {});
  return entries.filter(isJsonObject).some(asksForImageCheck);
}

/** An image's record for a release in which no program asks for its check. */
export function withoutCheck(image: ReleaseImage): ReleaseImage {
  const { healthcheck: _healthcheck, ...config } = image.config;
  return { ...image, config };
}

/** Whether an image has a `HEALTHCHECK` that its record does not describe. */
export function lacksCheckRecord({ hasHealthcheck, healthcheck }: ImageConfig): boolean {
  return hasHealthcheck && healthcheck === undefined;
}

/** Each setting is the program's own, or else the image's, or else Docker's. */
export function mergedCheck(
  own: ImageCheck,
  { healthcheck }: ImageConfig,
): ImageCheck & Record<keyof typeof DOCKER_CHECK, number> {
  return { ...DOCKER_CHECK, ...healthcheck, ...own };
}
