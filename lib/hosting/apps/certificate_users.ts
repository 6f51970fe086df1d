import type { CertificateUsers } from "../certificates/mod.ts";
import type { NodeId } from "../../base/core/mod.ts";
import { autoHosts } from "../routes/mod.ts";
import type { AppDependencies } from "./dependencies.ts";
import { isEligible } from "./placement/mod.ts";
import { type AppRecord, isAdmitted, releaseOf } from "./records.ts";
import { applicationsOf, type Placement } from "./secret_users.ts";
import { DEPLOYS_TAG } from "./sync.ts";

/**
 * Says which names need a certificate, and who may have their keys. A name is ordered only once its
 * release is live: until then, the CA could reach a member that does not serve it yet.
 */
export function certificateUsers(
  { membership, consensus }: Pick<AppDependencies, "membership" | "consensus">,
  records: () => Iterable<AppRecord>,
): CertificateUsers {
  return {
    wanted(): Map<string, string[]> {
      const apps = new Map<string, string[]>();
      for (const record of records()) {
        const programs = Object.values(releaseOf(record, record.live)?.application.programs ?? {});
        for (const host of new Set(programs.flatMap(autoHosts))) {
          apps.set(host, [...apps.get(host) ?? [], record.name]);
        }
      }
      return apps;
    },
    allowed(id: NodeId): Set<string> {
      const member = { id, isTrusted: consensus.electorate.mayVote(id) };
      const tags = membership.record(id)?.tags;
      return new Set(
        [...records()].filter((record) => isAdmitted(record, member)).flatMap(applicationsOf)
          .flatMap(({ application }): Placement[] => Object.values(application.programs))
          .filter((program) => member.isTrusted || isEligible(program, tags)).flatMap(autoHosts),
      );
    },
    members: () =>
      membership.members()
        .filter(({ state, tags }) => DEPLOYS_TAG in tags && ["alive", "suspect"].includes(state))
        .map(({ id }) => id),
  };
}
