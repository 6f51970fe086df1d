import {
  type Certified,
  type ClusterId,
  isJsonObject,
  type Json,
  type KeyPair,
  type MemberKind,
  type NodeId,
} from "../core/mod.ts";
import type { AuthorityKeys } from "./authority_keys.ts";
import type { Cryptography } from "./cryptography.ts";
import type { FoundedSecurity } from "./found_security.ts";
import type { LinkGuard, MemberCertificate } from "./link_guard.ts";
import type { AuthorityRecord } from "./rules/mod.ts";

/** Who a node of a secured cluster is: its certificate, the keys that it has, and its guard. */
export class SecuredIdentity implements Certified {
  /** What certificates are made and judged with. */
  readonly cryptography: Cryptography;
  /** Stands at every link of the node. */
  readonly guard: LinkGuard;
  /** With which it signs, if it may. */
  readonly keys: AuthorityKeys;
  /** What the cluster begins with, of a node that founds it, until its tokens are handed out. */
  founding: FoundedSecurity | undefined;
  /** Called when there is more to keep; set by the part that keeps it. */
  changed: () => void = () => {};
  /** The authorities as the cluster had them last, their keys sealed: a voter can sign by them. */
  authorities: readonly AuthorityRecord[] = [];
  #certificate: MemberCertificate;
  #comingKey: string | undefined;

  /**
   * Shows that certificate from now on.
   *
   * @param comingKey as `keyPairToCome` had it before.
   * @throws {ClusterError} what others would refuse it with.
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
    // It is let in before it hears a policy, and others may reach it before.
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

  /**
   * The pins of the authorities that it trusts, and of those that its own certificate leads to: not
   * of one whose key was in wrong hands.
   */
  get counting(): ReadonlySet<string> {
    const { chain, trust } = this.#certificate;
    const [, ...steps] = this.cryptography.factsOf(chain);
    return new Set([...steps, ...this.cryptography.factsOf(trust)].map(({ key }) => key));
  }

  /** The certificate that it shows now. */
  get current(): MemberCertificate {
    return this.#certificate;
  }

  /** The pin of the authority that signed it. */
  get signer(): string {
    // What comes behind a member's own certificate is that of the authority, or what leads to it.
    const [, signer] = this.cryptography.factsOf(this.#certificate.chain);
    return signer?.key ?? "";
  }

  /**
   * Shows another certificate from now on, on links that are made from now on.
   *
   * @throws {ClusterError} what others would refuse it with.
   */
  replace(certificate: MemberCertificate): void {
    this.guard.become(certificate);
    if (certificate.privateKey === this.#comingKey) this.#comingKey = undefined;
    this.#certificate = certificate;
    this.changed();
  }

  /**
   * The keys for its next certificate. They stay the same until that has come, also over a restart:
   * when the answer gets lost, the master gives it to their holder again.
   */
  async keyPairToCome(): Promise<KeyPair> {
    if (this.#comingKey === undefined) {
      this.#comingKey = (await this.cryptography.newKeyPair()).privateKey;
      this.changed();
    }
    return pairOf(this.cryptography, this.#comingKey);
  }

  /** Certificate, keys, and what is still to be founded: for the node's next life. */
  keep(): Json {
    const { current: certificate, keys, founding, authorities, guard } = this;
    const removed = [...guard.removed];
    const comingKey = this.#comingKey;
    const kept = { certificate, sealKeys: keys.all, founding, authorities, removed, comingKey };
    return kept as unknown as Json;
  }
}

/** Both halves of a key, of which the private one is kept. */
export function pairOf(
  cryptography: Pick<Cryptography, "publicKeyOf">,
  privateKey: string,
): KeyPair {
  return { privateKey, publicKey: cryptography.publicKeyOf(privateKey) };
}

/** What a node of a secured cluster kept, as `SecuredIdentity.keep` gave it. */
export interface KeptSecurity {
  /** Its certificate. */
  readonly certificate: MemberCertificate;
  /** The keys that open authorities' keys, in hex. */
  readonly sealKeys: readonly string[];
  /** What it was about to found. */
  readonly founding?: FoundedSecurity;
  /** The authorities as it knew them last. */
  readonly authorities?: readonly AuthorityRecord[];
  /** Members whose certificates were no longer valid: it may start while no master can say so. */
  readonly removed?: readonly NodeId[];
  /** The private key for a certificate that it has asked for, whose answer may be lost. */
  readonly comingKey?: string;
}

/** Reads what a node kept; `undefined` when it is of a plain cluster. */
export function readKeptSecurity(identity: Json | undefined): KeptSecurity | undefined {
  const kept = isJsonObject(identity) ? identity["certified"] : undefined;
  if (!isJsonObject(kept) || !isJsonObject(kept["certificate"])) return undefined;
  return kept as unknown as KeptSecurity;
}
