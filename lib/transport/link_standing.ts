import {
  ClusterError,
  isoTime,
  type Link,
  type Need,
  type NodeId,
  TOKEN_REQUIRED,
} from "../core/mod.ts";
import type { Connection } from "./connection.ts";
import type { Hello } from "./handshake.ts";

/**
 * Who may send a message, or call a service. A peer that says no hello, such as a person who types
 * lines, counts as a client.
 *
 * In a secured cluster a `voter` is a member of the trusted core, and everybody but a `stranger`
 * has shown who it is. In a plain one a voter is any member, and a stranger any client.
 */
export type Sender = "member" | "voter" | "client" | "stranger" | "anyone";

/**
 * Checks that a link may be opened as a hello says: over a secured link a member is who its
 * certificate names, and the side without one is a client.
 *
 * @throws {ClusterError} why the link is refused before anything else is looked at.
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
    // A member renews before it dials: so one of the two clocks is wrong, and others may let it in.
    throw new ClusterError(
      "CERTIFICATE_EXPIRED",
      `Its certificate expired at ${isoTime(standing.identity.notAfter)}, according to this ` +
        "machine's clock: check both clocks",
      { retryable: true },
    );
  }
  checkIsNamed(standing.identity.id, node?.id);
}

/**
 * Whether the other side can know who leads: in a secured cluster members that may vote, as a
 * certificate shows.
 */
export function isOfVoter({ standing }: Pick<Link, "standing">): boolean {
  return standing === undefined ||
    ("identity" in standing && standing.standing === "member" &&
      standing.identity.kind === "voter");
}

/**
 * Checks that a node is who its certificate names.
 *
 * @throws {ClusterError} `IDENTITY_MISMATCH`.
 */
export function checkIsNamed(certified: NodeId, said: NodeId | undefined): void {
  if (certified === said) return;
  const reason = `Its certificate belongs to ${certified}, but it claims to be ${said}`;
  throw new ClusterError("IDENTITY_MISMATCH", reason);
}

/**
 * Why the other side of a connection may not say something, when its type is known and its role may
 * send it.
 *
 * Plain links have no standing: there everybody is who they say, and may do everything.
 *
 * @param needs what it takes of a program. Among members it limits only those that may not vote:
 * they do nothing that operates the cluster.
 */
export function accessFault(
  { link: { standing }, peer }: Pick<Connection, "link" | "peer">,
  from: Sender,
  needs: readonly Need[],
): ClusterError | undefined {
  if (standing === undefined || from === "stranger") return undefined;
  if (standing instanceof ClusterError) return standing;
  const { rights } = peer;
  if (rights !== undefined) {
    if (rights.over !== undefined) return rights.over;
    const missing = needs.find((need) => !rights.allows(need));
    return missing === undefined ? undefined : forbidden(missing);
  }
  // A member's certificate makes it a member, and never a program that may do everything.
  if (standing.standing !== "member" || peer.role === "client") {
    return new ClusterError("UNAUTHENTICATED", TOKEN_REQUIRED);
  }
  if (standing.identity.kind === "voter") return undefined;
  if (from === "voter") {
    return new ClusterError("FORBIDDEN", "Only members that may vote can send that message");
  }
  // The owner of a machine without a vote is not an operator, and no operator shows it a token.
  const operated = needs.find(({ action }) => action === "operate" || action === "admin");
  return operated === undefined ? undefined : new ClusterError(
    "FORBIDDEN",
    "A non-voting member cannot run operator commands: connect to one that may vote, with an " +
      "admin token",
  );
}

/**
 * Checks that what programs may say or call says what it takes of them. What members do among
 * themselves takes nothing, and of strangers nothing is known.
 *
 * @param what its part and name, for the error.
 * @throws {TypeError} when it does not: a node with such a part does not start.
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
