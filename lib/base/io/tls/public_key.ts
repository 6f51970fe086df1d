import { Buffer } from "node:buffer";
import { createHash, createPublicKey, type KeyObject, type X509Certificate } from "node:crypto";

/** The DER prefix of a P-256 SPKI (RFC 5480, 2), which the point follows. */
const BEGINNING = Buffer.from("3059301306072a8648ce3d020106082a8648ce3d030107034200", "hex");
/** Bytes of an uncompressed point (SEC 1, 2.3.3). */
const POINT_BYTES = 65;
/** The curve P-256, as OpenSSL calls it. */
const CURVE = "prime256v1";

/**
 * Parses a P-256 public key, in DER or PEM, and throws a `TypeError` for any other kind. The
 * runtime must never parse those: an untrusted 14 kB DSA key blocks the process for 20 s.
 */
export function readPublicKey(spki: Uint8Array | string): KeyObject {
  const key = typeof spki === "string"
    ? Buffer.from(spki.replaceAll(/-----[A-Z ]+-----|\s/g, ""), "base64")
    : Buffer.from(spki);
  const isOurs = key.length === BEGINNING.length + POINT_BYTES &&
    key.subarray(0, BEGINNING.length).equals(BEGINNING);
  if (!isOurs) throw new TypeError("A public key must be on the curve P-256");
  return createPublicKey({ key, type: "spki", format: "der" });
}

/** A certificate's public key. Throws a `TypeError` unless it is P-256. */
export function publicKeyOf(certificate: X509Certificate): KeyObject {
  // `certificate.publicKey` would read a key of any kind.
  const { asn1Curve, pubkey } = certificate.toLegacyObject() as {
    asn1Curve?: string;
    pubkey?: Uint8Array;
  };
  const point = asn1Curve === CURVE && pubkey !== undefined ? pubkey : new Uint8Array();
  return readPublicKey(Buffer.concat([BEGINNING, point]));
}

/** A key's pin: the SHA-256 of its SPKI in DER, in hex. */
export function pinOf(key: KeyObject): string {
  return createHash("sha256").update(key.export({ type: "spki", format: "der" })).digest("hex");
}
