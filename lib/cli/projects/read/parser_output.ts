/** Reads the JSON that `docker compose config` prints, before it becomes a typed model. */
import type { JsonObject } from "../../../base/core/mod.ts";
import { isManualJob, objectOf, stringOf } from "../model/mod.ts";

/** Parses interpolated output. The parser doubles each `$`, so that it could read that again. */
export function parseOutput(output: string): JsonObject {
  return withJobsAsServices(JSON.parse(output.replaceAll("$$", "$")));
}

/** Moves `jobs` into `services`, whose namespace they share. Only a job has `triggers`. */
export function withJobsAsServices(json: JsonObject): JsonObject {
  const { jobs: _, ...rest } = json;
  const jobs = sectionOf(json, "jobs").map(([name, job]) => [name, { triggers: {}, ...job }]);
  return { ...rest, services: Object.fromEntries([...sectionOf(json, "services"), ...jobs]) };
}

/** The entries of a top-level section, such as `services`. */
export function sectionOf(json: JsonObject | undefined, section: string): [string, JsonObject][] {
  return Object.entries(objectOf(json?.[section])).map(([name, entry]) => [name, objectOf(entry)]);
}

/** The services that profiles enable, except manual jobs and those that `x-muster` leaves out. */
export function deployedServicesOf(json: JsonObject): [string, JsonObject][] {
  return sectionOf(json, "services").filter(([name, service]) => {
    const extension = objectOf(json["x-muster"])[name];
    return stringOf(extension) !== "false" && !isManualJob(service, extension);
  });
}
