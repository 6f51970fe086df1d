/** Two rollouts that open one site at once could each win it on some members, and both fail. */
import { ClusterError, sitePrefix } from "../../../../base/core/mod.ts";
import { type Application, programsOf } from "../../config/mod.ts";
import { isEligible } from "../../placement/mod.ts";
import { type AppRecord, releaseOf, rolloutOf } from "../../records.ts";
import { sharedSite } from "./forwarders.ts";
import type { Host } from "../members/mod.ts";

/**
 * Refuses a site that another application's rollout is opening on the same members. Once either has
 * it live, the members decide, and they all decide alike.
 *
 * @throws {ClusterError} `ROLLOUT_CONFLICT`.
 */
export function checkSiteRaces(
  application: Application,
  live: Application | undefined,
  all: Iterable<AppRecord>,
  hosts: readonly Host[],
): void {
  for (const other of all) {
    const coming = releaseOf(other, rolloutOf(other)?.to ?? null)?.application;
    const site = contestedSite(application, coming, hosts);
    if (site === undefined || contestedSite(live, coming, hosts) === site) continue;
    const theirs = releaseOf(other, other.live)?.application;
    if (contestedSite(application, theirs, hosts) === site) continue;
    throw new ClusterError(
      "ROLLOUT_CONFLICT",
      `${application.name} and ${other.name} would both serve ${site}, and ${other.name} is ` +
        'being rolled out: give them different "hosts" or ports, or wait for that rollout',
    );
  }
}

function contestedSite(
  one: Application | undefined,
  other: Application | undefined,
  hosts: readonly Host[],
): string | undefined {
  if (one === undefined || other === undefined) return undefined;
  const theirs = programsOf(other);
  return programsOf(one).flatMap((program) =>
    theirs.flatMap((rival) => {
      const { http } = program.plan;
      const { http: rivalHttp } = rival.plan;
      if (!http || !rivalHttp || sitePrefix(http) !== sitePrefix(rivalHttp)) return [];
      const mayMeet = hosts.some(({ tags }) =>
        isEligible(program, tags) && isEligible(rival, tags)
      );
      return mayMeet ? sharedSite(http, rivalHttp) ?? [] : [];
    })
  )[0];
}
