import { RESERVED_TAG_PREFIX } from "../core/mod.ts";

/** What 0.8.0 expects a node or a JavaScript client to list. It checks these before their use. */
export const ANNOUNCED_CAPABILITIES: readonly string[] = [
  "streams",
  "forward",
  "events",
  "routes",
  "transactions",
  "one-phase",
  "put-each",
  "meta",
  "program-leases",
  "deploys",
  "advertise",
  "handoff",
  "direct",
  "app-env",
  "stop-first",
  "operations",
  "apps-0.5",
  "transactions-0.5",
  "apps-0.6",
  "apps-0.7",
  "apps-0.8",
];

/** The tag in which 0.8.0 looks for the capabilities of a member. */
export const ANNOUNCED_TAG: string = `${RESERVED_TAG_PREFIX}can`;

/**
 * The cluster version of a peer that states none, from the capabilities in its handshake.
 *
 * @returns 0 for an older node or JavaScript library, and `undefined` for any other program.
 */
export function unstatedVersion(capabilities: unknown): number | undefined {
  if (!Array.isArray(capabilities)) return undefined;
  if (capabilities.includes("apps-0.8")) return 8;
  // Only members have a use for this one, and the JavaScript library listed it as they did.
  return capabilities.includes("program-leases") ? 0 : undefined;
}

/**
 * Whether a member's release can keep other users out. Members of 0.8.0 cannot, and are admitted
 * until the cluster's version has risen.
 */
export function knowsOwnUser(version: unknown): boolean {
  return typeof version === "number" && version >= 9;
}
