import { type NodeId, REGISTRY_LOGIN } from "../../base/core/mod.ts";
import type { SecretUsers } from "../secrets/mod.ts";
import { type ProgramPlan, proxySecretsOf } from "../workers/mod.ts";
import type { Application } from "./config/mod.ts";
import type { AppDependencies } from "./dependencies.ts";
import { isEligible } from "./placement/mod.ts";
import { type AppRecord, isAdmitted, releaseOf, rolloutOf, type Target } from "./records.ts";
import { isSharedSecret, loginSecrets, namedSecrets, ownSecrets } from "./secret_scope.ts";

/** The fields of a validated program that decide where its secrets go. */
export interface Placement {
  readonly on?: Readonly<Record<string, string>> | null;
  readonly http?: ProgramPlan["http"];
  readonly secrets?: readonly string[];
}

/**
 * Tells the holders of the secrets' key who needs which secret. It reads the local copy of the
 * table, so that programs can start without a quorum.
 */
export function secretUsers(
  { membership, consensus }: Pick<AppDependencies, "membership" | "consensus">,
  recordOf: (app: string) => AppRecord | undefined,
  onMaster: Omit<SecretUsers, "mayHave" | "inUse">,
): SecretUsers {
  return {
    mayHave(id: NodeId, app: string, name: string): boolean {
      // The first pull comes before the application has a record.
      if (name === REGISTRY_LOGIN) return consensus.hasCopyHere && consensus.electorate.mayVote(id);
      const record = recordOf(app);
      if (record === undefined || !consensus.hasCopyHere) return false;
      // A voter's token gives it the key anyway. Forged gossip about its tags must not refuse it.
      const isTrusted = consensus.electorate.mayVote(id);
      if (!isAdmitted(record, { id, isTrusted })) return false;
      const tags = membership.record(id)?.tags;
      const isHere = (program: Placement) => isTrusted || isEligible(program, tags);
      return applicationsOf(record).some(({ application, target }) =>
        // Hooks and commands run on every admitted member.
        (Object.hasOwn(target.secrets, name) && isSharedSecret(application, name)) ||
        Object.values(application.programs)
          .some((program: Placement) =>
            [...ownSecrets(program), ...proxySecretsOf(program.http)].includes(name) &&
            isHere(program)
          )
      );
    },
    inUse(app: string) {
      const record = recordOf(app);
      if (record === undefined) return undefined;
      const rolling = rolloutOf(record)?.to?.secrets;
      const live = record.live?.secrets;
      const isOptional = (name: string) => {
        const all = applicationsOf(record).map(({ application }) => application);
        return all.some((each) => isSharedSecret(each, name)) &&
          !all.some((each) => namedSecrets(each).includes(name));
      };
      const logins = applicationsOf(record).flatMap(({ application }) => loginSecrets(application));
      const former = record.change?.secrets;
      return (live ?? rolling) && { live: live ?? {}, rolling, former, isOptional, logins };
    },
    ...onMaster,
  };
}

/** The files of the live release, and of the one that is being rolled out. */
export function applicationsOf(record: AppRecord): { application: Application; target: Target }[] {
  return [record.live, rolloutOf(record)?.to ?? null].flatMap((target) => {
    const application = releaseOf(record, target)?.application;
    return target === null || application === undefined ? [] : { application, target };
  });
}
