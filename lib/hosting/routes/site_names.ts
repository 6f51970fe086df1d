/** The host names and path prefix of a web program, normalized so that they can be compared. */

/** The host names that it serves or redirects, in lower case; empty if it serves any. */
export function siteHosts(
  http: { readonly hosts?: readonly string[]; readonly redirectFrom?: readonly string[] },
): string[] {
  return [...http.hosts ?? [], ...http.redirectFrom ?? []].map((host) => host.toLowerCase());
}

/** Its path prefix without a final slash; empty if it serves every path. */
export function sitePrefix({ path = "" }: { readonly path?: string }): string {
  return path.replace(/\/$/, "");
}

/** The part of a program that says which certificates it needs. */
export interface Site {
  /** Absent unless it is a web program. */
  readonly http?: (Parameters<typeof siteHosts>[0] & { readonly tls?: unknown }) | undefined;
}

/** The names for which a program needs automatic certificates. */
export function autoHosts({ http }: Site): string[] {
  return http?.tls === "auto" ? siteHosts(http) : [];
}

/** The same for all programs of an application. */
export function certifiedHosts(
  { programs }: { programs: Readonly<Record<string, Site>> },
): string[] {
  return Object.values(programs).flatMap(autoHosts);
}
