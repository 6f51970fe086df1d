import type {
  Authority,
  CertificateFacts,
  CertificateTimes,
  KeyPair,
} from "../../base/core/mod.ts";

/** The cryptography port. Keys and certificates are PEM (RFC 7468); digests are hex. */
export interface Cryptography {
  /**
   * Loads the certificate code. This blocks, so a node does it before it listens.
   *
   * @throws {ClusterError} `NOT_PERMITTED` if the runtime's TLS accepts untrusted certificates.
   */
  load(): Promise<void>;
  /** Random bytes, in hex. */
  randomHex(bytes: number): string;
  /** The SHA-256 of a string. */
  digest(text: string): string;
  /** HMAC-SHA-256 (RFC 2104), keyed with the SHA-256 of a secret. */
  proof(secretHash: string, text: string): string;
  /** Compares two digests in constant time. */
  isSame(a: string, b: string): boolean;
  /** Signs a string (ECDSA, SHA-256). */
  sign(privateKey: string, text: string): string;
  /** Verifies a signature. */
  isSignedBy(publicKey: string, text: string, signature: string): boolean;
  /** The public half of a private key. */
  publicKeyOf(privateKey: string): string;
  /** Generates a P-256 key pair. */
  newKeyPair(): Promise<KeyPair>;
  /** Creates a self-signed CA. */
  newAuthority(name: string, times: CertificateTimes): Promise<Authority>;
  /** Signs a new CA with the old one, so that peers that trust the old also accept the new. */
  crossSign(older: Authority, newer: Authority, times: CertificateTimes): Promise<string>;
  /** Signs a member's certificate, with `uri` as its only name. */
  signMember(
    authority: Authority,
    uri: string,
    publicKey: string,
    times: CertificateTimes,
  ): Promise<string>;
  /** Creates a certificate signing request (CSR). */
  newRequest(pair: KeyPair): Promise<string>;
  /** A CSR's public key; `undefined` if it is malformed, not P-256 or badly signed. */
  publicKeyOfRequest(request: string): Promise<string | undefined>;
  /** Parses a chain, checking each certificate's signature against the next. */
  factsOf(chain: readonly string[]): CertificateFacts[];
  /** The SHA-256 of a public key, as in pins and records. */
  keyDigest(publicKey: string): string;
  /**
   * Encrypts with AES-256-GCM (NIST SP 800-38D). `key` is 32 bytes in hex; `context` is
   * authenticated data.
   */
  seal(key: string, text: string, context: string): string;
  /** Decrypts; `undefined` if the key or context is wrong, or the data was modified. */
  open(key: string, sealed: string, context: string): string | undefined;
}
