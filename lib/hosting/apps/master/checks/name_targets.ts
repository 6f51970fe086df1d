/** The rule for `names`, the host names of programs: each leads only into the same project. */
import { ClusterError } from "../../../../base/core/mod.ts";
import type { Application } from "../../config/mod.ts";
import type { AppRecord } from "../../records.ts";

/**
 * Refuses a name for another project's live application. Its connections would only wait and fail,
 * because the proxy looks the target up by program and project. A name of an application that is
 * not live is accepted, since that may yet be deployed in this project.
 *
 * @throws {ClusterError} `BAD_REQUEST`.
 */
export function checkNameTargets(
  { name: own, names = {}, project }: Application,
  apps: ReadonlyMap<string, AppRecord>,
): void {
  for (const [name, { program }] of Object.entries(names)) {
    const [app = ""] = program.split("/");
    const target = apps.get(app);
    if (app === own || !target?.live || target.project === project) continue;
    throw new ClusterError(
      "BAD_REQUEST",
      `The name ${name} cannot lead to ${program}: ${app} is not in the project ${project}. ` +
        'Reach other applications with "tcp" and "uses"',
    );
  }
}
