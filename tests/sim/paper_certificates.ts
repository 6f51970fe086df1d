import { createHash } from "node:crypto";
import type {
  Authority,
  CertificateFacts,
  CertificateTimes,
  KeyPair,
  Random,
} from "../../lib/base/core/mod.ts";
import type { Cryptography } from "../../lib/cluster/security/mod.ts";

/** What a certificate on paper says beside its facts: whose key has signed it. */
interface Paper extends Omit<CertificateFacts, "isSignedByNext"> {
  readonly issuer: string;
}

/**
 * Certificates that anybody could forge, for worlds in which nobody does: they are drawn from the
 * seed, and take no real time. Digests are real, since records are checked for their shape.
 */
export class PaperCertificates implements Cryptography {
  readonly #random: Random;

  /** Draws all keys and secrets from there. */
  constructor(random: Random) {
    this.#random = random;
  }

  load(): Promise<void> {
    return Promise.resolve();
  }

  randomHex(bytes: number): string {
    const digit = () => Math.floor(16 * this.#random.next()).toString(16);
    return Array.from({ length: 2 * bytes }, digit).join("");
  }

  digest(text: string): string {
    return createHash("sha256").update(text).digest("hex");
  }

  proof(secretHash: string, text: string): string {
    return this.digest(`${secretHash} ${text}`);
  }

  isSame(a: string, b: string): boolean {
    return a === b;
  }

  sign(privateKey: string, text: string): string {
    return this.proof(this.publicKeyOf(privateKey), text);
  }

  isSignedBy(publicKey: string, text: string, signature: string): boolean {
    return signature === this.proof(publicKey, text);
  }

  publicKeyOf(privateKey: string): string {
    return privateKey.replace("private", "public");
  }

  newKeyPair(): Promise<KeyPair> {
    const number = this.randomHex(8);
    return Promise.resolve({ privateKey: `private ${number}`, publicKey: `public ${number}` });
  }

  async newAuthority(_name: string, times: CertificateTimes): Promise<Authority> {
    const { privateKey, publicKey } = await this.newKeyPair();
    const key = this.keyDigest(publicKey);
    return { certificate: this.#write(key, key, "", times), privateKey };
  }

  crossSign(older: Authority, newer: Authority, times: CertificateTimes): Promise<string> {
    const [{ key }] = this.factsOf([newer.certificate]) as [CertificateFacts];
    return Promise.resolve(this.#write(key, this.#keyOf(older), "", times));
  }

  signMember(
    authority: Authority,
    uri: string,
    publicKey: string,
    times: CertificateTimes,
  ): Promise<string> {
    const key = this.keyDigest(publicKey);
    return Promise.resolve(this.#write(key, this.#keyOf(authority), `URI:${uri}`, times));
  }

  newRequest({ publicKey }: KeyPair): Promise<string> {
    return Promise.resolve(publicKey);
  }

  publicKeyOfRequest(request: string): Promise<string | undefined> {
    return Promise.resolve(request);
  }

  factsOf(chain: readonly string[]): CertificateFacts[] {
    const papers = chain.map((text) => JSON.parse(text) as Paper);
    return papers.map(({ issuer, ...facts }, at) => ({
      ...facts,
      isSignedByNext: issuer === (papers[at + 1]?.key ?? facts.key),
    }));
  }

  keyDigest(publicKey: string): string {
    return this.digest(publicKey);
  }

  seal(key: string, text: string, context: string): string {
    return `${key} ${context} ${text}`;
  }

  open(key: string, sealed: string, context: string): string | undefined {
    const beginning = `${key} ${context} `;
    return sealed.startsWith(beginning) ? sealed.slice(beginning.length) : undefined;
  }

  #keyOf({ privateKey }: Authority): string {
    return this.keyDigest(this.publicKeyOf(privateKey));
  }

  /** A line for each, so that several are told apart when they stand behind each other. */
  #write(key: string, issuer: string, names: string, times: CertificateTimes): string {
    const isAuthority = names === "";
    const paper: Paper = {
      ...{ names, isAuthority, serial: this.randomHex(4), key, issuer },
      ...times,
    };
    return `${JSON.stringify(paper)}\n`;
  }
}
