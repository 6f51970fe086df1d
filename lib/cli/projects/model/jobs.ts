/** Reads the `triggers` of an entry of `jobs`, which in all else is like a service. */
import type { JsonObject } from "../../../base/core/mod.ts";
import type { Report } from "./findings.ts";
import { isSet, itemsOf, objectOf, stringOf } from "./json_values.ts";
import type { ServiceOptions } from "./service_options.ts";

/** Whether this is a job that nothing would run. `extension` is its entry in `x-muster`. */
export function isManualJob({ triggers }: JsonObject, extension: unknown): boolean {
  const { cron, once } = objectOf(extension);
  return triggers !== undefined && !isSet(objectOf(triggers)["schedule"]) && !isSet(cron) &&
    stringOf(once) !== "true";
}

/** A service's options with the schedule in its `triggers`, unless `x-muster` gives another. */
export function jobOptions(
  { manual, schedule }: JsonObject,
  options: ServiceOptions,
  report: Report,
): ServiceOptions {
  const schedules = itemsOf(schedule).map(objectOf);
  if (schedules[0] === undefined) return options;
  const { cron, timezone, concurrency, missed_fires } = schedules[0];
  const programFields = {
    cron: stringOf(cron),
    ...timezone !== undefined && { timeZone: stringOf(timezone) },
    ...options.programFields,
  };
  if (schedules.length > 1 && options.programFields.cron === undefined) {
    report("refused", "triggers.schedule", "a job can have one schedule: write a job for each");
  }
  if (manual === false) report("fact", "triggers.manual", "muster schedule run can still start it");
  if (concurrency === "queue") {
    report("fact", "triggers.schedule.concurrency", "a run is skipped while the last one lasts");
  }
  if (missed_fires === "skip") {
    report("fact", "triggers.schedule.missed_fires", "one run makes up for those that were missed");
  }
  return { ...options, programFields };
}
