import type { NodeId } from "../core/mod.ts";
import type { SecretUsers } from "../secrets/mod.ts";
import type { AppDependencies } from "./ground.ts";
import { type AppRecord, isAdmitted, releaseOf, rolloutOf } from "./records.ts";

/** The fields of a validated program that decide where its secrets go. */
interface Placement {
  readonly on?: Readonly<Record<string, string>> | null;
  readonly secrets?: readonly string[] | null;
}

/**
 * Tells the holders of the secrets' key who needs which secret. It reads the local copy of the
 * table, so that programs can start without a quorum.
 */
export function secretUsers(
  { membership, consensus }: Pick<AppDependencies, "membership" | "consensus">,
  recordOf: (app: string) => AppRecord | undefined,
  onMaster: Pick<SecretUsers, "rolled" | "behind">,
): SecretUsers {
  return {
    mayHave(id: NodeId, app: string, name: string): boolean {
      const record = recordOf(app);
      if (record === undefined || !consensus.hasCopyHere) return false;
      // A voter's token gives it the key anyway. Forged gossip about its tags must not refuse it.
      const isTrusted = consensus.electorate.mayVote(id);
      if (!isAdmitted(record, { id, isTrusted })) return false;
      const tags = membership.record(id)?.tags;
      const isHere = ({ on }: Placement) =>
        isTrusted || Object.entries(on ?? {}).every(([key, value]) => tags?.[key] === value);
      return [record.live, rolloutOf(record)?.to ?? null]
        .flatMap((target) => Object.values(releaseOf(record, target)?.application.programs ?? {}))
        .some((program: Placement) => program.secrets?.includes(name) === true && isHere(program));
    },
    inUse(app: string) {
      const record = recordOf(app);
      const rolling = record && rolloutOf(record)?.to?.secrets;
      const live = record?.live?.secrets;
      return (live ?? rolling) && { live: live ?? {}, rolling };
    },
    ...onMaster,
  };
}
