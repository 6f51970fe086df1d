import { Buffer } from "node:buffer";
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  createPublicKey,
  randomBytes,
  sign,
  timingSafeEqual,
  verify,
} from "node:crypto";
import type { Authority, CertificateFacts, CertificateTimes, KeyPair } from "../../core/mod.ts";
import { pinOf, readPublicKey } from "./public_key.ts";
import { factsOf } from "./shown_certificates.ts";

/** The AES-GCM nonce size (NIST SP 800-38D, 8.2.2). */
const NONCE_BYTES = 12;
/** The AES-GCM authentication tag size. */
const TAG_BYTES = 16;

/** Loads the certificate code and its ASN.1 library on first use. */
const authorityOf = () => import("./authority.ts");

/** The cryptography port, on `node:crypto`. */
export class SystemCryptography {
  /**
   * Loads the certificate code and checks the runtime's TLS, or throws `NOT_PERMITTED`. This blocks
   * briefly, so a node does it before it listens.
   */
  async load(): Promise<void> {
    const { checkRuntime } = await import("./self_check.ts");
    await checkRuntime();
  }

  /** Generates a P-256 key pair. */
  async newKeyPair(): Promise<KeyPair> {
    return await (await authorityOf()).newKeyPair();
  }

  /** Creates a self-signed CA. */
  async newAuthority(name: string, times: CertificateTimes): Promise<Authority> {
    return await (await authorityOf()).newAuthority(name, times);
  }

  /** Signs a new CA with the old one. */
  async crossSign(older: Authority, newer: Authority, times: CertificateTimes): Promise<string> {
    return await (await authorityOf()).crossSign(older, newer, times);
  }

  /** Signs a member's certificate. */
  async signMember(
    authority: Authority,
    uri: string,
    publicKey: string,
    times: CertificateTimes,
  ): Promise<string> {
    return await (await authorityOf()).signMember(authority, uri, publicKey, times);
  }

  /** Creates a certificate signing request (CSR). */
  async newRequest(pair: KeyPair): Promise<string> {
    return await (await authorityOf()).newRequest(pair);
  }

  /** A CSR's public key; `undefined` if the CSR is invalid. */
  async publicKeyOfRequest(request: string): Promise<string | undefined> {
    return await (await authorityOf()).publicKeyOfRequest(request);
  }

  /** Random bytes, in hex. */
  randomHex(bytes: number): string {
    return randomBytes(bytes).toString("hex");
  }

  /** The SHA-256 of a string, in hex. */
  digest(text: string): string {
    return createHash("sha256").update(text).digest("hex");
  }

  /** HMAC-SHA-256 (RFC 2104), in hex, with a key in hex. */
  proof(secretHash: string, text: string): string {
    return createHmac("sha256", Buffer.from(secretHash, "hex")).update(text).digest("hex");
  }

  /** Compares two strings in constant time. */
  isSame(a: string, b: string): boolean {
    const left = Buffer.from(a);
    const right = Buffer.from(b);
    return left.length === right.length && timingSafeEqual(left, right);
  }

  /** Signs a string with a private key in PEM (ECDSA, SHA-256); the signature is in base64. */
  sign(privateKey: string, text: string): string {
    return sign("sha256", Buffer.from(text), privateKey).toString("base64");
  }

  /** Verifies a signature with a public key in PEM. */
  isSignedBy(publicKey: string, text: string, signature: string): boolean {
    try {
      const key = readPublicKey(publicKey);
      return verify("sha256", Buffer.from(text), key, Buffer.from(signature, "base64"));
    } catch {
      return false;
    }
  }

  /** The public half of a private key, both in PEM. */
  publicKeyOf(privateKey: string): string {
    return String(createPublicKey(privateKey).export({ type: "spki", format: "pem" }));
  }

  /** Parses a chain, checking each certificate's signature against the next. */
  factsOf(chain: readonly string[]): CertificateFacts[] {
    return factsOf(chain);
  }

  /** The SHA-256 of a public key (SPKI, DER), in hex. */
  keyDigest(publicKey: string): string {
    return pinOf(readPublicKey(publicKey));
  }

  /** Encrypts with AES-256-GCM. `key` is 32 bytes in hex; `context` is authenticated data. */
  seal(key: string, text: string, context: string): string {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv("aes-256-gcm", Buffer.from(key, "hex"), nonce);
    cipher.setAAD(Buffer.from(context));
    const sealed = Buffer.concat([cipher.update(text, "utf8"), cipher.final()]);
    return Buffer.concat([nonce, cipher.getAuthTag(), sealed]).toString("base64");
  }

  /** Decrypts; `undefined` if the key or context is wrong, or the data was modified. */
  open(key: string, sealed: string, context: string): string | undefined {
    const bytes = Buffer.from(sealed, "base64");
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const tag = bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES);
    try {
      const cipher = createDecipheriv("aes-256-gcm", Buffer.from(key, "hex"), nonce);
      cipher.setAAD(Buffer.from(context));
      cipher.setAuthTag(tag);
      const text = bytes.subarray(NONCE_BYTES + TAG_BYTES);
      return Buffer.concat([cipher.update(text), cipher.final()]).toString("utf8");
    } catch {
      return undefined;
    }
  }
}
