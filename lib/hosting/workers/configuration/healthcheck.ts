/** Reads a program's `healthcheck`. */
import { isJsonObject } from "../../../base/core/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import { FieldReader, within } from "./field_reader.ts";
import { HEALTHCHECK_FIELDS, type HealthcheckEntry, type ProgramEntry } from "./fields.ts";

/** Checks `healthcheck` against the program's other fields, and fills in its defaults. */
export function healthcheckOf(fields: FieldReader<ProgramEntry>): Pick<ProgramPlan, "healthcheck"> {
  const { healthcheck: given, check, checkRestartMs, protocol = "none" } = fields.given;
  if (given === undefined) return {};
  if (check !== undefined) throw fields.wrong("check", 'use either "check" or "healthcheck"');
  if (protocol !== "none") {
    throw fields.wrong("protocol", 'a program with "healthcheck" is a daemon or a web program');
  }
  const entry: HealthcheckEntry = isJsonObject(given)
    ? given
    : { command: given as string | string[] };
  const own = new FieldReader(HEALTHCHECK_FIELDS, entry, within("healthcheck", fields.placeOf));
  return {
    healthcheck: {
      command: entry.command ?? [],
      intervalMs: own.value("intervalMs"),
      timeoutMs: own.value("timeoutMs"),
      retries: own.value("retries"),
      isEnforced: checkRestartMs !== undefined,
    },
  };
}
