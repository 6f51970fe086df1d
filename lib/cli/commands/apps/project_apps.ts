/** Asks the master for a project's applications: a name like `PROJECT-web` proves nothing. */
import { ClusterError } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { APPLICATIONS, type ProjectView } from "../../../hosting/apps/protocol/mod.ts";
import type { ClusterAccess, ClusterTarget } from "../../access/with_client.ts";
import { AppClient } from "./app_client.ts";
import { PROJECT_CHECK_MS } from "./limits.ts";

const PROJECT_NAME = /^[a-z0-9][a-z0-9_-]{0,62}$/;

/** The names of a project's applications, including undeployed ones. */
export function appNamesOf({ apps, formerApps = [] }: ProjectView): string[] {
  return [...apps.map(({ name }) => name), ...formerApps].sort();
}

/**
 * Reads a project for `muster COMMAND --project`.
 *
 * @throws {ClusterError} `APP_NOT_FOUND` with a suggestion.
 */
export async function findProject(client: AppClient, project: string): Promise<ProjectView> {
  // The master would reject a malformed name without a suggestion.
  if (PROJECT_NAME.test(project)) {
    const view = await client.ask({ op: "project", project });
    if (appNamesOf(view).length > 0) return view;
  }
  const { apps } = await client.ask({ op: "list" });
  const projects = [...new Set(apps.flatMap((app) => app.project ?? []))].sort();
  const app = apps.find(({ name }) => name === project);
  const known = projects.length > 0 ? `the cluster has ${projects.join(", ")}` : "none is deployed";
  const hint = app === undefined
    ? suggestion(project, projects) || `; ${known}`
    : `; that is an application ${app.project ? `of the project ${app.project}` : "without one"}`;
  throw new ClusterError("APP_NOT_FOUND", `There is no project "${project}"${hint}`);
}

/** Like `findProject`, for a command that otherwise needs no master. Returns only the names. */
export async function findProjectApps(
  target: ClusterTarget,
  project: string,
  command: string,
): Promise<string[]> {
  await using client = await AppClient.connect(target);
  try {
    return appNamesOf(await findProject(client, project));
  } catch (cause) {
    const { code, message } = ClusterError.from(cause);
    if (code !== "NO_QUORUM" && code !== "TIMEOUT") throw cause;
    const advice = `Without --project, muster ${command} needs no master`;
    throw new ClusterError(code, `${message}. ${advice}`, { cause });
  }
}

/** A project's applications, or `undefined` if the master does not tell promptly. */
export async function peekProjectApps(
  access: ClusterAccess,
  project: string,
): Promise<string[] | undefined> {
  const view = await peekProject(access, project);
  return view && appNamesOf(view);
}

/** Likewise, the servers that have replaced its programs. The project's deploy tokens lack them. */
export async function peekProjectServers(
  access: ClusterAccess,
  project: string,
): Promise<string[]> {
  const view = await peekProject(access, project);
  return view?.apps.flatMap(({ redirect }) => redirect?.server ?? []) ?? [];
}

async function peekProject(
  access: ClusterAccess,
  project: string,
): Promise<ProjectView | undefined> {
  const timeoutMs = Math.min(access.timeoutMs, PROJECT_CHECK_MS);
  return await APPLICATIONS.call(
    { op: "project", project },
    (service, body) => access.client.call({ service, body, timeoutMs }),
  ).catch(() => undefined);
}
