/**
 * Keeps an application and its environments, such as `shop` and `shop-staging`, apart. These
 * *siblings* come from one file, but must not share host names, queues or other cluster-wide names:
 * staging would otherwise take the requests and jobs of production.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import { type Application, sharedNames } from "../../config/mod.ts";
import type { AppView } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf, rolloutOf } from "../../records.ts";
import { abridged } from "./claims.ts";
import { declaredByOthers } from "./neighbors.ts";

/**
 * Refuses to change a live application's `environmentOf`, which is `shop` for `shop-staging`. The
 * first deploy sets it, and needs an admin. A non-admin therefore cannot change it to evade
 * `checkSiblings`, or to pose as an environment of another application.
 *
 * @throws {ClusterError} `BAD_REQUEST`.
 */
export function checkSameEnvironment(record: AppRecord, application: Application): void {
  const live = releaseOf(record, record.live)?.application;
  if (live === undefined || live.environmentOf === application.environmentOf) return;
  const { name } = record;
  const environment = environmentIn(live);
  const reason = environment === undefined
    ? `${name} exists, and is not an environment of ${application.environmentOf}: rename the ` +
      "environment"
    : `${name} is an environment of ${environment.of}: deploy ${environment.of} with ` +
      `--environment ${environment.name}, choose another name`;
  throw new ClusterError("BAD_REQUEST", `${reason}, or first run muster undeploy ${name}`);
}

/**
 * Refuses an application if it shares a cluster-wide name with a sibling, or if either `uses` a
 * port of the other. A sibling's rollout may succeed or fail, so both its live release and its new
 * one count.
 *
 * @throws {ClusterError} `BAD_REQUEST`, naming the sibling and what they would share.
 */
export function checkSiblings(application: Application, all: Iterable<AppRecord>): void {
  const { name: app, project } = application;
  for (const other of declaredByOthers(app, all)) {
    if (baseNameOf(other) !== baseNameOf(application)) continue;
    const shared = [
      ...sharedNames(application, other),
      ...project !== undefined && project === other.project ? [`the project ${project}`] : [],
      ...portsUsed(application, other),
      ...portsUsed(other, application),
    ];
    if (shared.length === 0) continue;
    const { named, text } = abridged(shared);
    const environment = environmentIn(application) ?? environmentIn(other);
    const order = application.environmentOf === undefined ? ", and deploy that first" : "";
    throw new ClusterError(
      "BAD_REQUEST",
      `${app} must not share these with ${other.name}: ${text}. Change them in ` +
        `environments.${environment?.name}, or remove them there with null${order}`,
      { details: { app, sibling: other.name, shared: named } },
    );
  }
}

/** For an application's status: which environment it is, if any, and its siblings' names. */
export function siblingsView(
  record: AppRecord,
  all: readonly AppRecord[],
): Pick<AppView, "environment" | "siblings"> {
  const own = applicationIn(record);
  if (own === undefined) return {};
  const environment = environmentIn(own);
  const siblings = siblingsOf(own, all);
  return { ...environment && { environment }, ...siblings.length > 0 && { siblings } };
}

/** The sorted names of an application's siblings. It need not have been deployed yet. */
export function siblingsOf(own: Application, all: Iterable<AppRecord>): string[] {
  return [...all].flatMap((each) => applicationIn(each) ?? [])
    .filter((other) => other.name !== own.name && baseNameOf(other) === baseNameOf(own))
    .map(({ name }) => name).sort();
}

/** Orders applications by name, except that each is followed by its environments. */
export function compareWithSiblings(one: AppRecord, other: AppRecord): number {
  const keyOf = (record: AppRecord) =>
    `${applicationIn(record)?.environmentOf ?? record.name} ${record.name}`;
  return keyOf(one) < keyOf(other) ? -1 : 1;
}

function portsUsed({ uses = [] }: Application, owner: Application): string[] {
  return uses.filter((program) => program.startsWith(`${owner.name}/`))
    .map((program) => `the private port of ${JSON.stringify(program)}`);
}

/** The `services.json` of the live release, or else of the one being rolled out, or the newest. */
function applicationIn(record: AppRecord): Application | undefined {
  const target = record.live ?? rolloutOf(record)?.to ?? null;
  return (releaseOf(record, target) ?? record.releases[0])?.application;
}

function baseNameOf({ name, environmentOf }: Application): string {
  return environmentOf ?? name;
}

function environmentIn({ name, environmentOf: of }: Application): AppView["environment"] {
  return of === undefined ? undefined : { of, name: name.slice(of.length + 1) };
}
