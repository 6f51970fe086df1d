/** Lets backups work while the master, which sends the jobs, or a member runs Muster 0.8.0. */
import { CLUSTER_VERSION, versionIn } from "../core/mod.ts";

/**
 * Part of a member's reply to the job `describe`. A 0.8.0 master takes a member without it for an
 * older one, and does not ask it to verify an application's earlier releases.
 */
export const BACKUP_JOBS_REVISION = { revision: 2 } as const;

/**
 * Whether the master has put `kept=` tags in a `save-release` job, which backs up an application's
 * releases. Those tags list the releases in the snapshot. Normally the member adds them, and
 * `checked=1`, after verifying the live release and those in the job's `earlier` field. If its
 * `describe` failed, a 0.8.0 master sends the tags instead of that field, so it must add neither.
 */
export function hasUnverifiedTags(tags: readonly string[]): boolean {
  return tags.some((tag) => tag.startsWith("kept="));
}

/** The newest manifest format that 0.8.0 reads. Backups use it until the cluster version rises. */
export const PREVIOUS_MANIFEST_FORMAT = 3;

/**
 * A backup's note for a member of 0.8.0, which lacks the job `save-moment`. Its volumes do not
 * count as *torn* (not from one moment), or a restore would prefer older backups of the same kind.
 */
export function noteOnOldMember(
  member: { readonly name: string; readonly tags: Readonly<Record<string, string>> } | undefined,
): string | undefined {
  if (member === undefined || versionIn(member.tags) >= CLUSTER_VERSION) return undefined;
  return `files were read while they could change, because ${member.name} runs Muster 0.8`;
}

/**
 * The reply to a 0.8.0 master, which asks for a volume's files with `save-volume`. It would call a
 * torn volume complete, so that fails.
 */
export function onlyIfWhole(
  [outcome = {}]: readonly { snapshot?: string; error?: string; torn?: string }[],
): object {
  const problem = outcome.error ?? outcome.torn;
  if (problem !== undefined) throw new Error(problem);
  return outcome;
}
