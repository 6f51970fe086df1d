import { isWithin } from "../../../core/mod.ts";

/** The directories of a layer whose owner is not their parent's, by absolute path. */
export type LayerOwners = readonly { readonly path: string; readonly uid: number }[];

/** The user id that an image gives to a directory. The layers are in the order of its manifest. */
export function ownerOf(layers: readonly LayerOwners[], directory: string): number {
  const above = layers.flat().filter(({ path }) => isWithin(directory, path));
  return above.sort((one, other) => one.path.length - other.path.length).at(-1)?.uid ?? 0;
}
