/**
 * Names the previous copies of a volume. When a restore or move replaces a volume's directory, the
 * old one is renamed to `NAME.previous-ID`, and stays until an operator deletes it.
 */
import { isoTime } from "../../../base/core/mod.ts";
import { undatedCopyIn, undatedDirectoryOf } from "../../../base/migrations/volumes/mod.ts";
import { timeOfCopyId } from "../protocol/mod.ts";
import type { PreviousPlace, VolumePlace } from "../volume_inventory.ts";

/** Captures the volume and the id. A standby adds a suffix that says why it kept the copy. */
const PREVIOUS = /^([^.]+)\.previous-(\d{8}T\d{6}Z(?:-emptied|-crash)?)$/;

/** The directory of a previous copy. It cannot clash with a volume, whose name never has a dot. */
export function previousOf({ app, name, id }: PreviousPlace): VolumePlace {
  return { app, name: undatedDirectoryOf(name, id) ?? `${name}.previous-${id}` };
}

/** The previous copies among an application's directories. Each volume's newest comes first. */
export function previousAmong(app: string, directories: readonly string[]): PreviousPlace[] {
  return directories.toSorted().reverse().flatMap((directory) => {
    const [, name, id] = directory.match(PREVIOUS) ?? [];
    const copy = name && id ? { name, id } : undatedCopyIn(directory);
    return copy === undefined ? [] : { app, ...copy };
  });
}

/**
 * A timestamp id, like `20260102T030405Z`. It sorts after `newest`, even if that is from the same
 * second or the clock has been set back.
 */
export function nextPreviousId(wallTime: number, newest: string = ""): string {
  const newestAt = timeOfCopyId(newest) || 0;
  const nextAt = Math.floor(Math.max(wallTime, newestAt + 1_000));
  return isoTime(nextAt).replace(/[-:]|\.\d+/g, "");
}
