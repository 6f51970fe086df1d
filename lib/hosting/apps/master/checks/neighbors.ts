/** Queues, schedules, services and host names have no prefix, so applications can collide. */
import { ClusterError, type Json } from "../../../../base/core/mod.ts";
import { siteHosts, sitePrefix } from "../../../routes/mod.ts";
import { jsonEquals } from "../../../../cluster/state/store/mod.ts";
import { type Application, programsOf } from "../../config/mod.ts";
import { NAMED_CLAIMS } from "../../limits.ts";
import type { AdviceDetails } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf, rolloutOf } from "../../records.ts";
import { appOfProgram } from "../../redirects.ts";
import type { Placement } from "../../secret_users.ts";

/** The keys of all records with a site, and of those whose site is not only for exact names. */
const ANY_SITE = "/";
const WILDCARD = "*";

/** The releases of all applications but `app` that are live, or being rolled out. */
export function declaredByOthers(app: string, all: Iterable<AppRecord>): Application[] {
  return [...all].filter(({ name }) => name !== app).flatMap((record) =>
    [record.live, rolloutOf(record)?.to ?? null]
      .flatMap((target) => releaseOf(record, target)?.application ?? [])
  );
}

/**
 * Finds the records that may matter to an application's view, so that a list need not compare all
 * pairs: its environments, what it has replaced, and those whose sites may have one of its names.
 */
export function relatedRecords(all: readonly AppRecord[]): (record: AppRecord) => AppRecord[] {
  const keysOf = (record: AppRecord): string[] => {
    const applications = [...record.releases, rolloutOf(record)?.pending].flatMap((each) =>
      each?.application ?? []
    );
    const sites = applications.flatMap(({ programs }) => Object.values(programs) as Placement[])
      .flatMap(({ http }) => http ?? []);
    return [
      record.name,
      ...applications.flatMap(({ environmentOf }) => environmentOf ?? []),
      ...record.redirect ? [appOfProgram(record.redirect.target)] : [],
      ...sites.flatMap((http) => [ANY_SITE, ...http.hosts ? siteHosts(http) : [WILDCARD]]),
    ].map((key) => key.startsWith("*") ? WILDCARD : key);
  };
  const byKey = new Map<string, Set<AppRecord>>();
  for (const record of all) {
    for (const key of keysOf(record)) byKey.set(key, (byKey.get(key) ?? new Set()).add(record));
  }
  return (record) => {
    // Any site is related to the wildcards, and a wildcard to any site.
    const keys = keysOf(record).map((key) =>
      key === ANY_SITE ? WILDCARD : key === WILDCARD ? ANY_SITE : key
    );
    const related = new Set([...new Set(keys)].flatMap((key) => [...byKey.get(key) ?? []]));
    return all.filter((each) => related.has(each));
  };
}

/**
 * Checks an application's names against those of the others. Several may declare one queue, as a
 * producer and its consumer do, if they agree on the service that gets its jobs.
 *
 * @param live its live release. A conflict that this already has must not block a deploy.
 * @returns notes about what it shares.
 * @throws {ClusterError} `BAD_REQUEST`, naming the other application.
 */
export function checkNeighbors(
  application: Application,
  live: Application | undefined,
  all: Iterable<AppRecord>,
): string[] {
  const services = servicesOf(application);
  const notes = declaredByOthers(application.name, all).flatMap((other) => {
    const taken = Object.keys(other.schedules)
      .find((name) => Object.hasOwn(application.schedules, name));
    if (taken !== undefined) {
      const reason = `The application ${other.name} already declares a schedule ${taken}`;
      throw new ClusterError("BAD_REQUEST", `${reason}: rename it`, rivalOption(other));
    }
    return [
      ...Object.keys(other.queues).filter((queue) => Object.hasOwn(application.queues, queue))
        .map((queue) => checkQueue(queue, application, live, other)),
      ...servicesOf(other).filter((service) => services.includes(service)).map((service) =>
        `${other.name} also offers the service ${service}: calls and jobs would go to either`
      ),
    ];
  });
  return [...new Set(notes)];
}

/**
 * Warns of the host names that an application has in common with others. A member refuses only
 * what collides in its own proxy.
 */
export function sharedHosts(application: Application, all: Iterable<AppRecord>): string[] {
  const own = Map.groupBy(namedSites(application), ({ host }) => host);
  if (own.size === 0) return [];
  const warnings = declaredByOthers(application.name, all).flatMap((other) =>
    namedSites(other).flatMap(({ host, port, prefix, isAuto }) =>
      (own.get(host) ?? []).flatMap((site) => {
        if (port === site.port && prefix !== site.prefix) return [];
        const effects = [
          port === site.port && port !== 0 &&
          "visitors get either application, depending on the address that they reach",
          isAuto && site.isAuto && "the members of both get the key of one certificate",
          ((isAuto && site.port === 80) || (site.isAuto && port === 80)) &&
          "plain HTTP reaches another application than HTTPS",
        ].filter(Boolean).join(", and ");
        return effects ? `${other.name} also serves ${host}, at port ${port}: ${effects}` : [];
      })
    )
  );
  return [...new Set(warnings)].slice(0, NAMED_CLAIMS);
}

/** It does not parse the programs again, since a listing compares all pairs of applications. */
function namedSites(
  application: Application,
): { host: string; port: number; prefix: string; isAuto: boolean }[] {
  return (Object.values(application.programs) as Placement[]).flatMap((
    { http },
  ) =>
    http === undefined ? [] : siteHosts(http).map((host) => ({
      host,
      prefix: sitePrefix(http),
      port: http.port,
      isAuto: http.tls === "auto",
    }))
  );
}

function checkQueue(
  queue: string,
  application: Application,
  live: Application | undefined,
  other: Application,
): string {
  const optionsIn = (each: Application | undefined) =>
    (each?.queues[queue] ?? {}) as Record<string, Json | undefined>;
  const [own, before, theirs] = [optionsIn(application), optionsIn(live), optionsIn(other)];
  const isSame = (one: Json | undefined, another: Json | undefined) =>
    one !== undefined && another !== undefined && jsonEquals(one, another);
  const differing = Object.keys(own)
    .filter((option) => theirs[option] !== undefined && !isSame(own[option], theirs[option]));
  if (differing.length === 0) return `${other.name} also declares the queue ${queue}`;
  const values = differing.map((option) => `"${option}": ${JSON.stringify(theirs[option])}`);
  const conflict = `${other.name} declares the queue ${queue} with ${values.join(", ")}`;
  if (!differing.includes("to") || isSame(own["to"], before["to"])) {
    return `${conflict}, which this deploy overwrites`;
  }
  const advice = 'rename the queue, or to share it, give the same "to" or none';
  throw new ClusterError(
    "BAD_REQUEST",
    `The application ${conflict}: ${advice}`,
    rivalOption(other),
  );
}

function rivalOption({ name }: Application): { details: AdviceDetails } {
  return { details: { rivals: [name] } };
}

/** The services that its programs are configured with. */
export function servicesOf(application: Application): string[] {
  return programsOf(application).flatMap(({ plan }) => plan.services);
}
