/** A member's part in a `Replacement`. */
import { keepHalfSwappedCopy, withCopyId } from "../../../base/migrations/volumes/mod.ts";
import type { VolumePlace } from "../volume_inventory.ts";
import { previousOf } from "./previous.ts";
import type { Marker } from "./rules.ts";
import type { VolumeDisk } from "./volume_disk.ts";

const RESTORED = ".restored";

function restoredOf({ app, name }: VolumePlace): VolumePlace {
  return { app, name: name + RESTORED };
}

/** Whether `Replacement.copy` is the id of a copy from a backup. */
export function isFromBackup(copy: string): boolean {
  return !/^(previous|converted-|own$)/.test(copy);
}

/**
 * Makes a durable directory the copy with that id, which nothing uses yet.
 *
 * @param hasImageUsers whether its files have their own owners.
 */
export async function stageRestored(
  disk: VolumeDisk,
  place: VolumePlace,
  id: string,
  directory: string,
  hasImageUsers = false,
): Promise<void> {
  await keepHalfSwappedCopy(disk, place, restoredOf(place));
  await disk.delete(restoredOf(place));
  const marker = { id, epoch: 0, ...hasImageUsers && { hasImageUsers } };
  await disk.create(restoredOf(place), marker, (to) => disk.files.rename(directory, to));
}

/** Deletes the copies of restores that have failed. */
export async function discardRestored(disk: VolumeDisk): Promise<void> {
  for (const staged of (await disk.list(RESTORED)).map(restoredOf)) {
    // One with an epoch is being swapped in.
    if (!(await disk.find(staged))?.marker?.epoch) await disk.delete(staged);
  }
}

/** Deletes the copy that a failed conversion has left. That began before the record got `epoch`. */
export async function discardConverted(
  disk: VolumeDisk,
  place: VolumePlace,
  epoch: number,
): Promise<void> {
  // A copy that is being swapped in has the volume's id instead.
  const id = (await disk.find(restoredOf(place)))?.marker?.id ?? "";
  if (Number(/^converted-(\d+)$/.exec(id)?.[1]) < epoch) await disk.delete(restoredOf(place));
}

/**
 * Makes a copy the volume, and sets the current one aside. It can be repeated after a crash at any
 * point, because the copy gets `marker` before anything is renamed.
 *
 * @returns `false` if there is no such copy. Nothing has changed then.
 */
export async function replaceCopy(
  disk: VolumeDisk,
  place: VolumePlace,
  copy: string,
  marker: Marker,
): Promise<boolean> {
  const current = (await disk.find(place))?.marker;
  if (current?.id === marker.id && current.epoch >= marker.epoch) return true;
  const source = await findSource(disk, place, copy, marker);
  const found = source && await disk.find(source);
  if (source === undefined || found === undefined) return false;
  await disk.admit(found.marker ?? marker);
  await disk.mark(source, marker);
  if (source === place) return true;
  await disk.setAside(place);
  await disk.rename(source, place);
  return true;
}

/** The directory that `Replacement.copy` names. */
async function findSource(
  disk: VolumeDisk,
  place: VolumePlace,
  copy: string,
  marker: Marker,
): Promise<VolumePlace | undefined> {
  if (copy === "own") return place;
  const staged = restoredOf(place);
  const previous = (await disk.previous(place))
    .filter(({ id }) => withCopyId(copy, id) === `previous-${id}`).map(previousOf);
  // A retry must pick the copy that an interrupted attempt marked, even if another is now newer.
  for (const candidate of [staged, ...previous]) {
    const found = (await disk.find(candidate))?.marker;
    const isChosen = found?.id === marker.id && found.epoch === marker.epoch;
    if (isChosen || found?.id === copy) return candidate;
  }
  return previous[0];
}
