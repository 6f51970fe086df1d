import {
  type CertificateFacts,
  ClusterError,
  type ClusterId,
  isId,
  isoTime,
  type LinkIdentity,
  type Millis,
  type NodeId,
  type ShownCertificates,
  type Standing,
} from "../../../base/core/mod.ts";
import { CERTIFICATE_BYTES, CERTIFICATES_SHOWN, RENEWAL_GRACE_MS } from "./limits.ts";

/** The trust settings against which a peer is verified. */
export interface Beliefs {
  /** The trusted CAs' pins: the SHA-256 of their public keys, in hex. */
  readonly pins: ReadonlySet<string>;
  /** Whether it has the CA certificates, so that TLS has verified the chain too. */
  readonly hasTrust: boolean;
  /** Its cluster; `undefined` while only a pin is known. */
  readonly cluster: ClusterId | undefined;
  /** Whether a member was removed. */
  isRemoved(node: NodeId): boolean;
}

/** The name of a member in its certificate. */
export function memberUri(cluster: ClusterId, kind: string, id: NodeId): string {
  return `muster://${cluster}/${kind}/${id}`;
}

/**
 * Verifies a peer's certificates. TLS has proved possession of the leaf's key; this checks the
 * chain, the dates and the identity.
 *
 * @param wallTime this machine's clock, in Unix milliseconds.
 * @param dialled set for an outgoing link. A dialled peer's certificate must be unexpired, since a
 * member renews by dialling others.
 */
export function judge(
  shown: ShownCertificates,
  beliefs: Beliefs,
  wallTime: Millis,
  dialled?: { readonly expected?: NodeId | undefined },
): Standing | ClusterError {
  const { chain, bytes, isAuthorized } = shown;
  const [own] = chain;
  if (own === undefined) {
    return dialled === undefined
      ? { standing: "stranger" }
      : new ClusterError("WRONG_AUTHORITY", "the peer presented no certificate");
  }
  if (chain.length > CERTIFICATES_SHOWN || bytes > CERTIFICATE_BYTES) {
    const most = `${CERTIFICATES_SHOWN} certificates and ${CERTIFICATE_BYTES} bytes`;
    return new ClusterError("BAD_MESSAGE", `It presented more than ${most}`);
  }
  const authority = authorityOf(chain, beliefs.pins, wallTime);
  if (authority === undefined) return wrongAuthority(beliefs.pins, dialled !== undefined);
  if (authority instanceof ClusterError) return authority;
  const identity = identityOf(own, authority);
  if (identity instanceof ClusterError) return identity;
  const { id, cluster } = identity;
  if (beliefs.cluster !== undefined && cluster !== beliefs.cluster) {
    return new ClusterError("OTHER_CLUSTER", `Its certificate belongs to cluster ${cluster}`, {
      details: { cluster },
    });
  }
  if (dialled?.expected !== undefined && dialled.expected !== id) {
    return new ClusterError(
      "IDENTITY_MISMATCH",
      `expected member ${dialled.expected}, but ${id} answered`,
    );
  }
  if (beliefs.isRemoved(id)) {
    return new ClusterError("REMOVED", "It was removed from the cluster; join again with a token");
  }
  return judgeDates(own, identity, wallTime, dialled !== undefined, {
    isBelieved: isAuthorized || !beliefs.hasTrust,
    pins: beliefs.pins,
  });
}

/** Checks the leaf certificate's dates. */
function judgeDates(
  own: CertificateFacts,
  identity: LinkIdentity,
  wallTime: Millis,
  isDialled: boolean,
  { isBelieved, pins }: { isBelieved: boolean; pins: ReadonlySet<string> },
): Standing | ClusterError {
  if (wallTime < own.notBefore) return notYetValid(own, wallTime);
  const clock = clockText(wallTime);
  if (wallTime >= own.notAfter) {
    const mayRenew = wallTime < own.notAfter + RENEWAL_GRACE_MS;
    if (mayRenew && !isDialled) return { standing: "may-renew", identity };
    const advice = mayRenew ? "it renews it by dialling another member" : "join again with a token";
    return new ClusterError(
      "CERTIFICATE_EXPIRED",
      `Its certificate expired at ${isoTime(own.notAfter)}, and ${clock}: ${advice}`,
    );
  }
  // If TLS had the same CAs, it must agree.
  return isBelieved ? { standing: "member", identity } : wrongAuthority(pins, isDialled);
}

/**
 * The pin of the trusted CA that a chain leads to. Each step must be signed by the next and
 * unexpired, and the CA is matched by key, never by name. Returns an error if a step is not valid
 * yet.
 */
function authorityOf(
  chain: readonly CertificateFacts[],
  pins: ReadonlySet<string>,
  wallTime: Millis,
): string | ClusterError | undefined {
  let young: CertificateFacts | undefined;
  // Skip the leaf: it is never a CA, even if its key is the pinned one.
  for (let at = 1; at < chain.length; at++) {
    const below = chain[at - 1] as CertificateFacts;
    const step = chain[at] as CertificateFacts;
    if (!below.isSignedByNext || !step.isAuthority || wallTime >= step.notAfter) return undefined;
    if (wallTime < step.notBefore) young ??= step;
    if (pins.has(step.key)) return young === undefined ? step.key : notYetValid(young, wallTime);
  }
  return undefined;
}

/** The CA keys in a chain up to the first trusted one; empty if it leads to none. */
export function provenKeys(
  chain: readonly CertificateFacts[],
  pins: ReadonlySet<string>,
  wallTime: Millis,
): ReadonlySet<string> {
  const trusted = authorityOf(chain, pins, wallTime);
  const steps = chain.slice(1).map(({ key }) => key);
  return new Set(typeof trusted !== "string" ? [] : steps.slice(0, steps.indexOf(trusted) + 1));
}

/** Parses a leaf's identity. It must name exactly one member. */
function identityOf(own: CertificateFacts, authority: string): LinkIdentity | ClusterError {
  const { names, serial, notAfter } = own;
  const [, cluster, kind, id] = /^URI:muster:\/\/([^/,]+)\/(voter|node)\/([^/,]+)$/.exec(names) ??
    [];
  const isMember = isId(cluster) && isId(id) && (kind === "voter" || kind === "node");
  if (!isMember || own.isAuthority) {
    return new ClusterError("IDENTITY_MISMATCH", "Its certificate names no member of a cluster");
  }
  return { kind, id, cluster, serial, notAfter, authority };
}

function notYetValid({ notBefore }: CertificateFacts, wallTime: Millis): ClusterError {
  return new ClusterError(
    "CERTIFICATE_NOT_YET_VALID",
    `Its certificate is valid from ${isoTime(notBefore)}, and ${clockText(wallTime)}`,
  );
}

function clockText(wallTime: Millis): string {
  return `this machine's clock says ${isoTime(wallTime)}`;
}

function wrongAuthority(pins: ReadonlySet<string>, isDialled: boolean): ClusterError {
  const [pin = ""] = pins;
  const advice = isDialled
    ? "a wrong address, an intercepted connection, or a token from before a CA rotation"
    : "it belongs to another cluster, or was offline during a CA rotation; in that case start " +
      "it once with a new --token";
  return new ClusterError(
    "WRONG_AUTHORITY",
    `its certificate is not signed by the trusted CA (${pin.slice(0, 12)}…): ${advice}`,
  );
}
