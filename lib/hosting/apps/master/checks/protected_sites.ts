/**
 * Keeps a deploy or a rollback from opening a protected site unnoticed. A web program is
 * *protected* if it has one of the `GUARDS`.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import { siteHosts } from "../../../routes/mod.ts";
import type { HttpEntry } from "../../../workers/configuration/mod.ts";
import type { Application } from "../../config/mod.ts";
import { type AppRecord, type Release, releaseOf } from "../../records.ts";
import { isSharedSecret, loginSecrets } from "../../secret_scope.ts";
import { coversPath, type Guard, GUARDS, sitesOf, successorOf } from "../../site_successors.ts";
import { type WebProgram, webPrograms } from "./forwarders.ts";

/** What each guard does. */
const EFFECTS: Readonly<Record<Guard, string>> = {
  allowFrom: "checks the visitor's address",
  basicAuth: "asks for a password",
  forwardAuth: "asks its login service",
};

/** A guard that a URL of a program has in one release, and lacks in another. */
interface Loss {
  readonly name: string;
  readonly guard: Guard;
  /** Whether the URL has no other guard there. */
  readonly isPublic: boolean;
}

/**
 * Refuses a public program that serves a path under a protected one, unless it says `public`. An
 * environment, such as staging, is usually protected as a whole, so there any path counts.
 */
export function checkPublicPaths(application: Application): void {
  const programs = webPrograms(application);
  const isEnvironment = application.environmentOf !== undefined;
  for (const open of programs) {
    if (isProtected(open) || (open.http as HttpEntry).public) continue;
    const other = programs.find((each) =>
      isProtected(each) && (isEnvironment || covers(each, open))
    );
    if (other === undefined) continue;
    throw new ClusterError(
      "BAD_REQUEST",
      `${open.name} would be public, although ${other.name} has "${guardsOf(other)[0]}": add ` +
        'that to both, or set "public": true in its "http"',
    );
  }
}

/** What the operator must know if `next` removes a guard, or adds a password that programs have. */
export function protectionNotes(live: Application | undefined, next: Application): string[] {
  if (live === undefined) return [];
  const removed = lossesBetween(live, next)
    .map(({ name, guard }) => `A URL of ${name} no longer ${EFFECTS[guard]} in this release`);
  const exposed = [...secretsOf(next)].filter((name) => isSharedSecret(live, name)).map((name) =>
    `The live release gives ${name} to its programs: set new passwords after this deploy`
  );
  return [...new Set([...removed, ...exposed])];
}

/**
 * Refuses a rollback that would take a guard from a URL. The caller skips this check if the
 * operator gave a release number.
 */
export function checkStaysProtected(record: AppRecord, { number, application }: Release): void {
  const live = releaseOf(record, record.live)?.application;
  const [loss] = live === undefined ? [] : lossesBetween(live, application);
  if (loss === undefined) return;
  const effect = loss.isPublic ? "become public" : `lose "${loss.guard}"`;
  throw new ClusterError(
    "BAD_REQUEST",
    `With release ${number}, a URL of ${loss.name} would ${effect}: if you mean that, ` +
      `run muster rollback ${record.name} ${number}`,
  );
}

/**
 * Describes each `basicAuth` secret that `granted`, an admin's last release, has and `wanted`
 * lacks. `wanted` comes from a token that may deploy but is not an admin. It may not remove such a
 * secret from `basicAuth`: that would make it an ordinary secret, which the token's programs could
 * read.
 */
export function droppedPasswords(granted: Application, wanted: Application): string[] {
  return [...secretsOf(granted).difference(secretsOf(wanted))]
    .map((secret) => `the removal of "basicAuth": "${secret}"`);
}

function secretsOf(application: Application): Set<string> {
  return new Set(loginSecrets(application));
}

/**
 * The guards of the programs of release `one` that are missing in `other`: from the same program,
 * or from one that serves its URLs there.
 */
function lossesBetween(one: Application, other: Application): Loss[] {
  const candidates = webPrograms(other);
  return webPrograms(one).flatMap((program) =>
    guardsOf(program).flatMap((guard) => {
      const namesake = candidates.find(({ name }) => name === program.name);
      const successors = sitesOf(program).map((site) => successorOf(site, guard, candidates));
      const lacking = [namesake, ...successors].find((each) => each && !each.http[guard]);
      return lacking ? { name: program.name, guard, isPublic: !isProtected(lacking) } : [];
    })
  );
}

function guardsOf({ http }: WebProgram): Guard[] {
  return GUARDS.filter((guard) => http[guard] !== undefined);
}

function isProtected(program: WebProgram): boolean {
  return guardsOf(program).length > 0;
}

/** Whether a program's host and path include another's. Host names match at any port. */
function covers(outer: WebProgram, inner: WebProgram): boolean {
  const sharesHost = outer.http.hosts === undefined
    ? outer.http.port === inner.http.port
    : siteHosts(outer.http).some((host) => siteHosts(inner.http).includes(host));
  return sharesHost && coversPath(outer.http, inner.http);
}
