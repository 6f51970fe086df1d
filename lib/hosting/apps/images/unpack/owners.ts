/**
 * Looks up who owns a directory in a container image, which helps to choose the user that the image
 * runs as. Unpacking gives all files to one user, so the original owners are recorded separately.
 */
import { posix } from "node:path";

/** The owners of a layer's directories, by absolute path. A large layer omits the deeper ones. */
export type LayerOwners = readonly { readonly path: string; readonly uid: number }[];

/**
 * The user id that an image gives to a directory, or else to its nearest recorded parent. `layers`
 * starts with the base layer, and later ones override it.
 */
export function ownerOf(layers: readonly LayerOwners[], directory: string): number {
  const owners = new Map(layers.flat().map(({ path, uid }) => [path, uid]));
  let path = directory;
  while (!owners.has(path) && path !== posix.dirname(path)) path = posix.dirname(path);
  return owners.get(path) ?? 0;
}
