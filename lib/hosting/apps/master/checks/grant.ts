/** Holds a token with `deploy:APP` to what the latest deploy of an admin has claimed. */
import { ClusterError } from "../../../../base/core/mod.ts";
import type { Application } from "../../config/mod.ts";
import { UNGRANTED_PROGRAMS } from "../../limits.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import { grantingRelease } from "../../rollout/mod.ts";
import { isEligible } from "../../placement/mod.ts";
import { abridged, type Claim, claimsOf } from "./claims.ts";
import { declaredByOthers, servicesOf } from "./neighbors.ts";
import { droppedPasswords } from "./protected_sites.ts";

/**
 * Checks the file of a deploy or rollback against the application's grant.
 *
 * @throws {ClusterError} `FORBIDDEN`, naming what exceeds it.
 */
export function checkGrant(
  record: AppRecord,
  application: Application,
  all: Iterable<AppRecord>,
): void {
  const { name: app } = record;
  const [granting, live] = [grantingRelease(record.releases), releaseOf(record, record.live)];
  if (granting === undefined || live === undefined) {
    throw new ClusterError("FORBIDDEN", `An admin must make the first deploy of ${app}`);
  }
  const others = declaredByOthers(app, all);
  const countOf = ({ programs }: Application) => Object.keys(programs).length;
  // All applications share a member's limit of programs.
  const most = Math.max(
    countOf(granting.application) + UNGRANTED_PROGRAMS,
    countOf(live.application),
  );
  const excess = [
    ...countOf(application) > most ? [`more than ${most} programs`] : [],
    ...new Set([
      ...droppedPasswords(granting.application, application),
      ...beyond(granting.application, live.application, application, others),
      ...abandoned(live.application, application),
      ...retaken(live.application, application, others),
    ]),
  ];
  if (excess.length === 0) return;
  const { named, text } = abridged(excess);
  throw new ClusterError(
    "FORBIDDEN",
    `That exceeds what an admin granted ${app} with release ${granting.number}: ` +
      `${text}. An admin's deploy of this file extends the grant`,
    { details: { app, excess: named } },
  );
}

function beyond(
  granted: Application,
  live: Application,
  wanted: Application,
  others: readonly Application[],
): string[] {
  const services = new Set(servicesOf(granted)).difference(new Set(others.flatMap(servicesOf)));
  const ownQueues = Object.entries(granted.queues).filter(([queue, { to }]) =>
    (!to || services.has(to)) && !others.some(({ queues }) => Object.hasOwn(queues, queue))
  ).map(([queue]) => queue);
  const kept = claimsOf(live, ownQueues).filter(({ isKeptIfLive }) => isKeptIfLive);
  const grant = Map.groupBy([...claimsOf(granted, ownQueues), ...kept], ({ text }) => text);
  return [...claimsOf(wanted, ownQueues)].flatMap(({ text, on: tags = {} }) => {
    const same = grant.get(text);
    if (same === undefined) return text;
    if (same.some(({ on = {} }) => isEligible({ on }, tags))) return [];
    return `${text} on ${Object.keys(tags).length > 0 ? JSON.stringify(tags) : "every member"}`;
  });
}

/**
 * The binding claims of the live release that `wanted` lacks. The grant may lack them too, if an
 * admin has rolled back a deploy that opened a site.
 */
function abandoned(live: Application, wanted: Application): string[] {
  const bindingOf = (application: Application) =>
    new Set(claimsOf(application, []).filter((each) => each.isBinding).map((each) => each.text));
  return [...bindingOf(live).difference(bindingOf(wanted))].map((text) => `the removal of ${text}`);
}

/** A granted name that the application has given up may be another's by now. */
function retaken(live: Application, wanted: Application, others: readonly Application[]): string[] {
  const namesOf = (application: Application) =>
    new Set([...claimsOf(application, [])].flatMap(({ name }: Claim) => name ?? []));
  const added = namesOf(wanted).difference(namesOf(live));
  return added.size === 0
    ? []
    : others.flatMap((other) =>
      [...added.intersection(namesOf(other))].map((name) => `${name}, which ${other.name} has`)
    );
}
