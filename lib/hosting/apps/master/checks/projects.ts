/**
 * Keeps one Compose project from replacing the applications of another. Their names can collide:
 * the service `b-c` of the project `a` and the service `c` of `a-b` are both named `a-b-c`.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import type { AppSecrets } from "../../../secrets/mod.ts";
import { type Application, hasDatabaseLayout } from "../../config/mod.ts";
import type { Advice } from "../../protocol/mod.ts";
import { type AppRecord, hasVolumes, isDeployed } from "../../records.ts";

/** The project that owns an application's name. */
export interface Owner {
  /** `null` for an application that is in no project. */
  readonly project: string | null;
  /** What holds the name. */
  readonly through: "releases" | "volumes" | "secrets";
}

/**
 * Returns `undefined` if any project may take the name. Volumes and secrets that an operator has
 * prepared for a coming deploy belong to none yet.
 */
export function ownerOf(record: AppRecord, secrets: AppSecrets | undefined): Owner | undefined {
  const { name, project = null, volumes = {}, rollouts: [latest] } = record;
  if (isDeployed(record) || record.redirect) return { project, through: "releases" };
  // A volume gets its path in a deploy, so one that was only restored or adopted has none.
  if (Object.values(volumes).some(({ path }) => path !== "")) {
    return { project, through: "volumes" };
  }
  const origins = secrets?.origins(name) ?? [];
  // Secrets from before the undeploy stay its project's. Others belong to the project, if any,
  // whose deploy has stored them ahead of its rollout (`stagedBy`).
  const undeployedAt = latest?.endedAt ?? -Infinity;
  if (origins.some(({ setAt }) => setAt <= undeployedAt)) return { project, through: "secrets" };
  const stagedBy = origins.find((each) => each.stagedBy !== undefined)?.stagedBy;
  return stagedBy === undefined ? undefined : { project: stagedBy, through: "secrets" };
}

/**
 * Refuses to replace an application of another project, or to inherit what it has left.
 *
 * @param mayMove whether `formerProject` counts, as it does in an admin's deploy.
 * @throws {ClusterError} `BAD_REQUEST`, with the owner as `details.project`.
 */
export function checkProject(
  owner: Owner | undefined,
  wanted: Pick<Application, "name" | "project" | "formerProject">,
  mayMove = false,
): void {
  const { name: app, project = null, formerProject } = wanted;
  if (owner === undefined || owner.project === project) return;
  const former = owner.project ?? "";
  if (mayMove && formerProject === former) return;
  const held = owner.through === "releases"
    ? `${app} belongs`
    : `The ${owner.through} of ${app} belong`;
  const advice: Advice = {
    code: "NAME_TAKEN",
    app,
    text: `choose another name, or delete it and its data with muster undeploy ${app} --purge. ` +
      `To move it, an admin deploys its services.json with "formerProject": "${former}"`,
  };
  throw new ClusterError(
    "BAD_REQUEST",
    `${held} to ${titleOf(owner.project)}, and this release to ${titleOf(project)}: ${advice.text}`,
    { details: { app, project: owner.project, advice } },
  );
}

/**
 * Refuses a server without a project on the data of a project's server, even in a restored volume,
 * which has no owner. Its scripts could make the service's user `postgres` a superuser.
 */
export function checkServerOfProject(record: AppRecord, wanted: Application): void {
  const isPlainServer = hasDatabaseLayout(wanted) && wanted.project === undefined;
  if (!isPlainServer || wanted.formerProject !== undefined) return;
  if (!record.project || !hasVolumes(record)) return;
  const reason =
    `${record.name} has data of the project ${record.project}: deploy its Compose file`;
  throw new ClusterError("BAD_REQUEST", reason);
}

function titleOf(project: string | null): string {
  return project === null ? "no project" : `the project ${project}`;
}
