/**
 * Where the data directory has unpacked layers, for each value of an application's `users`. Neither
 * kind can use the other's. Versions before 0.8.0 never look into the second directory, whose files
 * they could not delete.
 */
export const LAYER_DIRECTORIES = { one: "apps/.layers", image: "apps/.pool-layers" } as const;

/** A value of `users`. */
export type Users = keyof typeof LAYER_DIRECTORIES;
