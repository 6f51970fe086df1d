import {
  type Address,
  ClusterError,
  isAddress,
  isJsonObject,
  isoTime,
  JOIN_MS,
  type Json,
  type Millis,
  parseAddress,
  type Ports,
} from "../../base/core/mod.ts";
import { askAdmission, askRenewal } from "./ask_admission.ts";
import type { AuthorityKeys } from "./authority_keys.ts";
import { type CertificateSubject, issueCertificate } from "./certificates.ts";
import type { Cryptography } from "./cryptography.ts";
import type { LinkGuard, MemberCertificate } from "./link_guard.ts";
import {
  CERTIFICATE_LIFE_MS,
  CERTIFICATES_SHOWN,
  chainOf,
  type IssueRecord,
  memberUri,
  RENEWAL_GRACE_MS,
  type Token,
} from "./rules/mod.ts";
import { type KeptSecurity, pairOf } from "./secured_identity.ts";
import type { SecurityTable } from "./security_table.ts";

/** What a restarting member needs to replace an outdated certificate. */
export interface ReturningMember {
  readonly cryptography: Cryptography;
  readonly guard: LinkGuard;
  readonly keys: AuthorityKeys;
  /** The network, secured by the guard. */
  readonly ports: Pick<Ports, "clock" | "network">;
  /** The token that it was started with, if any. */
  readonly token: Token | undefined;
  /** The known member addresses. */
  readonly members: readonly Address[];
  /** Stores the private key of a certificate that is about to be requested. */
  readonly keepComing: (privateKey: string) => void;
}

/**
 * The certificate with which a member restarts.
 *
 * | its stored certificate | what it does |
 * |---|---|
 * | expired or from a replaced CA, and it is a voter with the CA key | signs its own, so a cluster that was off for a year returns, voters first |
 * | does not lead to the CA of its token | rejoins with the token, under its old id |
 * | is valid | uses it |
 * | expired less than 30 days ago | renews it through a member, with its old key |
 * | expired earlier | rejoins with a token, under its old id |
 *
 * @throws {ClusterError} `CERTIFICATE_EXPIRED` if it needs a token, or the cluster's refusal.
 */
export async function presentCertificate(
  returning: ReturningMember,
  { certificate, authorities, comingKey }: KeptSecurity,
): Promise<MemberCertificate> {
  const { cryptography, guard, keys, ports, token, members } = returning;
  const now = ports.clock.wallTime();
  const [own, signer] = cryptography.factsOf(certificate.chain);
  if (own === undefined) return certificate;
  const isOver = now >= own.notAfter;
  const record = authorities.at(-1);
  const authority = record === undefined ? undefined : keys.open(record);
  // After a readmission the stored CAs are stale until the next policy arrives.
  const isKnown = authorities.some(({ pin }) => pin === signer?.key);
  const isReplaced = isKnown && record?.pin !== signer?.key;
  const maySign = certificate.kind === "voter" && isKnown && (isOver || isReplaced);
  if (maySign && record !== undefined && authority !== undefined) {
    const { publicKey, privateKey } = await cryptography.newKeyPair();
    const lifeMs = CERTIFICATE_LIFE_MS;
    const issued = issueCertificate(cryptography, authority, certificate, publicKey, now, lifeMs);
    const chain = chainOf((await issued).certificate, record);
    const trust = authorities.map((each) => each.certificate);
    return { ...certificate, chain, trust, privateKey };
  }
  const { id } = certificate;
  const admitAgain = async (by: Token) => {
    const pair = pairOf(cryptography, certificate.privateKey);
    const admitted = await askAdmission(ports, cryptography, members, by, id, JOIN_MS, pair);
    if (admitted.cluster === certificate.cluster) return admitted;
    // Storing that certificate would lock the node out of its own cluster.
    throw new ClusterError(
      "OTHER_CLUSTER",
      `That token is for cluster ${admitted.cluster}, but this node's data directory belongs to ` +
        `cluster ${certificate.cluster}: to join the former, use an empty --data directory and ` +
        "a new token, as this one has been used; to rejoin the latter, omit the token",
    );
  };
  if (token !== undefined && !isLedTo(cryptography, certificate, token.pin)) {
    // This may also be its original token, which pins a long-replaced CA.
    const admitted = await admitAgain(token).catch((error) => {
      if (["OTHER_CLUSTER", "REMOVED"].includes(ClusterError.from(error).code)) throw error;
    });
    if (admitted !== undefined) return admitted;
  }
  if (!isOver) return certificate;
  if (now < own.notAfter + RENEWAL_GRACE_MS) {
    guard.become(certificate);
    const privateKey = comingKey ?? (await cryptography.newKeyPair()).privateKey;
    returning.keepComing(privateKey);
    const pair = pairOf(cryptography, privateKey);
    return await askRenewal(ports, cryptography, members, certificate, JOIN_MS, pair);
  }
  if (token === undefined) {
    throw new ClusterError(
      "CERTIFICATE_EXPIRED",
      `This node's certificate expired at ${isoTime(own.notAfter)}, too long ago to be renewed: ` +
        "start it once with a new --token",
    );
  }
  return await admitAgain(token);
}

/** Whether the chain leads to that CA. Merely trusting the CA does not get the member accepted. */
function isLedTo(
  cryptography: Pick<Cryptography, "factsOf">,
  { chain }: MemberCertificate,
  pin: string,
): boolean {
  return cryptography.factsOf(chain).slice(1).some(({ key }) => key === pin);
}

/** The member addresses in a node's stored identity. */
export function knownAddresses(identity: Json | undefined): Address[] {
  const members = isJsonObject(identity) ? identity["members"] : undefined;
  return (Array.isArray(members) ? members : []).map((member) =>
    isJsonObject(member) ? member["address"] : undefined
  ).filter((address) => typeof address === "string" && isAddress(address))
    .map((address) => parseAddress(address as string));
}

/**
 * The record for a certificate that a voter issued to itself. `at` is in Unix milliseconds.
 *
 * @throws {ClusterError} `FORBIDDEN` unless a trusted CA signed it for that voter. While a
 * compromised CA is being replaced, only the new one counts.
 */
export function selfIssued(
  cryptography: Pick<Cryptography, "factsOf">,
  { authorities, rotation }: Pick<SecurityTable, "authorities" | "rotation">,
  { cluster, id, kind }: CertificateSubject,
  chain: readonly string[],
  at: Millis,
): IssueRecord {
  const [own, signer] = cryptography.factsOf(chain.slice(0, CERTIFICATES_SHOWN));
  const counting = rotation?.admin === undefined ? authorities : authorities.slice(-1);
  const authority = counting.find(({ pin }) => pin === signer?.key)?.pin;
  const isSound = own?.isSignedByNext === true &&
    own.names === `URI:${memberUri(cluster, kind, id)}`;
  if (authority === undefined || own === undefined || !isSound) {
    throw new ClusterError("FORBIDDEN", "That certificate is not signed by a trusted CA");
  }
  return { node: id, kind, key: own.key, notAfter: own.notAfter, at, authority };
}
