/**
 * The forms in which 0.5.0 left a volume's *previous copy*: the files that a restore has set aside.
 * Such a copy may be the only one of its data. It keeps its name on disk, where every release since
 * looks for it, and nothing here deletes it.
 *
 * @module
 */

/** The id under which operators see `NAME.previous`. Any other id is a time in UTC. */
const UNDATED = "undated";

/** The volume and the id of the copy in a directory, if that is `NAME.previous`. */
export function undatedCopyIn(directory: string): { name: string; id: string } | undefined {
  const [, name] = directory.match(/^([^.]+)\.previous$/) ?? [];
  return name === undefined ? undefined : { name, id: UNDATED };
}

/** The inverse of {@linkcode undatedCopyIn}. */
export function undatedDirectoryOf(name: string, id: string): string | undefined {
  return id === UNDATED ? `${name}.previous` : undefined;
}

/**
 * Reads the `copy` of a replacement that was in progress when its cluster stopped. Without an id,
 * `previous` matches each `candidate`, of which the member takes the marked one or the newest.
 */
export function withCopyId(copy: string, candidate: string): string {
  return copy === "previous" ? `previous-${candidate}` : copy;
}

/** The operations on a member's directories that {@linkcode keepHalfSwappedCopy} needs. */
export interface CopyDisk<Place> {
  /** Looks for a directory, and reads its marker. */
  find(place: Place): Promise<{ marker?: { epoch: number } | undefined } | undefined>;
  /** Makes `copy` the newest previous copy of `volume`. */
  setAside(volume: Place, copy: Place): Promise<void>;
}

/**
 * Makes `NAME.restored` a previous copy, if it has been in use. An interrupted return to a previous
 * copy left it under that name, with an epoch above 0. A mere download has the epoch 0.
 */
export async function keepHalfSwappedCopy<Place>(
  disk: CopyDisk<Place>,
  volume: Place,
  restored: Place,
): Promise<void> {
  if ((await disk.find(restored))?.marker?.epoch) await disk.setAside(volume, restored);
}
