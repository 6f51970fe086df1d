import { Buffer } from "node:buffer";
import {
  createHash,
  generateKeyPairSync,
  randomBytes,
  sign as signWith,
  verify,
} from "node:crypto";
import * as asn1 from "npm:asn1js@4.1.0";
import type { Authority, CertificateTimes, KeyPair } from "../../core/mod.ts";
import { readPublicKey } from "./public_key.ts";

/** OpenSSL's name for P-256, which every language's TLS supports. */
const CURVE = "prime256v1";
const HASH = "sha256";
/** Object identifiers of RFC 5280 and RFC 5758 that we write. */
const OID = {
  commonName: "2.5.4.3",
  subjectKeyIdentifier: "2.5.29.14",
  keyUsage: "2.5.29.15",
  subjectAltName: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  authorityKeyIdentifier: "2.5.29.35",
  extendedKeyUsage: "2.5.29.37",
  serverAuth: "1.3.6.1.5.5.7.3.1",
  clientAuth: "1.3.6.1.5.5.7.3.2",
  ecdsaWithSha256: "1.2.840.10045.4.3.2",
} as const;
/** The context-specific tag class (X.690, 8.1.2.2). */
const CONTEXT = 3;
/** The tag of a URI among the names of a certificate (RFC 5280, 4.2.1.6). */
const URI_NAME = 6;
/** Years from this one on are written with four digits (RFC 5280, 4.1.2.5). */
const FOUR_DIGITS_FROM = 2050;

type Value = asn1.AsnType;

