/** The version of this program; `deno.json` says the same, and a test keeps the two equal. */
export const VERSION = "0.9.0";
/** The commit that a binary was built from, set by the build; empty when run from source. */
export const COMMIT: string = "";

/** The cluster version of this release. It counts releases: 8 is 0.8.x, and 9 is 0.9.x. */
export const CLUSTER_VERSION = 9;

/** The oldest version that a peer may have: one release behind. */
export const OLDEST_PEER_VERSION: number = CLUSTER_VERSION - 1;

/** The first release with a cluster version. */
export function releaseOfVersion(version: number): string {
  return `0.${version}.0`;
}
