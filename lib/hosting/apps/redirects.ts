/**
 * A *redirect* lets a database server replace a program of its project. The host names (`names`)
 * for that program then lead to the server's primary, so its clients need no new release, and none
 * of their older releases can reach the old data.
 *
 * It is stored in the record of the replaced application, in the same write that undeploys that.
 * No state of the cluster therefore has both the old program and the redirect.
 */
import { ClusterError, isoTime } from "../../base/core/mod.ts";
import { portRoutePrefix } from "../routes/mod.ts";
import type { RouteRedirect } from "../web/mod.ts";
import { type AppRecord, hasVolumes, isDeployed, type Redirect } from "./records.ts";

type Records = ReadonlyMap<string, AppRecord>;

/** The application of an `APP/PROGRAM`. */
export function appOfProgram(program: string): string {
  return program.split("/")[0] as string;
}

/** The redirect of an application, unless an admin has ended it. */
export function redirectOf(record: AppRecord | undefined): Redirect | undefined {
  return record?.redirect && !record.redirect.isEnded ? record.redirect : undefined;
}

/** The redirects in a project. A name never leads out of it, even if the server has left. */
export function redirectsIn(project: string | null | undefined, apps: Records): Redirect[] {
  return [...apps.values()].filter((record) => record.project === project)
    .flatMap((record) => redirectOf(record) ?? [])
    .filter(({ target }) => apps.get(appOfProgram(target))?.project === project);
}

/** Where a name for `program` leads, in an application of `project`. */
export function targetOf(program: string, project: string | undefined, apps: Records): string {
  return redirectsIn(project, apps).find((each) => each.program === program)?.target ?? program;
}

/** What the proxy of a member that runs these applications needs of the redirects. */
export function routeRedirects(running: readonly AppRecord[], apps: Records): RouteRedirect[] {
  const projects = new Set(running.flatMap(({ project }) => project ?? []));
  const redirecting = apps.values().flatMap(({ project, redirect }) =>
    redirect && project ? [project] : []
  );
  return [...projects.intersection(new Set(redirecting))].flatMap((project) =>
    redirectsIn(project, apps)
      .map(({ program, target }) => ({ prefix: portRoutePrefix(program, project), target }))
  );
}

/** Forgets a redirect once it guards no data, as after a purge. Otherwise returns `record`. */
export function withoutObsoleteRedirect(record: AppRecord, apps: Records): AppRecord {
  const { redirect } = record;
  if (!redirect) return record;
  const server = apps.get(appOfProgram(redirect.target));
  const hasServer = server !== undefined && (isDeployed(server) || hasVolumes(server));
  const hasOutdatedData = !redirect.isEnded && hasVolumes(record);
  return hasServer || hasOutdatedData ? record : { ...record, redirect: null };
}

/** Throws `BAD_REQUEST` if a server has replaced the application, which must then not run. */
export function checkNotReplaced(record: AppRecord | undefined): void {
  const redirect = redirectOf(record);
  if (record === undefined || redirect === undefined) return;
  const server = appOfProgram(redirect.target);
  throw new ClusterError(
    "BAD_REQUEST",
    `${server} replaced ${record.name} at ${isoTime(redirect.since)}, and ${record.name} lacks ` +
      `all data written since. Keep "replicated" in the Compose file. To run ${record.name} ` +
      `without that data, an admin runs muster undeploy ${server} and muster postgres detach ` +
      `${server}, which delete no data`,
    { details: { app: record.name, server } },
  );
}