/** Generates a P-256 key pair. */
export function newKeyPair(): KeyPair {
  return generateKeyPairSync("ec", {
    namedCurve: CURVE,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
}

/** Creates a self-signed CA with the common name `name`. */
export function newAuthority(name: string, times: CertificateTimes): Authority {
  const { privateKey, publicKey } = newKeyPair();
  const subject = nameOf(name);
  const extensions = authorityExtensions();
  const signer = { subject, publicKey, privateKey, isIdentified: true };
  const certificate = sign(signer, { subject, publicKey, times, extensions });
  return { certificate, privateKey };
}

/** Signs a new CA with the old one, so that peers that trust the old also accept the new. */
export function crossSign(older: Authority, newer: Authority, times: CertificateTimes): string {
  const { subject, publicKey } = partsOf(newer.certificate);
  const extensions = authorityExtensions();
  return sign(signerOf(older), { subject, publicKey, times, extensions });
}

/** Signs a member's certificate, for client and server use, with `uri` as its only name. */
export function signMember(
  authority: Authority,
  uri: string,
  publicKey: string,
  times: CertificateTimes,
): string {
  const subject = nameOf("muster");
  return sign(signerOf(authority), {
    ...{ subject, publicKey, times },
    extensions: memberExtensions(uri),
  });
}

/** Creates a certificate signing request (CSR), which proves possession of the private key. */
export function newRequest({ publicKey, privateKey }: KeyPair): string {
  // Version 0, an unused name, the key, and no attributes (RFC 2986, 4.1).
  const info = sequence(integer(0), nameOf("muster"), keyInfo(publicKey), context(0));
  return pem("CERTIFICATE REQUEST", signed(info, privateKey));
}

/** Returns a CSR's public key in PEM; `undefined` if it is malformed, not P-256 or badly signed. */
export function publicKeyOfRequest(request: string): string | undefined {
  try {
    const [info, algorithm, signature] = partsIn(parse(request));
    const [_version, _name, key] = partsIn(info);
    const isOurs = algorithm?.isEqual(signatureAlgorithm()) === true;
    if (!isOurs || key === undefined || !(signature instanceof asn1.BitString)) return undefined;
    const publicKey = pem("PUBLIC KEY", key);
    // Throws unless it is a P-256 key.
    keyInfo(publicKey);
    const isShown = verify(HASH, bytesOf(info), publicKey, signature.valueBlock.valueHexView);
    return isShown ? publicKey : undefined;
  } catch {
    return undefined;
  }
}

interface Signer {
  readonly subject: Value;
  readonly publicKey: string;
  /** Whether its certificate has a subject key identifier; older ones do not. */
  readonly isIdentified: boolean;
  readonly privateKey: string;
}

interface ToSign {
  readonly subject: Value;
  readonly publicKey: string;
  readonly times: CertificateTimes;
  readonly extensions: readonly Value[];
}

function sign(signer: Signer, { subject, publicKey, times, extensions }: ToSign): string {
  const serial = randomBytes(16);
  // A leading 0x40 makes the serial positive and of fixed length.
  serial[0] = 0x40;
  const certificate = sequence(
    // Version 3, which has extensions (RFC 5280, 4.1.2.1).
    context(0, integer(2)),
    new asn1.Integer({ valueHex: serial }),
    signatureAlgorithm(),
    signer.subject,
    sequence(time(times.notBefore), time(times.notAfter)),
    subject,
    keyInfo(publicKey),
    context(3, sequence(...extensions, ...keyIdentifiers(publicKey, signer))),
  );
  return pem("CERTIFICATE", signed(certificate, signer.privateKey));
}

/** Wraps the contents of a certificate or CSR with its signature. */
function signed(content: Value, privateKey: string): Value {
  const signature = signWith(HASH, bytesOf(content), privateKey);
  return sequence(content, signatureAlgorithm(), new asn1.BitString({ valueHex: signature }));
}

function authorityExtensions(): Value[] {
  // Path length 1 allows one intermediate: the next CA, cross-signed during a rotation.
  const constraints = sequence(new asn1.Boolean({ value: true }), integer(1));
  return [
    extension(OID.basicConstraints, constraints, true),
    // keyCertSign and cRLSign.
    extension(OID.keyUsage, bits(0b0000_0110, 1), true),
  ];
}

function memberExtensions(uri: string): Value[] {
  const name = primitive(URI_NAME, new TextEncoder().encode(uri));
  const usage = sequence(objectId(OID.serverAuth), objectId(OID.clientAuth));
  return [
    extension(OID.basicConstraints, sequence(), true),
    // digitalSignature.
    extension(OID.keyUsage, bits(0b1000_0000, 7), true),
    extension(OID.extendedKeyUsage, usage),
    extension(OID.subjectAltName, sequence(name)),
  ];
}

/** Strict clients, such as Python 3.13 and later, refuse certificates without these. */
function keyIdentifiers(publicKey: string, signer: Signer): Value[] {
  const own = new asn1.OctetString({ valueHex: keyIdentifier(publicKey) });
  const ofSigner = sequence(primitive(0, keyIdentifier(signer.publicKey)));
  return [
    extension(OID.subjectKeyIdentifier, own),
    ...(signer.isIdentified ? [extension(OID.authorityKeyIdentifier, ofSigner)] : []),
  ];
}

/** The first 160 bits of the key's SHA-256 (RFC 7093, 2). */
function keyIdentifier(publicKey: string): Uint8Array {
  const [_algorithm, key] = partsIn(keyInfo(publicKey));
  if (!(key instanceof asn1.BitString)) throw new RangeError("That is not a public key");
  return createHash("sha256").update(key.valueBlock.valueHexView).digest().subarray(0, 20);
}

function extension(id: string, value: Value, isCritical = false): Value {
  const content = new asn1.OctetString({ valueHex: value.toBER() });
  const critical = isCritical ? [new asn1.Boolean({ value: true })] : [];
  return sequence(objectId(id), ...critical, content);
}

function nameOf(commonName: string): Value {
  const value = new asn1.Utf8String({ value: commonName });
  return sequence(new asn1.Set({ value: [sequence(objectId(OID.commonName), value)] }));
}

function signatureAlgorithm(): Value {
  return sequence(objectId(OID.ecdsaWithSha256));
}

function time(at: number): Value {
  const valueDate = new Date(at);
  return valueDate.getUTCFullYear() < FOUR_DIGITS_FROM
    ? new asn1.UTCTime({ valueDate })
    : new asn1.GeneralizedTime({ valueDate });
}

/** A public key as SPKI. Throws a `TypeError` unless it is P-256. */
function keyInfo(publicKey: string): Value {
  return read(readPublicKey(publicKey).export({ type: "spki", format: "der" }));
}

function signerOf({ certificate, privateKey }: Authority): Signer {
  return { ...partsOf(certificate), privateKey };
}

/** Keeps the subject as encoded, because issuer names are compared byte by byte. */
function partsOf(certificate: string): Omit<Signer, "privateKey"> {
  const [content] = partsIn(parse(certificate));
  const [_version, _serial, _signature, _issuer, _times, subject, key, more] = partsIn(content);
  if (subject === undefined || key === undefined) throw new RangeError("That is not a certificate");
  const extensions = partsIn(partsIn(more)[0]).map((each) => partsIn(each)[0]);
  const isIdentified = extensions.some((id) => id?.isEqual(objectId(OID.subjectKeyIdentifier)));
  return { subject, publicKey: pem("PUBLIC KEY", key), isIdentified };
}

function sequence(...value: Value[]): Value {
  return new asn1.Sequence({ value });
}

/** A constructed context-specific value. */
function context(tagNumber: number, ...value: Value[]): Value {
  return new asn1.Constructed({ idBlock: { tagClass: CONTEXT, tagNumber }, value });
}

/** A primitive context-specific value. */
function primitive(tagNumber: number, valueHex: Uint8Array): Value {
  return new asn1.Primitive({ idBlock: { tagClass: CONTEXT, tagNumber }, valueHex });
}

function integer(value: number): Value {
  return new asn1.Integer({ value });
}

function objectId(value: string): Value {
  return new asn1.ObjectIdentifier({ value });
}

function bits(byte: number, unusedBits: number): Value {
  return new asn1.BitString({ valueHex: Uint8Array.of(byte), unusedBits });
}

function partsIn(value: Value | undefined): readonly Value[] {
  return value instanceof asn1.Constructed ? value.valueBlock.value : [];
}

function read(der: Uint8Array): Value {
  const { result, offset } = asn1.fromDER(der);
  if (offset < 0) throw new RangeError(`That is not DER: ${result.error}`);
  return result;
}

function bytesOf(value: Value | undefined): Uint8Array {
  return new Uint8Array(value?.toBER() ?? new ArrayBuffer());
}

function parse(text: string): Value {
  return read(Buffer.from(text.replaceAll(/-----[A-Z ]+-----|\s/g, ""), "base64"));
}

function pem(label: string, value: Value): string {
  const lines = Buffer.from(value.toBER()).toString("base64").match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}
