import {
  type ClusterId,
  isJsonObject,
  type Json,
  type Millis,
  type NodeId,
} from "../../base/core/mod.ts";
import type { AuthorityKeys } from "./authority_keys.ts";
import { issueCertificate, newClusterAuthority } from "./certificates.ts";
import type { Cryptography } from "./cryptography.ts";
import type { MemberCertificate } from "./link_guard.ts";
import { newAdminToken, newToken } from "./token_admin.ts";
import {
  CERTIFICATE_LIFE_MS,
  FIRST_TOKEN_NOTE,
  JOIN_TOKEN_LIFE_MS,
  roleFault,
  type RoleRecord,
  ROLES,
  ROLES_BYTES,
  type Token,
} from "./rules/mod.ts";
import type { SecurityFound } from "./security_commands.ts";

/** The initial credentials of a secured cluster that is about to be created. */
export interface FoundedSecurity {
  /** The first node's certificate. */
  readonly certificate: MemberCertificate;
  /** The first command of the security table. */
  readonly command: SecurityFound;
  /** The first admin token, which never expires. */
  readonly admin: Token;
  /** A voter token for one use, within an hour. */
  readonly voter: Token;
  /** Whether it is certain that nobody has received the tokens yet. */
  readonly isUndelivered: boolean;
}

/** A backup's valid custom roles, as far as they fit the limits. */
export function soundRoles(roles: Json | undefined): readonly RoleRecord[] {
  const sound: RoleRecord[] = [];
  let bytes = 0;
  for (const role of isJsonObject(roles) ? Object.entries(roles) : []) {
    bytes += JSON.stringify(role).length;
    if (roleFault(role) === undefined && bytes <= ROLES_BYTES && sound.length < ROLES) {
      sound.push(role as RoleRecord);
    }
  }
  return sound;
}

/** Creates a cluster's CA, first certificate and first tokens. `lifeMs` is for certificates. */
export async function foundSecurity(
  cryptography: Cryptography,
  keys: AuthorityKeys,
  { cluster, id, roles = [] }: {
    readonly cluster: ClusterId;
    readonly id: NodeId;
    readonly roles?: readonly RoleRecord[];
  },
  now: Millis,
  lifeMs: Millis = CERTIFICATE_LIFE_MS,
): Promise<FoundedSecurity> {
  const authority = await newClusterAuthority(cryptography, cluster, 1, now);
  const record = keys.seal(authority);
  const { publicKey, privateKey } = await cryptography.newKeyPair();
  const subject = { cluster, id, kind: "voter" } as const;
  const issued = await issueCertificate(cryptography, authority, subject, publicKey, now, lifeMs);
  const { certificate, notAfter } = issued;
  const admin = newAdminToken(cryptography, record.pin, FIRST_TOKEN_NOTE, now);
  const voter = newToken(cryptography, record.pin, {
    kind: "voter",
    uses: 1,
    lifeMs: JOIN_TOKEN_LIFE_MS,
    note: FIRST_TOKEN_NOTE,
  }, now);
  const key = cryptography.keyDigest(publicKey);
  return {
    certificate: {
      ...subject,
      chain: [certificate, authority.certificate],
      privateKey,
      trust: [authority.certificate],
    },
    command: {
      type: "security-found",
      authority: record,
      founder: { node: id, kind: "voter", key, notAfter, at: now },
      tokens: [admin, voter].map((token) => ({ ...token.record, node: id })),
      roles,
      lifeMs,
    },
    admin: admin.token,
    voter: voter.token,
    isUndelivered: true,
  };
}
