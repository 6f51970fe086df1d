import { OLDEST_PEER_VERSION } from "../version.ts";
import { RESERVED_TAG_PREFIX } from "./metadata.ts";

/** The cluster version of the release that a member runs, or ran when it was last seen. */
export const VERSION_TAG: string = `${RESERVED_TAG_PREFIX}version`;

/** Reads {@linkcode VERSION_TAG}. A member without it counts as the previous release. */
export function versionIn(tags: Readonly<Record<string, string>>): number {
  return Number(tags[VERSION_TAG]) || OLDEST_PEER_VERSION;
}
