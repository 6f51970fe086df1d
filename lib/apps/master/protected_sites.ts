/** Keeps a site with `basicAuth` from becoming public unnoticed. */
import { ClusterError, sitePrefix } from "../../core/mod.ts";
import type { Application } from "../config/mod.ts";
import { type AppRecord, type Release, releaseOf } from "../records.ts";
import { sharedSite, type WebProgram, webPrograms } from "./forwarders.ts";

/** Names the public programs under the path of a protected one. Browsers send them its password. */
export function publicPathWarnings(application: Application): string[] {
  const programs = webPrograms(application);
  return programs.filter((each) => !isProtected(each)).flatMap((open) => {
    const above = programs.find((other) => isProtected(other) && isUnder(open, other));
    if (above === undefined) return [];
    return `${open.name} is public, although ${above.name} has "basicAuth" on the same host: ` +
      "unless you mean that, add it to both";
  });
}

/** Names the programs that lose their protection when `next` replaces the live release. */
export function unprotectedNotes(live: Application | undefined, next: Application): string[] {
  return unprotected(live, next)
    .map((name) => `${name} no longer asks for a password: this release has no "basicAuth"`);
}

/** Refuses a rollback that would do so to a release that the operator has not named. */
export function checkStaysProtected(record: AppRecord, { number, application }: Release): void {
  const [name] = unprotected(releaseOf(record, record.live)?.application, application);
  if (name === undefined) return;
  throw new ClusterError(
    "BAD_REQUEST",
    `Release ${number} has no "basicAuth", so ${name} would become public: if you mean that, ` +
      `run muster rollback ${record.name} ${number}`,
  );
}

/**
 * What a deploy token would drop from its grant. The secret would become an ordinary one, which a
 * program could read.
 */
export function droppedPasswords(granted: Application, wanted: Application): string[] {
  const secretsOf = (application: Application): Set<string> =>
    new Set(webPrograms(application).flatMap(({ http }) => http.basicAuth ?? []));
  return [...secretsOf(granted).difference(secretsOf(wanted))]
    .map((secret) => `the removal of "basicAuth": "${secret}"`);
}

function unprotected(live: Application | undefined, next: Application): string[] {
  const before = live === undefined ? [] : webPrograms(live).filter(isProtected);
  const replaces = (one: WebProgram, old: WebProgram): boolean =>
    one.name === old.name || (isUnder(one, old) && isUnder(old, one));
  return webPrograms(next)
    .filter((each) => !isProtected(each) && before.some((old) => replaces(each, old)))
    .map(({ name }) => name);
}

function isProtected({ http }: WebProgram): boolean {
  return http.basicAuth !== undefined;
}

function isUnder({ http }: WebProgram, { http: above }: WebProgram): boolean {
  return sharedSite(http, above) !== undefined &&
    `${sitePrefix(http)}/`.startsWith(`${sitePrefix(above)}/`);
}
