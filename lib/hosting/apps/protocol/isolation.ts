import { ClusterError } from "../../../base/core/mod.ts";

/** What the master knows of a member that accepts deploys. */
export interface KnownMember {
  /** For the error. */
  readonly name: string;
  /** Whether it may vote. */
  readonly isTrusted: boolean;
  /** Whether it is up. */
  readonly isPresent: boolean;
  /** Absent until it has reported. */
  readonly isolates?: boolean | undefined;
}

/** The error for members that do not isolate, and so refuse `what`. */
export function notIsolated(what: string, missing: readonly string[]): ClusterError {
  const reason = `${what} needs isolation: start ${missing.join(", ")} with --isolate`;
  return new ClusterError("FORBIDDEN", reason, { details: { missing: [...missing] } });
}

/**
 * Refuses early what a member that may vote would refuse. Placement does not matter, since hooks
 * run on every member. Other members cannot fail a rollout, and are left behind.
 */
export function checkVotersIsolate(what: string, members: readonly KnownMember[]): void {
  const missing = members
    .filter(({ isTrusted, isPresent, isolates }) => isTrusted && isPresent && isolates === false);
  if (missing.length > 0) throw notIsolated(what, missing.map(({ name }) => name));
}

/** Says that members lack the pool of user ids, and how they get it. */
export function userPoolAdvice(members: readonly string[]): string {
  return `there is no pool of user ids on ${members.join(", ")}. Run muster machine upgrade, or ` +
    "for a host that you set up by hand, see docs/reference/deployment.md#the-user-pool";
}
