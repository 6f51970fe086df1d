/**
 * The snapshots that earlier releases have left in a backup repository.
 *
 * @module
 */

/**
 * A snapshot's tags in today's form. Version 0.5.0 listed releases as `kept` without checking that
 * the snapshot has them, and wrote no `checked=1`. All but the live one become `unverified`.
 */
export function upgradeSnapshotTags(tags: readonly string[]): readonly string[] {
  if (tags.includes("checked=1")) return tags;
  return tags.map((tag) => {
    const id = /^kept=(.*)/.exec(tag)?.[1];
    return id === undefined || tags.includes(`files=${id}`) ? tag : `unverified=${id}`;
  });
}

/**
 * The bytes that a volume's snapshot needs on a disk with `room`. Version 0.5.0 counted every hard
 * link in the `recorded` size, so a snapshot that seems too large is measured.
 */
export async function sizeToRestore(
  recorded: number,
  room: number,
  measure: () => Promise<number>,
): Promise<number> {
  return recorded <= room ? recorded : Math.min(recorded, await measure());
}
