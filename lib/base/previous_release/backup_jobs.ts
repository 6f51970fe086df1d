import { CLUSTER_VERSION, versionIn } from "../core/mod.ts";

/** In a member's description. Without it, a 0.8.0 master has earlier releases stored unverified. */
export const BACKUP_JOBS_REVISION = { revision: 2 } as const;

/**
 * Whether the job `save-release` names the kept releases itself, and so omits `earlier`. A 0.8.0
 * master does that if the member has failed to describe itself. Nothing may then count as checked.
 */
export function hasUnverifiedTags(tags: readonly string[]): boolean {
  return tags.some((tag) => tag.startsWith("kept="));
}

/** The newest manifest format that 0.8.0 reads. Runs have it until the cluster version rises. */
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
