/** The copies that restores and moves have set aside. Only an operator deletes them. */
import { isoTime } from "../../../base/core/mod.ts";
import type { PreviousPlace, VolumePlace } from "./messages.ts";

/** The id of the one copy that version 0.5.0 kept. Any other id is a time in UTC. */
export const UNDATED = "undated";

/** The directory of a previous copy. No volume has a dot in its name. */
export function previousOf({ app, name, id }: PreviousPlace): VolumePlace {
  return { app, name: id === UNDATED ? `${name}.previous` : `${name}.previous-${id}` };
}

/** The previous copies among an application's directories. Each volume's newest comes first. */
export function previousAmong(app: string, directories: readonly string[]): PreviousPlace[] {
  return directories.toSorted().reverse().flatMap((directory) => {
    const [, name, id = UNDATED] = directory.match(/^([^.]+)\.previous(?:-(\d{8}T\d{6}Z))?$/) ?? [];
    return name === undefined ? [] : { app, name, id };
  });
}

/** An id that sorts after `newest`, even within a second or after the clock was set back. */
export function nextPreviousId(wallTime: number, newest: string = UNDATED): string {
  const newestAt = Date.parse(newest.replace(/^(\d{4})(..)(..T..)(..)/, "$1-$2-$3:$4:")) || 0;
  return isoTime(Math.floor(Math.max(wallTime, newestAt + 1_000))).replace(/[-:]|\.\d+/g, "");
}
