import {
  type Clock,
  ClusterError,
  type ClusterId,
  isNonEmptyString,
  isoTime,
  type JsonObject,
  type KeyPair,
  type MemberKind,
  type Message,
  type Millis,
  type NodeId,
  RateLimit,
  sleep,
} from "../core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import type { AuthorityKeys } from "./authority_keys.ts";
import { type CertificateSubject, issueCertificate } from "./certificates.ts";
import type { Cryptography } from "./cryptography.ts";
import type { MemberCertificate } from "./link_guard.ts";
import {
  ADMISSIONS_PER_SECOND,
  ADMISSIONS_WAITING,
  chainOf,
  kindOf,
  RENEWAL_GRACE_MS,
  RENEWALS_PER_SECOND,
  RENEWALS_WAITING,
  REQUEST_CHARACTERS,
  SKEW_AGAIN_MS,
  type TokenRecord,
  Turns,
  UNKNOWN_TOKENS_PER_SECOND,
} from "./rules/mod.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/** What a machine shows that wants to be let in. Its token's secret never travels. */
export interface AdmissionRequest {
  /** The token's id. */
  readonly token: string;
  /** Proves that the request's maker has the token: see {@linkcode admissionProof}. */
  readonly proof: string;
  /** Who it will be. */
  readonly node: NodeId;
  /** The request for its certificate, in PEM. */
  readonly request: string;
}

/** What a member shows that needs its next certificate. */
export interface RenewalRequest {
  /** Who it is. */
  readonly node: NodeId;
  /** The request for its next certificate, in PEM. */
  readonly request: string;
  /** The public key of its last one, in PEM. */
  readonly key: string;
  /** That it has the private half: the request, signed with it, behind a fixed beginning. */
  readonly signature: string;
}

/** What stands before the request that a member signs to renew its certificate. */
const RENEWAL_TEXT = "muster-renew-1";

/** Asks for a member's next certificate, by the key of its last one. */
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

/** What a machine gets that was let in. */
export interface Admitted {
  /** The cluster that it is of from now on. */
  readonly cluster: ClusterId;
  /** What it may be there, by its token. */
  readonly kind: MemberKind;
  /** Its certificate, and each step up to the authority that tokens name, in PEM. */
  readonly chain: readonly string[];
  /** The certificates of the authorities that it may trust, in PEM. */
  readonly trust: readonly string[];
  /** The members removed until then: a machine refuses them before it has heard a policy. */
  readonly removed: readonly NodeId[];
}

/**
 * Proves that a request for a certificate was made by the owner of a token: a member that passes it
 * on can do nothing else with it, nor use the token up for somebody else.
 *
 * @param secretHash the SHA-256 of the token's secret.
 * @param node who the machine will be.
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
 * Proves that what a machine is told comes from who knows its token, which members without a vote
 * do not: they pass the answer on, and it says whom the machine trusts from then on.
 *
 * @param secretHash the SHA-256 of the token's secret.
 * @param request what the answer is to.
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

/**
 * Lets machines in, at the master: checks the proof, records with the voters who is let in, and
 * then gives it its certificate.
 */
export class AdmissionDesk {
  readonly #cryptography: Cryptography;
  readonly #keys: AuthorityKeys;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #warn: (message: string) => void;
  readonly #clock: Clock;
  readonly #admissions = new Turns(ADMISSIONS_PER_SECOND, ADMISSIONS_WAITING);
  readonly #renewals = new Turns(RENEWALS_PER_SECOND, RENEWALS_WAITING);
  /** Members that are given their next certificates now. */
  readonly #renewing = new Set<NodeId>();
  /** How often a majority is asked whether there is a token that this node does not know. */
  readonly #unknown = new RateLimit(UNKNOWN_TOKENS_PER_SECOND, 1_000);
  /** How often a person is told of copied certificates. */
  readonly #twins = new RateLimit(1, SKEW_AGAIN_MS);

  /**
   * Signs with the keys that this node has.
   *
   * @param warn told of a member that is there twice.
   */
  constructor(
    clock: Clock,
    cryptography: Cryptography,
    keys: AuthorityKeys,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    warn: (message: string) => void,
  ) {
    this.#warn = warn;
    this.#clock = clock;
    this.#cryptography = cryptography;
    this.#keys = keys;
    this.#table = table;
  }

