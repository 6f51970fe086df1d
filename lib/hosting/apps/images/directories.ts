/**
 * Where the data directory has unpacked layers, for each value of an application's `users`. With
 * `one`, the node's user owns every file. With `image`, files keep the image's owners, mapped to
 * the user pool (the host's subordinate user IDs). Only a process with that pool can delete them.
 */
export const LAYER_DIRECTORIES = { one: "apps/.layers", image: "apps/.pool-layers" } as const;

/** A value of `users`. */
export type Users = keyof typeof LAYER_DIRECTORIES;
