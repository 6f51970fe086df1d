/** Reads the `triggers` of an entry of `jobs`, which in all else is like a service. */
import type { JsonObject } from "../../../base/core/mod.ts";
import { optionLine, type Report } from "./findings.ts";
import { itemsOf, objectOf, stringOf } from "./json_values.ts";
import type { ServiceOptions } from "./service_options.ts";

/**
 * A job's options with its schedule, unless `x-muster` gives another.
 *
 * @returns `undefined` if nothing would run the job.
 */
export function jobOptions(
  name: string,
  { manual, schedule }: JsonObject,
  options: ServiceOptions,
  report: Report,
): ServiceOptions | undefined {
  const schedules = itemsOf(schedule).map(objectOf);
  const { cron, timezone, concurrency, missed_fires } = schedules[0] ?? {};
  const programFields = {
    ...cron !== undefined && { cron: stringOf(cron) },
    ...timezone !== undefined && { timeZone: stringOf(timezone) },
    ...options.programFields,
  };
  if (programFields.cron === undefined) {
    if (options.once) return options;
    const advice = `to run it in each deploy, add ${optionLine(name, "once: true")}`;
    report("fact", "triggers", `it has no schedule, so it is not deployed: ${advice}`);
    return undefined;
  }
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
