import {
  ClusterError,
  type ClusterId,
  type LinkCredentials,
  type LinkSecurity,
  type MemberKind,
  type Millis,
  type NodeId,
  type ShownCertificates,
  type Standing,
} from "../../base/core/mod.ts";
import type { Cryptography } from "./cryptography.ts";
import { type Beliefs, judge } from "./rules/mod.ts";

/** A member's certificate, key and trusted CAs. */
export interface MemberCertificate {
  /** Its cluster. */
  readonly cluster: ClusterId;
  /** Its node id. */
  readonly id: NodeId;
  /** Its kind. */
  readonly kind: MemberKind;
  /** Its chain, leaf first, in PEM. */
  readonly chain: readonly string[];
  /** Its private key, in PEM. */
  readonly privateKey: string;
  /** The trusted CA certificates, in PEM. */
  readonly trust: readonly string[];
  /** The members that had been removed when it was issued. Default: none. */
  readonly removed?: readonly NodeId[];
}

/**
 * Supplies the TLS credentials of a node or client, and verifies its peers. Until it has a
 * certificate it connects anonymously, and trusts only the CA that a token pins.
 */
export class LinkGuard implements LinkSecurity {
  readonly #cryptography: Pick<Cryptography, "factsOf">;
  readonly #wallTime: () => Millis;
  #certificate: MemberCertificate | undefined;
  #credentials: LinkCredentials = { trust: [] };
  #pins: ReadonlySet<string>;
  /** Members that may not come back. */
  removed: ReadonlySet<NodeId> = new Set();
  /** Whether to dial voters only, because an admin token must not be sent to others. */
  isForVoters = false;
  /** The members' hosts, for which handshake slots are reserved. */
  memberHosts: ReadonlySet<string> = new Set();

  /** Starts without a certificate, trusting the CA `pin`. `wallTime` gives Unix milliseconds. */
  constructor(
    cryptography: Pick<Cryptography, "factsOf">,
    wallTime: () => Millis,
    pin?: string,
  ) {
    this.#cryptography = cryptography;
    this.#wallTime = wallTime;
    this.#pins = new Set(pin === undefined ? [] : [pin]);
  }

  /** This side's certificate, if it has one. */
  get certificate(): MemberCertificate | undefined {
    return this.#certificate;
  }

  get credentials(): LinkCredentials {
    return this.#credentials;
  }

  /**
   * Uses a certificate for new links. It is verified first, because TLS would accept a bad one and
   * then fail every handshake.
   *
   * @throws {ClusterError} the error with which peers would refuse it.
   */
  become(certificate: MemberCertificate): void {
    const { cluster, chain, privateKey, trust } = certificate;
    const pins = new Set(this.#cryptography.factsOf(trust).map(({ key }) => key));
    const beliefs = { pins, hasTrust: false, cluster, isRemoved: () => false };
    const shown = { chain: this.#cryptography.factsOf(chain), bytes: 0, isAuthorized: false };
    const verdict = judge(shown, beliefs, this.#wallTime());
    if (verdict instanceof Error) throw verdict;
    this.#certificate = certificate;
    this.#pins = pins;
    this.#credentials = { trust, chain: chain.join(""), key: privateKey };
  }

  judge(
    shown: ShownCertificates,
    dialled?: { readonly expected?: NodeId | undefined },
  ): Standing | ClusterError {
    const beliefs: Beliefs = {
      pins: this.#pins,
      hasTrust: this.#credentials.trust.length > 0,
      cluster: this.#certificate?.cluster,
      isRemoved: (node) => this.removed.has(node),
    };
    const verdict = judge(shown, beliefs, this.#wallTime(), dialled);
    const isVoter = "identity" in verdict && verdict.identity.kind === "voter";
    if (dialled === undefined || !this.isForVoters || isVoter || verdict instanceof ClusterError) {
      return verdict;
    }
    return new ClusterError(
      "FORBIDDEN",
      "an admin token is sent only to members that may vote, and this one may not: use another",
      { details: { nonVoter: true } },
    );
  }

  isMemberHost(host: string): boolean {
    return this.memberHosts.has(host);
  }
}
