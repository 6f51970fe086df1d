import {
  type Certified,
  type ClusterId,
  isJsonObject,
  type Json,
  type KeyPair,
  type MemberKind,
  type NodeId,
  type Sendable,
} from "../../base/core/mod.ts";
import { upgradeCredentials } from "../../base/migrations/security/mod.ts";
import type { AuthorityKeys } from "./authority_keys.ts";
import type { Cryptography } from "./cryptography.ts";
import type { FoundedSecurity } from "./found_security.ts";
import type { LinkGuard, MemberCertificate } from "./link_guard.ts";
import { type AuthorityRecord, memberUri } from "./rules/mod.ts";

/** A secured node's certificate, keys and link guard. */
export class SecuredIdentity implements Certified {
  /** The cryptography port. */
  readonly cryptography: Cryptography;
  /** Verifies the node's peers. */
  readonly guard: LinkGuard;
  /** The seal keys, if it is a voter. */
  readonly keys: AuthorityKeys;
  /** A new cluster's initial credentials, until its tokens are handed out. */
  founding: FoundedSecurity | undefined;
  /** Called when `keep()` changes; set by the part that stores it. */
  changed: () => void = () => {};
  /** The last known CAs, with sealed keys, so that a voter can sign after long downtime. */
  authorities: readonly AuthorityRecord[] = [];
  #certificate: MemberCertificate;
  #comingKey: string | undefined;

  /**
   * Starts using `certificate`, or throws the error with which peers would refuse it. `comingKey`
   * is the stored key of a pending renewal.
   */
  constructor(
    cryptography: Cryptography,
    guard: LinkGuard,
    keys: AuthorityKeys,
    certificate: MemberCertificate,
    founding?: FoundedSecurity,
    comingKey?: string,
  ) {
    this.#comingKey = comingKey;
    this.cryptography = cryptography;
    this.guard = guard;
    this.keys = keys;
    this.founding = founding;
    this.#certificate = certificate;
    guard.become(certificate);
    // Peers may connect before the first policy arrives.
    guard.removed = new Set(certificate.removed);
  }

  get id(): NodeId {
    return this.#certificate.id;
  }

  get cluster(): ClusterId {
    return this.#certificate.cluster;
  }

  get kind(): MemberKind {
    return this.#certificate.kind;
  }

  /** The pins of the trusted CAs and of those in its own chain, which omits a compromised one. */
  get counting(): ReadonlySet<string> {
    const { chain, trust } = this.#certificate;
    const [, ...steps] = this.cryptography.factsOf(chain);
    return new Set([...steps, ...this.cryptography.factsOf(trust)].map(({ key }) => key));
  }

  /** Identifies the CAs that it trusts. */
  get trusted(): string {
    return this.#certificate.trust.join();
  }

  /** Makes a certificate and key for its proxy, as PEM. None of the cluster's CAs signs it. */
  async newProxyCertificate(): Promise<{ cert: string; key: string }> {
    const { cryptography, cluster, id } = this;
    // Peers pin it, so it does not expire (RFC 5280, 4.1.2.5), and its issuer is discarded.
    const times = { notBefore: 0, notAfter: Date.UTC(9999, 11, 31, 23, 59, 59) };
    const issuer = await cryptography.newAuthority("Muster proxy", times);
    const { publicKey, privateKey: key } = await cryptography.newKeyPair();
    const uri = memberUri(cluster, "proxy", id);
    return { cert: await cryptography.signMember(issuer, uri, publicKey, times), key };
  }

  /** The current certificate. */
  get current(): MemberCertificate {
    return this.#certificate;
  }

  /** The pin of the CA that signed it. */
  get signer(): string {
    // The second certificate is the CA's, possibly cross-signed.
    const [, signer] = this.cryptography.factsOf(this.#certificate.chain);
    return signer?.key ?? "";
  }

  /**
   * Uses another certificate for new links, or throws the error with which peers would refuse it.
   */
  replace(certificate: MemberCertificate): void {
    this.guard.become(certificate);
    if (certificate.privateKey === this.#comingKey) this.#comingKey = undefined;
    this.#certificate = certificate;
    this.changed();
  }

  /**
   * The keys for the next certificate. They persist until it arrives, even across a restart, so
   * that the request can be retried after a lost reply.
   */
  async keyPairToCome(): Promise<KeyPair> {
    if (this.#comingKey === undefined) {
      this.#comingKey = (await this.cryptography.newKeyPair()).privateKey;
      this.changed();
    }
    return pairOf(this.cryptography, this.#comingKey);
  }

  /** The state to store for the next run; see {@linkcode KeptSecurity}. */
  keep(): Sendable {
    const { current: certificate, keys, founding, authorities, guard } = this;
    const removed = [...guard.removed];
    const comingKey = this.#comingKey;
    return { certificate, sealKeys: keys.all, founding, authorities, removed, comingKey };
  }
}

/** The key pair of a private key. */
export function pairOf(
  cryptography: Pick<Cryptography, "publicKeyOf">,
  privateKey: string,
): KeyPair {
  return { privateKey, publicKey: cryptography.publicKeyOf(privateKey) };
}

/** A secured node's stored state, from `SecuredIdentity.keep`. */
export type KeptSecurity = {
  /** Its certificate. */
  readonly certificate: MemberCertificate;
  /** The seal keys, in hex. */
  readonly sealKeys: readonly string[];
  /** The credentials of a cluster that it has not finished creating. */
  readonly founding?: FoundedSecurity;
  /** The last known CAs. */
  readonly authorities: readonly AuthorityRecord[];
  /** The removed members, in case it starts while there is no master. */
  readonly removed: readonly NodeId[];
  /** The private key of a pending renewal. */
  readonly comingKey?: string;
};

/** Reads that state; `undefined` for an unsecured node. */
export function readKeptSecurity(identity: Json | undefined): KeptSecurity | undefined {
  const kept = isJsonObject(identity) ? identity["certified"] : undefined;
  if (!isJsonObject(kept) || !isJsonObject(kept["certificate"])) return undefined;
  return upgradeCredentials(kept) as KeptSecurity;
}
