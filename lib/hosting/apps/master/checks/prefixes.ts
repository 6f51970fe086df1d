/** A member that serves a host name must serve all of its prefixes, with one `tls`. */
import { ClusterError, isWildcard, isWithin, type Json } from "../../../../base/core/mod.ts";
import { sitePrefix } from "../../../routes/mod.ts";
import { jsonEquals } from "../../../../cluster/state/store/mod.ts";
import type { HttpOptions } from "../../../workers/mod.ts";
import { type Application, programsOf } from "../../config/mod.ts";
import { NAMED_CLAIMS } from "../../limits.ts";
import { writtenTags } from "../../placement/mod.ts";
import type { AppRecord } from "../../records.ts";
import { kindOf } from "../../volumes/mod.ts";
import { sharedSite, type WebProgram, webPrograms } from "./forwarders.ts";
import { declaredByOthers } from "./neighbors.ts";

/** A web program. */
interface Site {
  readonly app: string;
  readonly name: string;
  readonly http: HttpOptions;
  /** Equal for programs that the same members serve. */
  readonly reach: string;
}

/**
 * Checks the programs that share a host name by their paths.
 *
 * @param live its live release. Applications that share a host can adopt `forward` one at a time.
 * @throws {ClusterError} `BAD_REQUEST`, naming two of them.
 */
export function checkPrefixes(
  application: Application,
  live: Application | undefined,
  all: Iterable<AppRecord>,
): void {
  const neighbors = declaredByOthers(application.name, all);
  if (![application, ...neighbors].some(hasPaths)) return;
  const own = sitesOf(application);
  const others = neighbors.flatMap(sitesOf);
  const before = live === undefined ? [] : sitesOf(live);
  for (const [at, one] of own.entries()) {
    for (const other of [...own.slice(at + 1), ...others]) {
      const shared = sharedSite(one.http, other.http);
      if (!shared || sitePrefix(one.http) + sitePrefix(other.http) === "") continue;
      const isAdopting = one.app !== other.app && one.http.forward === true &&
        before.some(({ http }) => sharedSite(http, other.http));
      const fault = faultOf(one, other, isAdopting);
      if (fault === undefined) continue;
      throw new ClusterError(
        "BAD_REQUEST",
        `${one.name} and ${other.name} share ${shared}, ${fault}`,
        { details: { rivals: [other.app] } },
      );
    }
  }
}

/**
 * Warns of each prefix that is not served at every address of its host name. That is no error:
 * visitors may arrive at the node's own address, or the prefix may be private on purpose.
 */
export function bindWarnings(application: Application, all: Iterable<AppRecord>): string[] {
  const own = webPrograms(application);
  const others = declaredByOthers(application.name, all).flatMap(webPrograms);
  const warningOf = (one: WebProgram, other: WebProgram) => {
    if (!missesAddressOf(one, other)) return [];
    const shared = sharedSite({ ...one.http, bind: "0.0.0.0" }, other.http);
    if (!shared) return [];
    return `${one.name} serves ${sitePrefix(one.http)} of ${shared} only on ${addressOf(one)}, ` +
      `but ${other.name} listens on ${addressOf(other)}: unless that is intended, give them the ` +
      'same "bind"';
  };
  const warnings = own.flatMap((one) =>
    others.flatMap((other) => [warningOf(one, other), warningOf(other, one)].flat())
  );
  return [...new Set(warnings)].slice(0, NAMED_CLAIMS);
}

/** Whether requests for the prefix of `one` can arrive where only `other` listens. */
function missesAddressOf({ http: one }: WebProgram, { http: other }: WebProgram): boolean {
  if (one.bind === other.bind || (one.bind !== undefined && isWildcard(one.bind))) return false;
  // The shorter prefix decides where a site is meant to be reached.
  return !isWithin(sitePrefix(other), sitePrefix(one));
}

function addressOf({ http }: WebProgram): string {
  return http.bind ?? "the node's address";
}

function faultOf(one: Site, other: Site, isAdopting: boolean): string | undefined {
  const prefix = sitePrefix(one.http);
  if (prefix === sitePrefix(other.http)) return `and both serve ${prefix}: change a "path"`;
  // Each application has its own secrets and files, and is deployed on its own.
  const tlsOf = ({ http: { tls } }: Site) => tls && one.app === other.app ? tls as Json : !tls;
  if (!jsonEquals(tlsOf(one), tlsOf(other))) return 'so they need the same "tls"';
  if (one.http.bind !== other.http.bind && one.app === other.app) {
    return 'so they need the same "bind"';
  }
  if (one.reach === other.reach || isAdopting) return undefined;
  return 'but a member could serve only one of them: set "forward": true in the "http" of both';
}

function hasPaths({ programs }: Application): boolean {
  return Object.values(programs).some(({ http }) => (http as Partial<HttpOptions>)?.path);
}

function sitesOf(application: Application): Site[] {
  const { name: app, volumes = {} } = application;
  const followsVolume = Object.values(volumes).map(kindOf).includes("single");
  return programsOf(application).flatMap(({ plan: { name, http, group }, on, replicas }) => {
    if (http === undefined) return [];
    const chosen = followsVolume
      ? [app]
      : replicas
      ? [app, "replicas", name]
      : group
      ? [app, group]
      : [];
    const tags = Object.entries(writtenTags(on)).sort();
    const reach = JSON.stringify(http.forward ? [] : [...chosen, ...tags]);
    return { app, name: `${app}/${name}`, http, reach };
  });
}
