import {
  type Clock,
  ClusterError,
  type ClusterId,
  isoTime,
  type KeyPair,
  type MemberKind,
  type Millis,
  type NodeId,
  RateLimit,
  sleep,
} from "../../base/core/mod.ts";
import { nonEmptyString, openObject, type Shape } from "../../base/core/shapes/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import type { AuthorityKeys } from "./authority_keys.ts";
import { type CertificateSubject, issueCertificate } from "./certificates.ts";
import type { Cryptography } from "./cryptography.ts";
import type { MemberCertificate } from "./link_guard.ts";
import { withEarlierRemovals } from "./policy.ts";
import {
  ADMISSIONS_PER_SECOND,
  ADMISSIONS_WAITING,
  chainOf,
  kindOf,
  QueuedRateLimit,
  RENEWAL_GRACE_MS,
  RENEWALS_PER_SECOND,
  RENEWALS_WAITING,
  REQUEST_CHARACTERS,
  SKEW_AGAIN_MS,
  type TokenRecord,
  UNKNOWN_TOKENS_PER_SECOND,
} from "./rules/mod.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/** A machine's request to join. The token's secret is never sent. */
export type AdmissionRequest = {
  /** The token's id. */
  readonly token: string;
  /** Proves possession of the token; see {@linkcode admissionProof}. */
  readonly proof: string;
  /** The node id that it will have. */
  readonly node: NodeId;
  /** Its certificate signing request (CSR), in PEM. */
  readonly request: string;
};

/** A member's request for its next certificate. */
export type RenewalRequest = {
  /** Its node id. */
  readonly node: NodeId;
  /** The CSR, in PEM. */
  readonly request: string;
  /** The public key of its current certificate, in PEM. */
  readonly key: string;
  /** A fixed prefix and the CSR, signed with that key. */
  readonly signature: string;
};

const shortString = nonEmptyString(64);
const pem = nonEmptyString(REQUEST_CHARACTERS);

/** Validates a request to join. */
export const ADMISSION_REQUEST: Shape<AdmissionRequest> = openObject({
  token: shortString,
  proof: shortString,
  node: shortString,
  request: pem,
});

/** Validates a request for a member's next certificate. */
export const RENEWAL_REQUEST: Shape<RenewalRequest> = openObject({
  node: shortString,
  request: pem,
  key: pem,
  signature: pem,
});

/** The prefix of what a renewal signs, for domain separation. */
const RENEWAL_TEXT = "muster-renew-1";

/** Builds a renewal request, signed with the current key. */
export async function renewalRequest(
  cryptography: Cryptography,
  { id, privateKey }: Pick<MemberCertificate, "id" | "privateKey">,
  pair: KeyPair,
): Promise<RenewalRequest> {
  const request = await cryptography.newRequest(pair);
  const key = cryptography.publicKeyOf(privateKey);
  const signature = cryptography.sign(privateKey, `${RENEWAL_TEXT}${request}`);
  return { node: id, request, key, signature };
}

/** The reply to a successful admission or renewal. */
export type Admitted = {
  /** The cluster's id. */
  readonly cluster: ClusterId;
  /** The member's kind, from its token. */
  readonly kind: MemberKind;
  /** Its certificate chain, up to the CA that tokens name, in PEM. */
  readonly chain: readonly string[];
  /** The trusted CA certificates, in PEM. */
  readonly trust: readonly string[];
  /** The removed members, to be refused until the first policy arrives. */
  readonly removed: readonly NodeId[];
};

/**
 * An HMAC that binds a token to one node id and CSR, so that a relaying member cannot use the token
 * for anything else. `secretHash` is the SHA-256 of the token's secret.
 */
export function admissionProof(
  cryptography: Pick<Cryptography, "proof">,
  secretHash: string,
  node: NodeId,
  request: string,
): string {
  return cryptography.proof(secretHash, `muster-admit-1${node}${request}`);
}

/**
 * An HMAC of the reply to the CSR `request`. The reply says which CAs to trust, and may be relayed
 * by a non-voter, which does not know `secretHash` and so cannot forge it.
 */
export function answerProof(
  cryptography: Pick<Cryptography, "proof">,
  secretHash: string,
  request: string,
  { cluster, kind, chain, trust, removed }: Admitted,
): string {
  const text = JSON.stringify([request, cluster, kind, chain, trust, removed]);
  return cryptography.proof(secretHash, `muster-admitted-1${text}`);
}

