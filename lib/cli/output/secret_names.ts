import { isJsonObject } from "../../base/core/mod.ts";
import { sanitize } from "../terminal/mod.ts";

/** A heading, then a line per application of `{APP: [NAME…]}`; no lines if there are no secrets. */
export function secretLines(heading: string, secrets: unknown): string[] {
  const lines = Object.entries(isJsonObject(secrets) ? secrets : {})
    .map(([app, names]) => sanitize(`  ${app}: ${[names].flat().join(", ")}`));
  return lines.length === 0 ? [] : [heading, ...lines];
}
