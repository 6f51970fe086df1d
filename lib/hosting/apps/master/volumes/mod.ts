/**
 * The master's handlers of requests that move, adopt, restore, convert or delete a volume.
 *
 * | owns                                      | file                 |
 * |-------------------------------------------|----------------------|
 * | requests about any volume                 | `volume_requests.ts` |
 * | replacing a volume with a backup          | `volume_restores.ts` |
 * | converting volumes to another `users`     | `conversions.ts`     |
 * | requests about a volume with `copies`     | `copy_requests.ts`   |
 * | volumes whose first start did not succeed | `first_starts.ts`    |
 *
 * @module
 */
export { convertNext } from "./conversions.ts";
export { checkQuiet, VolumeRequests } from "./volume_requests.ts";
export { type RestoreTarget, VolumeRestores } from "./volume_restores.ts";
