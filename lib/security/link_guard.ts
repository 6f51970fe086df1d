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
} from "../core/mod.ts";
import type { Cryptography } from "./cryptography.ts";
import { type Beliefs, judge } from "./rules/mod.ts";

/** The certificate by which a member shows who it is, and whom it believes itself. */
export interface MemberCertificate {
  /** Its cluster. */
  readonly cluster: ClusterId;
  /** Who it is. */
  readonly id: NodeId;
  /** What it may be in the cluster. */
  readonly kind: MemberKind;
  /** Its own certificate, then each step up to the authority, in PEM. */
  readonly chain: readonly string[];
  /** Its private key, in PEM. */
  readonly privateKey: string;
  /** The certificates of the authorities that it trusts, in PEM. */
  readonly trust: readonly string[];
  /** The members that had been removed when it got the certificate. Default: nobody. */
  readonly removed?: readonly NodeId[];
}

/**
 * Stands at every link of a node or program: says what that shows, and judges who is at the other
 * end.
 *
 * Before it has a certificate it is a stranger to others, and believes a chain that leads to the
 * authority that a token names.
 */
export class LinkGuard implements LinkSecurity {
  readonly #cryptography: Pick<Cryptography, "factsOf">;
  readonly #wallTime: () => Millis;
  #certificate: MemberCertificate | undefined;
  #credentials: LinkCredentials = { trust: [] };
  #pins: ReadonlySet<string>;
  /** Members that may not come back. */
  removed: ReadonlySet<NodeId> = new Set();
  /** Whether only members that may vote are spoken to: an admin's token is shown to no other. */
  isForVoters = false;
  /** Hosts from which members dial: strangers do not take their places. */
  memberHosts: ReadonlySet<string> = new Set();

  /**
   * Is a stranger to everybody.
   *
   * @param wallTime milliseconds since 1970, by this machine's clock.
   * @param pin the authority that is believed until there is a certificate.
   */
  constructor(
    cryptography: Pick<Cryptography, "factsOf">,
    wallTime: () => Millis,
    pin?: string,
  ) {
    this.#cryptography = cryptography;
    this.#wallTime = wallTime;
    this.#pins = new Set(pin === undefined ? [] : [pin]);
  }

  /** Who this side is; `undefined` for a stranger. */
  get certificate(): MemberCertificate | undefined {
    return this.#certificate;
  }

  get credentials(): LinkCredentials {
    return this.#credentials;
  }

  /**
   * Shows a certificate from now on, on links that are made from now on.
   *
   * What is wrong with it is found here: TLS takes anything, and then fails with everybody.
   *
   * @throws {ClusterError} what others would refuse it with.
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
