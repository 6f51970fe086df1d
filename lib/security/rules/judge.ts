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
} from "../../core/mod.ts";
import { CERTIFICATE_BYTES, CERTIFICATES_SHOWN, RENEWAL_GRACE_MS } from "./limits.ts";

/** What a side believes when it judges another. */
export interface Beliefs {
  /** The pins of the authorities that it trusts: SHA-256 of their public keys, in hex. */
  readonly pins: ReadonlySet<string>;
  /** Whether it has the authorities' certificates, so that TLS has judged by them as well. */
  readonly hasTrust: boolean;
  /** The cluster that it is for; `undefined` while it knows but a pin. */
  readonly cluster: ClusterId | undefined;
  /** Whether a member was removed. */
  isRemoved(node: NodeId): boolean;
}

/** The name of a member in its certificate. */
export function memberUri(cluster: ClusterId, kind: string, id: NodeId): string {
  return `muster://${cluster}/${kind}/${id}`;
}

/**
 * Judges who is at the other end of a link, by what it showed.
 *
 * TLS has proved that the other side has the private key of its first certificate. Everything else
 * is decided here: that the certificates lead to an authority that is trusted, whose dates hold,
 * and whom the certificate names.
 *
 * @param wallTime milliseconds since 1970, by this machine's clock.
 * @param dialled of a link that this side made: whom it is to lead to, where one is expected. A
 * dialled node has to be a member now: one whose certificate has expired renews it by dialling
 * others.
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

/** What the dates of the member's own certificate make of it. */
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
  // Where TLS had the same authorities to judge by, both have to agree.
  return isBelieved ? { standing: "member", identity } : wrongAuthority(pins, isDialled);
}

/**
 * The pin of the trusted authority that a chain leads to: each step signed by the next, with its
 * dates right, and the last known by its key, never by its name. An error where it does lead there,
 * but by a clock that is slow.
 */
function authorityOf(
  chain: readonly CertificateFacts[],
  pins: ReadonlySet<string>,
  wallTime: Millis,
): string | ClusterError | undefined {
  let young: CertificateFacts | undefined;
  // The member's own certificate is no authority's, even if its key is the pinned one.
  for (let at = 1; at < chain.length; at++) {
    const below = chain[at - 1] as CertificateFacts;
    const step = chain[at] as CertificateFacts;
    if (!below.isSignedByNext || !step.isAuthority || wallTime >= step.notAfter) return undefined;
    if (wallTime < step.notBefore) young ??= step;
    if (pins.has(step.key)) return young === undefined ? step.key : notYetValid(young, wallTime);
  }
  return undefined;
}

/**
 * The keys of the authorities that a chain proves to who trusts some already: each step up to the
 * first of those. Of a chain that leads to none there are none.
 */
export function provenKeys(
  chain: readonly CertificateFacts[],
  pins: ReadonlySet<string>,
  wallTime: Millis,
): ReadonlySet<string> {
  const trusted = authorityOf(chain, pins, wallTime);
  const steps = chain.slice(1).map(({ key }) => key);
  return new Set(typeof trusted !== "string" ? [] : steps.slice(0, steps.indexOf(trusted) + 1));
}

/** Whom a certificate names: one member, and nothing else. */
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
