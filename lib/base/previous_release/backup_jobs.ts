/** In a member's description. Without it, a 0.8.0 master has earlier releases stored unverified. */
export const BACKUP_JOBS_REVISION = { revision: 2 } as const;

/**
 * Whether the job `save-release` names the kept releases itself, and so omits `earlier`. A 0.8.0
 * master does that if the member has failed to describe itself. Nothing may then count as checked.
 */
export function hasUnverifiedTags(tags: readonly string[]): boolean {
  return tags.some((tag) => tag.startsWith("kept="));
}
