import { ClusterError } from "../errors.ts";

/**
 * The features of the protocol that a client or worker may lack. It would ignore their fields, so
 * its node checks before it relies on one. Nodes have them all.
 */
export const CAPABILITIES = [
  "streams",
  "forward",
  "transactions",
  "one-phase",
  "meta",
  "transactions-0.5",
] as const;

/** The name of an optional feature. */
export type Capability = typeof CAPABILITIES[number];

/** The known capabilities in a `capabilities` field; none if it is absent or malformed. */
export function parseCapabilities(field: unknown): readonly Capability[] {
  return Array.isArray(field) ? CAPABILITIES.filter((name) => field.includes(name)) : [];
}

/** The error for a client or worker that lacks a capability. */
export function unsupported(capability: Capability, who: string): ClusterError {
  return new ClusterError("NOT_SUPPORTED", `${who} does not support ${capability}: upgrade it`, {
    details: { capability },
  });
}
