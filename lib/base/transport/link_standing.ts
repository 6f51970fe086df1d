import {
  ClusterError,
  isoTime,
  type Link,
  type Need,
  type NodeId,
  type Rights,
  TOKEN_REQUIRED,
} from "../core/mod.ts";
import type { Connection } from "./connection.ts";
import type { Hello } from "./handshake.ts";

/**
 * Who may send a message or call a service. A peer without a hello counts as a client.
 *
 * In a secured cluster, `voter` requires a voter's certificate, and all but `stranger` require
 * authentication. In a plain one, `voter` means any member and `stranger` any client.
 */
export type Sender = "member" | "voter" | "client" | "stranger" | "anyone";

/**
 * Throws unless a member's hello on a secured link matches a valid certificate. This check comes
 * before all others.
 */
export function checkStanding({ standing }: Link, { role, node }: Hello): void {
  if (standing === undefined || role === "client") return;
  if (standing instanceof ClusterError) throw standing;
  if (standing.standing === "stranger") {
    throw new ClusterError(
      "UNAUTHENTICATED",
      "A member of a secured cluster must present a certificate: join with --token",
    );
  }
  if (standing.standing === "may-renew") {
    // A member renews before it dials, so one clock is wrong, and other members may accept it.
    throw new ClusterError(
      "CERTIFICATE_EXPIRED",
      `Its certificate expired at ${isoTime(standing.identity.notAfter)}, according to this ` +
        "machine's clock: check both clocks",
      { retryable: true },
    );
  }
  checkIsNamed(standing.identity.id, node?.id);
}

/** Whether the peer has a voter's certificate. Always true without TLS. */
export function isOfVoter({ standing }: Pick<Link, "standing">): boolean {
  return standing === undefined ||
    ("identity" in standing && standing.standing === "member" &&
      standing.identity.kind === "voter");
}

/** Throws `IDENTITY_MISMATCH` unless the claimed id is the certified one. */
export function checkIsNamed(certified: NodeId, said: NodeId | undefined): void {
  if (certified === said) return;
  const reason = `Its certificate belongs to ${certified}, but it claims to be ${said}`;
  throw new ClusterError("IDENTITY_MISMATCH", reason);
}

/**
 * Authorizes a message of a known type that the peer's role may send. Returns the error if it is
 * denied. Without TLS everything is allowed.
 *
 * @param needs the permissions that a client needs. Among members they restrict only non-voters,
 * which may not deploy, or operate or administer the cluster.
 */
export function accessFault(
  { link: { standing }, peer }: Pick<Connection, "link" | "peer">,
  from: Sender,
  needs: readonly Need[],
): ClusterError | undefined {
  if (standing === undefined || from === "stranger") return undefined;
  if (standing instanceof ClusterError) return standing;
  const { rights } = peer;
  if (rights !== undefined) return rightsFault(rights, needs);
  // A member's certificate grants no rights to a client.
  if (standing.standing !== "member" || peer.role === "client") {
    return new ClusterError("UNAUTHENTICATED", TOKEN_REQUIRED);
  }
  if (standing.identity.kind === "voter") return undefined;
  if (from === "voter") {
    return new ClusterError("FORBIDDEN", "Only members that may vote can send that message");
  }
  // The owner of a non-voter is not an operator, and admin tokens are never sent to it.
  const operated = needs.find(({ action }) =>
    action === "operate" || action === "admin" || action === "deploy"
  );
  return operated === undefined ? undefined : new ClusterError(
    "FORBIDDEN",
    "A non-voting member cannot run operator commands: connect to one that may vote, with an " +
      "admin token",
  );
}

/** The error for a client whose token has ended, or lacks one of these permissions. */
export function rightsFault(rights: Rights, needs: readonly Need[]): ClusterError | undefined {
  if (rights.over !== undefined) return rights.over;
  const missing = needs.find((need) => !rights.allows(need));
  return missing === undefined ? undefined : forbidden(missing);
}

/**
 * Throws a `TypeError`, which stops the node from starting, if a message or service is open to
 * clients but does not declare its `needs`. `what` names it in the error.
 */
export function checkSaysNeeds(what: string, from: Sender, needs: unknown): void {
  if (needs !== undefined || (from !== "client" && from !== "anyone")) return;
  throw new TypeError(
    `${what} is open to clients, but does not declare its required permission ("needs")`,
  );
}

function forbidden({ action, name, isPrefix }: Need): ClusterError {
  const what = name === undefined ? "" : ` ${isPrefix === true ? `${name}*` : name}`;
  const deed = action === "admin" ? "administer the cluster" : `${action}${what}`;
  return new ClusterError("FORBIDDEN", `Your token does not let you ${deed}`, {
    details: { action, ...(name === undefined ? {} : { name }) },
  });
}
