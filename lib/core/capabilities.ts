import { ClusterError } from "./errors.ts";
import { RESERVED_TAG_PREFIX } from "./metadata.ts";

/**
 * The protocol extensions of this version. Older versions ignore fields that they do not know, so
 * a sender must check that the next hop supports an extension before it relies on it.
 */
export const CAPABILITIES = [
  "streams",
  "forward",
  "events",
  "routes",
  "transactions",
] as const;

/** The name of a protocol extension. */
export type Capability = typeof CAPABILITIES[number];

/** Lists a member's capabilities. Older members pass tags on, but drop unknown record fields. */
export const CAPABILITIES_TAG: string = `${RESERVED_TAG_PREFIX}can`;

/** The known capabilities in a `capabilities` field; none if it is absent or malformed. */
export function parseCapabilities(field: unknown): readonly Capability[] {
  return Array.isArray(field) ? CAPABILITIES.filter((name) => field.includes(name)) : [];
}

/** The capabilities that a member advertises in its tags. */
export function capabilitiesIn(tags: Readonly<Record<string, string>>): readonly Capability[] {
  return parseCapabilities(tags[CAPABILITIES_TAG]?.split(","));
}

/** Adds the tag that advertises this version's capabilities. */
export function withCapabilities(tags: Readonly<Record<string, string>>): Record<string, string> {
  return { ...tags, [CAPABILITIES_TAG]: CAPABILITIES.join(",") };
}

/** The error for a member, client or worker that lacks a capability. */
export function unsupported(capability: Capability, who: string): ClusterError {
  return new ClusterError("NOT_SUPPORTED", `${who} does not support ${capability}: upgrade it`, {
    details: { capability },
  });
}
