/** With `http.forward`, a program's names are taken on every member that may vote. */
import { ClusterError, isWildcard } from "../../../../base/core/mod.ts";
import { siteHosts, sitePrefix } from "../../../routes/mod.ts";
import type { HttpOptions } from "../../../workers/mod.ts";
import { type Application, programsOf } from "../../config/mod.ts";
import type { AppRecord } from "../../records.ts";
import { declaredByOthers } from "./neighbors.ts";
import type { Host } from "../members/mod.ts";

/** A web program, named `APP/PROGRAM`. */
export interface WebProgram {
  readonly app: string;
  readonly name: string;
  readonly http: HttpOptions;
}

/**
 * Refuses two programs with the same host, port and prefix if either is forwarded, wherever they
 * run. The members would notice only once an instance has moved.
 *
 * @throws {ClusterError} `BAD_REQUEST`, naming both.
 */
export function checkForwarded(application: Application, all: Iterable<AppRecord>): void {
  const own = webPrograms(application);
  const others = declaredByOthers(application.name, all).flatMap(webPrograms);
  for (const [index, one] of own.entries()) {
    for (const other of [...own.slice(index + 1), ...others]) {
      const forwarded = [one, other].find(({ http }) => http.forward);
      const prefix = sitePrefix(one.http);
      const shared = forwarded && prefix === sitePrefix(other.http) &&
        sharedSite(one.http, other.http);
      if (!shared) continue;
      throw new ClusterError(
        "BAD_REQUEST",
        `${one.name} and ${other.name} would both serve ${
          prefix && `${prefix} of `
        }${shared}, and "forward" puts ` +
          `${forwarded.name} on every member: give them different "hosts" or ports`,
        { details: { rivals: [other.app] } },
      );
    }
  }
}

/** Suggests `forward` for each site that only some members would serve, unless it is `false`. */
export function forwardNotes(
  application: Application,
  members: readonly Host[],
  placedOn: (member: Host) => readonly string[],
): string[] {
  const placed = members.filter(({ isTrusted, hasLeft }) => isTrusted && !hasLeft).map(placedOn);
  return programsOf(application).flatMap(({ plan: { name, http, group } }) => {
    if (http === undefined || http.forward !== undefined || http.port === 0) return [];
    const isEverywhere = placed.every((programs) => programs.includes(name));
    if (isEverywhere && (group === undefined || placed.length === 1)) return [];
    const site = http.hosts?.[0] ?? `its port ${http.port}`;
    return `Only the members that run ${application.name}/${name} serve ${site}: if DNS or a ` +
      'load balancer names others, add "forward": true to its "http"';
  });
}

/** It does not parse the programs again, since a listing compares all pairs of applications. */
export function webPrograms({ name: app, programs }: Application): WebProgram[] {
  return Object.entries(programs).flatMap(([name, { http }]) =>
    http ? { app, name: `${app}/${name}`, http: http as HttpOptions } : []
  );
}

/** Without `bind`, a program listens on its node's address, which may be any. */
export function sharedSite(one: HttpOptions, other: HttpOptions): string | undefined {
  const areApart = one.bind !== other.bind &&
    [one, other].every(({ bind }) => bind && !isWildcard(bind));
  if (one.port !== other.port || one.port === 0 || areApart) return undefined;
  const hostsOf = (http: HttpOptions) => new Set(http.hosts ? siteHosts(http) : ["any host"]);
  const [host] = hostsOf(one).intersection(hostsOf(other));
  return host && `${host} at port ${one.port}`;
}
