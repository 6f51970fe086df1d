/** Finds the web program that serves a URL in another release, to compare their access rules. */
import { hostRank, siteHosts, sitePrefix } from "../routes/mod.ts";
import type { HttpOptions } from "../workers/mod.ts";

/** The fields of `http` that keep visitors out. */
export const GUARDS = ["allowFrom", "basicAuth", "forwardAuth"] as const;

/** One of those fields. */
export type Guard = typeof GUARDS[number];

/**
 * The program that the proxy would choose for a site: by the best host name, and then the longest
 * path prefix. Programs that still tie are on different ports, and the one with the guard counts.
 */
export function successorOf<Program extends { readonly http: HttpOptions }>(
  site: HttpOptions,
  guard: Guard,
  candidates: readonly Program[],
): Program | undefined {
  const [host = ""] = siteHosts(site);
  const rankOf = ({ http }: Program) =>
    http.hosts === undefined && http.port !== site.port ? 0 : hostRank(siteHosts(http), host);
  return candidates.filter((each) => rankOf(each) > 0 && coversPath(each.http, site)).sort((a, b) =>
    rankOf(b) - rankOf(a) || sitePrefix(b.http).length - sitePrefix(a.http).length ||
    Number(guard in b.http) - Number(guard in a.http)
  )[0];
}

/** Splits a program into one site per host name, since a different program may take over each. */
export function sitesOf({ http }: { readonly http: HttpOptions }): HttpOptions[] {
  return http.hosts?.map((host) => ({ ...http, hosts: [host], redirectFrom: [] })) ?? [http];
}

/** Whether one site's path includes another's. */
export function coversPath(outer: HttpOptions, inner: HttpOptions): boolean {
  return `${sitePrefix(inner)}/`.startsWith(`${sitePrefix(outer)}/`);
}
