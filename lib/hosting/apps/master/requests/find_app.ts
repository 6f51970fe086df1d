import { ClusterError } from "../../../../base/core/mod.ts";
import { suggestion } from "../../../../base/core/shapes/mod.ts";
import { type AppRecord, isDeployed } from "../../records.ts";
import { appOfProgram, redirectOf } from "../../redirects.ts";

/** The applications' records, by name. */
export type Records = ReadonlyMap<string, AppRecord>;

/** A deployed application's record. Throws `APP_NOT_FOUND` with a suggestion. */
export function findDeployed(apps: Records, name: string): AppRecord {
  const record = apps.get(name);
  if (record !== undefined && isDeployed(record)) return record;
  const redirect = redirectOf(record);
  if (redirect !== undefined) {
    const reason = `${name} is not deployed: ${appOfProgram(redirect.target)} has replaced it`;
    throw new ClusterError("APP_NOT_FOUND", reason);
  }
  const deployed = [...apps.values()].filter(isDeployed);
  const hint = deployed.some(({ project }) => project === name)
    ? `; ${name} is a project: ps, logs, releases and undeploy take --project ${name}`
    : suggestion(name, deployed.map((each) => each.name));
  throw new ClusterError("APP_NOT_FOUND", `No application "${name}" is deployed${hint}`);
}
