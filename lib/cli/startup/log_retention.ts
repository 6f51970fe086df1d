import { parsePeriod, parseSize } from "../../base/core/mod.ts";
import {
  APP_LOG_LEAST_BYTES,
  APP_LOG_MOST_BYTES,
  type LogRetention,
} from "../../hosting/logs/mod.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { UsageError } from "../exit_code.ts";

/** The flags that bound each application's stored log. */
export const LOG_RETENTION_FLAGS: readonly Flag[] = [
  { name: "app-log-size", value: "SIZE", summary: "disk space for each application's log (128M)" },
  { name: "app-log-age", value: "DURATION", summary: "how long applications' logs are kept (14d)" },
];

/** Reads those flags. Throws `UsageError` if one is invalid. */
export function logRetentionOf(args: ParsedArguments): Partial<LogRetention> {
  const [size, age] = [args.text("app-log-size"), args.text("app-log-age")];
  const invalid = (name: string, expected: string) =>
    new UsageError(`Invalid ${args.sourceOf(name)} "${args.text(name)}": expected ${expected}`);
  const bytes = parseSize(size ?? "") ?? 0;
  if (size !== undefined && !(bytes >= APP_LOG_LEAST_BYTES && bytes <= APP_LOG_MOST_BYTES)) {
    throw invalid("app-log-size", "a size from 1M to 16G");
  }
  let ageMs = 0;
  try {
    ageMs = parsePeriod(age ?? "0");
  } catch {
    // Refused below.
  }
  if (age !== undefined && ageMs === 0) throw invalid("app-log-age", "a duration like 12h or 30d");
  return { ...size !== undefined && { bytes }, ...age !== undefined && { ageMs } };
}