  /**
   * Lets a machine in.
   *
   * @throws {ClusterError} `TOKEN_INVALID`, `TOKEN_EXPIRED`, `TOKEN_USED_UP`, `IDENTITY_TAKEN`,
   * `BAD_REQUEST`, `AUTHORITY_LOCKED`, `NOT_MASTER`, or `OVERLOADED` when too many ask at once.
   */
  async admit(
    cluster: ClusterId,
    wish: AdmissionRequest,
  ): Promise<Admitted & { readonly proof: string }> {
    const { token, proof, node, request } = wish;
    const record = await this.#record(token);
    const expected = record && admissionProof(this.#cryptography, record.hash, node, request);
    // The proof is looked at before the request: strangers make nobody parse anything.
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
   * Gives a member its next certificate, with another key.
   *
   * @throws {ClusterError} `NOT_A_MEMBER`, `CERTIFICATE_EXPIRED` when the last one ended too long
   * ago, `BAD_REQUEST`, `AUTHORITY_LOCKED`, `NOT_MASTER`, or `OVERLOADED` when too many ask at
   * once.
   *
   * @param from the member that asks, for itself or for one whose certificate has ended.
   */
  async renew(cluster: ClusterId, wish: RenewalRequest, from: NodeId): Promise<Admitted> {
    const { node, request, key, signature } = wish;
    const table = await this.#table.read();
    const issued = table.issued.get(node);
    const isSigned = this.#cryptography.isSignedBy(key, `${RENEWAL_TEXT}${request}`, signature);
    const publicKey = isSigned ? await this.#cryptography.publicKeyOfRequest(request) : undefined;
    // A machine that asks again for a key that has a certificate did not get the answer. It has
    // that key, which signs the request.
    const isProved = [key, publicKey].some((each) =>
      each !== undefined && issued !== undefined && this.#isKey(issued.key, each)
    );
    if (issued === undefined || !isSigned || !isProved) {
      // For strangers that is nothing: anybody can name a member.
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
    // One that asks all the time takes nobody else's turn.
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
      // What a stranger sends need not be a key.
      return false;
    }
  }

  async #issue(
    subject: CertificateSubject,
    publicKey: string,
    turns: Turns,
    token?: string,
  ): Promise<Admitted> {
    const { id: node, kind, cluster } = subject;
    const key = this.#cryptography.keyDigest(publicKey);
    const by = token === undefined ? {} : { token };
    const wish = { node, kind, key, notAfter: 0, at: this.#wallTime(), ...by };
    // A machine whose token is used up takes nobody's turn, and has nothing signed.
    const objection = this.#table.copy.objectionTo(wish);
    if (objection !== undefined) throw ClusterError.from(objection.error);
    await this.#turn(turns);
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
    // Nobody gets a certificate that the voters do not know of.
    const issue = { ...wish, notAfter, at: now, authority: signer.record.pin };
    await this.#table.propose({ type: "security-issue", issue });
    const trust = table.authorities.map((authority) => authority.certificate);
    const removed = [...table.removed.keys()];
    return { cluster, kind, chain: chainOf(certificate, signer.record), trust, removed };
  }

  /** What is known of a token. Guesses of strangers do not each cost the word of a majority. */
  async #record(token: string): Promise<TokenRecord | undefined> {
    const known = this.#table.copy.tokens.get(token);
    if (known !== undefined) return known;
    if (this.#unknown.take(this.#clock.now())) return (await this.#table.read()).tokens.get(token);
    throw new ClusterError("OVERLOADED", "Too many attempts with unknown tokens; try again soon");
  }

  #wallTime(): Millis {
    return Math.floor(this.#clock.wallTime());
  }

  /** Each certificate is a signature and a commit: a crowd gets them one after another. */
  async #turn(turns: Turns): Promise<void> {
    const waitMs = turns.take(this.#clock.now());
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

/**
 * Reads what a machine asks that wants to be let in.
 *
 * @throws {ClusterError} `BAD_REQUEST`.
 */
export function parseAdmission(
  { token, proof, node, request }: JsonObject | Message,
): AdmissionRequest {
  const isSound = isNonEmptyString(token, 64) && isNonEmptyString(proof, 64) &&
    isNonEmptyString(node, 64) && isNonEmptyString(request, REQUEST_CHARACTERS);
  if (isSound) return { token, proof, node, request } satisfies AdmissionRequest;
  throw malformed("token, proof, node and request");
}

/**
 * Reads what a member asks that needs its next certificate.
 *
 * @throws {ClusterError} `BAD_REQUEST`.
 */
export function parseRenewal(
  { node, request, key, signature }: JsonObject | Message,
): RenewalRequest {
  const isSound = isNonEmptyString(node, 64) && isNonEmptyString(request, REQUEST_CHARACTERS) &&
    isNonEmptyString(key, REQUEST_CHARACTERS) && isNonEmptyString(signature, REQUEST_CHARACTERS);
  if (isSound) return { node, request, key, signature } satisfies RenewalRequest;
  throw malformed("node, request, key and signature");
}

function malformed(fields: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `A certificate request needs the strings ${fields}`);
}
