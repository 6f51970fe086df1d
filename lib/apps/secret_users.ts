import type { NodeId } from "../core/mod.ts";
import { isObserver } from "../membership/swim/mod.ts";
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
  rolled: SecretUsers["rolled"],
): SecretUsers {
  return {
    mayHave(id: NodeId, app: string, name: string): boolean {
      const [record, member] = [recordOf(app), membership.record(id)];
      if (record === undefined || member === undefined || !consensus.hasCopyHere) return false;
      const isTrusted = !isObserver(member) && consensus.electorate.mayVote(id);
      if (!isAdmitted(record, { id, isTrusted })) return false;
      const rollout = rolloutOf(record);
      const migrates = rollout?.step === "migrate" && rollout.migration?.node === id;
      const isHere = ({ on }: Placement) =>
        migrates || Object.entries(on ?? {}).every(([key, value]) => member.tags[key] === value);
      return [record.live, rollout?.to ?? null]
        .flatMap((target) => Object.values(releaseOf(record, target)?.application.programs ?? {}))
        .some((program: Placement) => program.secrets?.includes(name) === true && isHere(program));
    },
    inUse(app: string) {
      const record = recordOf(app);
      const rolling = record && rolloutOf(record)?.to?.secrets;
      const live = record?.live?.secrets;
      return (live ?? rolling) && { live: live ?? {}, rolling };
    },
    rolled,
  };
}
