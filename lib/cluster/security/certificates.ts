import type {
  Authority,
  CertificateTimes,
  ClusterId,
  MemberKind,
  Millis,
  NodeId,
} from "../../base/core/mod.ts";
import type { Cryptography } from "./cryptography.ts";
import { AUTHORITY_LIFE_MS, CLOCK_LEEWAY_MS, memberUri } from "./rules/mod.ts";

/** The subject of a member's certificate. */
export interface CertificateSubject {
  /** The cluster. */
  readonly cluster: ClusterId;
  /** The member. */
  readonly id: NodeId;
  /** Its kind. */
  readonly kind: MemberKind;
}

/** Creates a cluster's CA. `number`, from 1, makes its name unique. */
export function newClusterAuthority(
  cryptography: Cryptography,
  cluster: ClusterId,
  number: number,
  now: Millis,
): Promise<Authority> {
  return cryptography.newAuthority(`Muster ${cluster} ${number}`, from(now, AUTHORITY_LIFE_MS));
}

/** Signs a member's certificate, and returns it with its expiry. */
export async function issueCertificate(
  cryptography: Cryptography,
  authority: Authority,
  { cluster, id, kind }: CertificateSubject,
  publicKey: string,
  now: Millis,
  lifeMs: Millis,
): Promise<{ certificate: string; notAfter: Millis }> {
  const times = from(now, lifeMs);
  const uri = memberUri(cluster, kind, id);
  const certificate = await cryptography.signMember(authority, uri, publicKey, times);
  return { certificate, notAfter: times.notAfter };
}

/** A validity period in whole seconds, backdated by an hour for slow clocks. */
function from(now: Millis, lifeMs: Millis): CertificateTimes {
  const second = Math.floor(now / 1_000) * 1_000;
  return { notBefore: second - CLOCK_LEEWAY_MS, notAfter: second + lifeMs };
}