/** Admits machines, on the master: checks the proof, commits the record, returns a certificate. */
export class CertificateIssuer {
  readonly #cryptography: Cryptography;
  readonly #keys: AuthorityKeys;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #warn: (message: string) => void;
  readonly #removed: () => ReadonlySet<NodeId>;
  readonly #clock: Clock;
  readonly #admissions = new QueuedRateLimit(ADMISSIONS_PER_SECOND, ADMISSIONS_WAITING);
  readonly #renewals = new QueuedRateLimit(RENEWALS_PER_SECOND, RENEWALS_WAITING);
  /** Members with a renewal in progress. */
  readonly #renewing = new Set<NodeId>();
  /** Limits the quorum reads for tokens that this replica does not know. */
  readonly #unknown = new RateLimit(UNKNOWN_TOKENS_PER_SECOND, 1_000);
  /** Limits the warnings about copied certificates. */
  readonly #twins = new RateLimit(1, SKEW_AGAIN_MS);

  /**
   * Signs with `keys`.
   *
   * @param warn reports a certificate that two machines use.
   * @param removed returns the removed members that this node knows, also those that the table has
   * dropped.
   */
  constructor(
    clock: Clock,
    cryptography: Cryptography,
    keys: AuthorityKeys,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    warn: (message: string) => void,
    removed: () => ReadonlySet<NodeId> = () => new Set(),
  ) {
    this.#removed = removed;
    this.#warn = warn;
    this.#clock = clock;
    this.#cryptography = cryptography;
    this.#keys = keys;
    this.#table = table;
  }

