/**
 * Whether a member's release can keep other users out. Members of 0.8.0 cannot, and are admitted
 * until the cluster's version has risen.
 */
export function knowsOwnUser(version: unknown): boolean {
  return typeof version === "number" && version >= 9;
}

/** The first release whose secured nodes isolate their applications without being told. */
export const ISOLATES_BY_DEFAULT = "0.9.0";
