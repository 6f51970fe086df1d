/**
 * Checks that an application with `"users": "image"` has members with a *user pool*: a range of
 * subordinate user IDs on the host, to which an image's users are mapped.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import { type Application, hasImageUsers, programsOf } from "../../config/mod.ts";
import { isEligible, USER_POOL_TAG, writtenTags } from "../../placement/mod.ts";
import { userPoolAdvice } from "../../protocol/mod.ts";
import { type AppRecord, holdersOf, isAdmitted } from "../../records.ts";
import type { Host } from "../members/mod.ts";

/**
 * Returns a note on the members that would run a program if they had the pool.
 *
 * @throws {ClusterError} `NOT_SUPPORTED` if that leaves no member for a program, or if one of them
 * holds a volume.
 */
export function checkUserPool(
  record: AppRecord,
  application: Application,
  hosts: readonly Host[],
): string[] {
  if (!hasImageUsers(application)) return [];
  const holders = holdersOf(record, application).map(({ id }) => id);
  const admitted = hosts.filter((host) => isAdmitted(record, host));
  // Each entry lists members of which one must have a pool: a volume's, or those for a program.
  const needed = [
    ...admitted.filter(({ id }) => holders.includes(id)).map((holder) => [holder]),
    ...programsOf(application).map(({ on }) =>
      admitted.filter(({ tags }) => isEligible({ on: writtenTags(on) }, tags))
    ),
  ];
  const unable = needed.find((choices) => choices.length > 0 && choices.every(lacksPool));
  if (unable !== undefined) {
    const missing = unable.map(({ name }) => name);
    const reason = `"users": "image" cannot run: ${userPoolAdvice(missing)}`;
    throw new ClusterError("NOT_SUPPORTED", reason, { details: { missing } });
  }
  const passedOver = [...new Set(needed.flat())].filter(lacksPool).map(({ name }) => name);
  if (passedOver.length === 0) return [];
  return [`Not every member can run "users": "image": ${userPoolAdvice(passedOver)}`];
}

function lacksPool({ tags }: Host): boolean {
  return !(USER_POOL_TAG in tags);
}
