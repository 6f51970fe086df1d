/**
 * Finds the edits of a Compose file after which a project would no longer use the data in the
 * server of a `replicated` service. Nothing here does I/O.
 *
 * A *redirect*, in the record of the service's own application, says which server has replaced it.
 */
import { isWithin } from "../../../base/core/mod.ts";
import type { ProjectApp } from "../../../hosting/apps/protocol/mod.ts";
import {
  type Conversion,
  type ConvertedApplication,
  optionLine,
  serverNameOf,
} from "../convert/mod.ts";
import { objectOf } from "../model/mod.ts";
import { type Hazard, volumesOf } from "./data_guard.ts";

/** Every image that derives from the official one has a volume here. */
const POSTGRES_HOME = "/var/lib/postgresql";

/** See `ConvertOptions.programsWithData`. */
export function programsWithData(existing: readonly ProjectApp[]): Record<string, string> {
  return Object.fromEntries(existing.flatMap(({ name, live, redirect }) => {
    const [program, ...others] = redirect
      ? [redirect.program.slice(name.length + 1)]
      : Object.keys(objectOf(live?.application?.["programs"]));
    return program === undefined || others.length > 0 ? [] : [[name, program]];
  }));
}

/** Compares the file's services with the redirects that the cluster has. */
export function findServerHazards(
  { applications, services }: Conversion,
  existing: readonly ProjectApp[],
): Hazard[] {
  const left = existing.find(({ name, redirect }) =>
    redirect && hasVolumes(redirect.server, existing) &&
    !applications.some((app) => app.name === name)
  );
  return applications.flatMap((app): Hazard[] => {
    const before = existing.find(({ name }) => name === app.name);
    if (before?.redirect) return redirectedHazards(app, before.redirect.server, existing);
    const isDatabase = app.server !== undefined ||
      volumesOf(app.file).some(({ path }) => isWithin(path, POSTGRES_HOME)) ||
      services.some((each) => each.application === app.name && each.isPostgres);
    if (!left?.redirect || !isDatabase || before?.live) return [];
    const line = optionLine(app.services[0] ?? "", `replicated: true, application: ${left.name}`);
    return [{
      services: app.services,
      effect: `it would start without the data in ${left.redirect.server}, which is left behind`,
      remedy: `After a rename, add ${line}`,
      canBeAllowed: true,
    }];
  });
}

function redirectedHazards(
  { services, server }: ConvertedApplication,
  name: string,
  existing: readonly ProjectApp[],
): Hazard[] {
  if (server === undefined) {
    const line = optionLine(services[0] ?? "", "replicated: true");
    const remedy = `Check for a missing -f, or add ${line}. To leave that data behind, first ` +
      `run muster undeploy ${name} and muster postgres detach ${name}`;
    const effect = `its data is in ${name}, but it is no longer replicated in the file`;
    return [{ services, effect, remedy, canBeAllowed: false }];
  }
  if (hasVolumes(name, existing)) return [];
  const effect = `the data of ${name} was deleted, so it would start empty`;
  const remedy = `Restore it from a backup, or start again after muster postgres detach ${name}`;
  return [{ services, effect, remedy, canBeAllowed: false }];
}

/**
 * The applications whose volumes `findHazards` compares. A volume is not abandoned if its data has
 * moved to a server, or is about to.
 */
export function withoutReplicated<App extends ConvertedApplication>(
  wanted: readonly App[],
  existing: readonly ProjectApp[],
): [wanted: App[], existing: ProjectApp[]] {
  const replicated = existing
    .filter(({ name, redirect }) =>
      redirect || wanted.some((app) => app.name === name && app.server)
    )
    .map(({ name }) => name);
  const servers = [...wanted, ...existing].map(({ name }) => serverNameOf(name));
  return [
    wanted.filter(({ name }) => !replicated.includes(name)),
    existing.filter(({ name }) => !replicated.includes(name) && !servers.includes(name)),
  ];
}

function hasVolumes(app: string, existing: readonly ProjectApp[]): boolean {
  return existing.some(({ name, volumes }) => name === app && volumes.length > 0);
}
