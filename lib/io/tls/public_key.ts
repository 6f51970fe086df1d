import { Buffer } from "node:buffer";
import { createHash, createPublicKey, type KeyObject, type X509Certificate } from "node:crypto";

/**
 * How a public key on the curve P-256 begins, as SPKI in DER (RFC 5480, 2): what follows is its
 * point.
 */
const BEGINNING = Buffer.from("3059301306072a8648ce3d020106082a8648ce3d030107034200", "hex");
/** Bytes of a point with both of its coordinates (SEC 1, 2.3.3). */
const POINT_BYTES = 65;
/** The curve P-256, as OpenSSL calls it. */
const CURVE = "prime256v1";

/**
 * Reads a public key on the curve P-256, the only kind that there is in a cluster.
 *
 * Strangers show keys of any kind, and the runtime looks at each number in them when it reads one:
 * a DSA key of 14 kB stops the whole process for 20 s. So nothing else gets that far.
 *
 * @param spki in DER, or in PEM.
 * @throws {TypeError} when it is not one.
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

/**
 * Reads the public key that a certificate is for.
 *
 * @throws {TypeError} when it is not one of ours.
 */
export function publicKeyOf(certificate: X509Certificate): KeyObject {
  // `certificate.publicKey` would read a key of any kind.
  const { asn1Curve, pubkey } = certificate.toLegacyObject() as {
    asn1Curve?: string;
    pubkey?: Uint8Array;
  };
  const point = asn1Curve === CURVE && pubkey !== undefined ? pubkey : new Uint8Array();
  return readPublicKey(Buffer.concat([BEGINNING, point]));
}

/** What a pin says of a public key: its SHA-256 (SPKI, DER), in hex. */
export function pinOf(key: KeyObject): string {
  return createHash("sha256").update(key.export({ type: "spki", format: "der" })).digest("hex");
}
