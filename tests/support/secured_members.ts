import type {
  Authority,
  ClusterId,
  LinkCredentials,
  LinkSecurity,
  MemberKind,
  Millis,
  NodeId,
  ShownCertificates,
  Standing,
} from "../../lib/base/core/mod.ts";
import { newAuthority, newKeyPair, signMember } from "../../lib/base/io/tls/authority.ts";
import { SystemIds } from "../../lib/base/io/mod.ts";
import { factsOf } from "../../lib/base/io/tls/mod.ts";
import { judge, memberUri } from "../../lib/cluster/security/rules/mod.ts";

const HOUR_MS = 3_600_000;

/** What a test makes certificates of: an authority and its cluster. */
export interface TestAuthority extends Authority {
  readonly cluster: ClusterId;
  /** As a token names it. */
  readonly pin: string;
}

/** An authority that lives an hour before and after now, or as it is told. */
export async function testAuthority(
  cluster: ClusterId = new SystemIds().next(),
  times = around(Date.now()),
): Promise<TestAuthority> {
  const authority = await newAuthority(`Muster ${cluster} 1`, times);
  const pin = factsOf([authority.certificate])[0]?.key as string;
  return { ...authority, cluster, pin };
}

/** A member's certificate with the authority's behind it, and its key. */
export async function memberCredentials(
  authority: TestAuthority,
  id: NodeId,
  { kind = "voter" as MemberKind, times = around(Date.now()) } = {},
): Promise<LinkCredentials & { readonly chain: string; readonly key: string }> {
  const { publicKey, privateKey } = await newKeyPair();
  const uri = memberUri(authority.cluster, kind, id);
  const own = await signMember(authority, uri, publicKey, times);
  return {
    trust: [authority.certificate],
    chain: own + authority.certificate,
    key: privateKey,
  };
}

/** How a test's side of a link is secured; what it was shown is kept. */
export class TestSecurity implements LinkSecurity {
  readonly shown: ShownCertificates[] = [];
  credentials: LinkCredentials;
  readonly #authority: TestAuthority;

  constructor(authority: TestAuthority, credentials: LinkCredentials) {
    this.#authority = authority;
    this.credentials = credentials;
  }

  judge(shown: ShownCertificates, dialled?: { expected?: NodeId | undefined }): Standing {
    this.shown.push(shown);
    const { pin, cluster } = this.#authority;
    const hasTrust = this.credentials.trust.length > 0;
    const beliefs = { pins: new Set([pin]), hasTrust, cluster, isRemoved: () => false };
    return judge(shown, beliefs, Date.now(), dialled) as Standing;
  }

  isMemberHost(): boolean {
    return true;
  }
}

/** An hour before and after a time. */
export function around(wallTime: Millis): { notBefore: Millis; notAfter: Millis } {
  return { notBefore: wallTime - HOUR_MS, notAfter: wallTime + HOUR_MS };
}