  /**
   * Admits a machine.
   *
   * @throws {ClusterError} `TOKEN_INVALID`, `TOKEN_EXPIRED`, `TOKEN_USED_UP`, `IDENTITY_TAKEN`,
   * `BAD_REQUEST`, `AUTHORITY_LOCKED`, `NOT_MASTER` or `OVERLOADED`.
   */
  async admit(
    cluster: ClusterId,
    wish: AdmissionRequest,
  ): Promise<Admitted & { readonly proof: string }> {
    const { token, proof, node, request } = wish;
    const record = await this.#record(token);
    const expected = record && admissionProof(this.#cryptography, record.hash, node, request);
    // Check the proof first, so that an unauthenticated CSR is never parsed.
    if (record === undefined || !this.#cryptography.isSame(expected ?? "", proof)) {
      throw new ClusterError("TOKEN_INVALID", "That token is unknown, wrong, or was revoked");
    }
    const publicKey = await this.#cryptography.publicKeyOfRequest(request);
    if (publicKey === undefined) {
      throw new ClusterError("BAD_REQUEST", "Invalid certificate request");
    }
    const kind: MemberKind = kindOf(token) === "voter" ? "voter" : "node";
    const subject = { cluster, id: node, kind };
    const admitted = await this.#issue(subject, publicKey, this.#admissions, token);
    return { ...admitted, proof: answerProof(this.#cryptography, record.hash, request, admitted) };
  }

  /**
   * Issues a member's next certificate, for a new key.
   *
   * @param from the calling member, which may relay for one whose certificate has expired.
   * @throws {ClusterError} `IDENTITY_TAKEN` unless the key is the recorded one,
   * `CERTIFICATE_EXPIRED` after the grace period, `BAD_REQUEST`, `AUTHORITY_LOCKED`, `NOT_MASTER`
   * or `OVERLOADED`.
   */
  async renew(cluster: ClusterId, wish: RenewalRequest, from: NodeId): Promise<Admitted> {
    const { node, request, key, signature } = wish;
    const table = await this.#table.read();
    const issued = table.issued.get(node);
    const isSigned = this.#cryptography.isSignedBy(key, `${RENEWAL_TEXT}${request}`, signature);
    const publicKey = isSigned ? await this.#cryptography.publicKeyOfRequest(request) : undefined;
    // If the new key is already recorded, this is a retry after a lost reply. The CSR proves
    // possession of that key.
    const isProved = [key, publicKey].some((each) =>
      each !== undefined && issued !== undefined && this.#isKey(issued.key, each)
    );
    if (issued === undefined || !isSigned || !isProved) {
      // Warn only if the member itself called: a relayed request can name anyone.
      if (from === node && this.#twins.take(this.#clock.now())) {
        this.#warn(`Two machines have used the certificate of ${node}: one is a copy of the other`);
      }
      throw new ClusterError(
        "IDENTITY_TAKEN",
        "That member's certificate was renewed with another key: a copy of its directory is in " +
          "use. Remove the member, and let the right machine join again with a token",
      );
    }
    if (issued.notAfter + RENEWAL_GRACE_MS <= this.#wallTime()) {
      throw new ClusterError(
        "CERTIFICATE_EXPIRED",
        `Its certificate expired at ${isoTime(issued.notAfter)}: join again with a token`,
      );
    }
    if (publicKey === undefined) {
      throw new ClusterError("BAD_REQUEST", "Invalid certificate request");
    }
    if (this.#renewing.has(node)) {
      throw new ClusterError("OVERLOADED", "That member's previous request is still pending");
    }
    // One request per member, so that it cannot use up the rate limit.
    this.#renewing.add(node);
    try {
      const subject = { cluster, id: node, kind: issued.kind };
      return await this.#issue(subject, publicKey, this.#renewals);
    } finally {
      this.#renewing.delete(node);
    }
  }

  #isKey(digest: string, publicKey: string): boolean {
    try {
      return this.#cryptography.keyDigest(publicKey) === digest;
    } catch {
      // Untrusted input may not be a key.
      return false;
    }
  }

  async #issue(
    subject: CertificateSubject,
    publicKey: string,
    limit: QueuedRateLimit,
    token?: string,
  ): Promise<Admitted> {
    const { id: node, kind, cluster } = subject;
    const key = this.#cryptography.keyDigest(publicKey);
    const by = token === undefined ? {} : { token };
    const wish = { node, kind, key, notAfter: 0, at: this.#wallTime(), ...by };
    if (this.#removed().has(node)) {
      throw new ClusterError("REMOVED", `${node} was removed; it may come back as a new node`);
    }
    // Refuse a used-up token before it costs a rate limit slot or a signature.
    const objection = this.#table.copy.objectionTo(wish);
    if (objection !== undefined) throw ClusterError.from(objection.error);
    await this.#waitFor(limit);
    const table = this.#table.copy;
    const signer = this.#signer(table);
    const now = this.#wallTime();
    const issued = await issueCertificate(
      this.#cryptography,
      signer.authority,
      subject,
      publicKey,
      now,
      table.lifeMs,
    );
    const { certificate, notAfter } = issued;
    // Never hand out a certificate before its record is committed.
    const issue = { ...wish, notAfter, at: now, authority: signer.record.pin };
    await this.#table.propose({ type: "security-issue", issue });
    const trust = table.authorities.map((authority) => authority.certificate);
    const removed = withEarlierRemovals(this.#removed(), [...table.removed.keys()]);
    return { cluster, kind, chain: chainOf(certificate, signer.record), trust, removed };
  }

  /** Looks up a token. Misses need a quorum read, so they are rate limited. */
  async #record(token: string): Promise<TokenRecord | undefined> {
    const known = this.#table.copy.tokens.get(token);
    if (known !== undefined) return known;
    if (this.#unknown.take(this.#clock.now())) return (await this.#table.read()).tokens.get(token);
    throw new ClusterError("OVERLOADED", "Too many attempts with unknown tokens; try again soon");
  }

  #wallTime(): Millis {
    return Math.floor(this.#clock.wallTime());
  }

  /** Waits for the rate limiter, since each certificate costs a signature and a commit. */
  async #waitFor(limit: QueuedRateLimit): Promise<void> {
    const waitMs = limit.take(this.#clock.now());
    if (waitMs === undefined) {
      throw new ClusterError("OVERLOADED", "Too many certificate requests; try again soon");
    }
    if (waitMs > 0) await sleep(this.#clock, waitMs);
  }

  #signer({ signing: record }: SecurityTable) {
    const authority = record && this.#keys.open(record);
    if (record !== undefined && authority !== undefined) return { record, authority };
    throw new ClusterError(
      "AUTHORITY_LOCKED",
      "The master has not received the CA key from another voter yet; try again soon, or rotate " +
        "the CA if no remaining voter has the key (muster ca --rotate)",
    );
  }
}
