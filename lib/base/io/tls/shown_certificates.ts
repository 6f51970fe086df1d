import { Buffer } from "node:buffer";
import { type KeyObject, X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import type { CertificateFacts, ShownCertificates } from "../../core/mod.ts";
import { CERTIFICATES_READ } from "./limits.ts";
import { pinOf, publicKeyOf } from "./public_key.ts";

/** Parses the peer's certificates. Throws if they are malformed or too many. */
export function shownCertificates(socket: TLSSocket): ShownCertificates {
  const raw = rawChain(socket);
  if (raw.length === CERTIFICATES_READ) throw new RangeError(`there are ${raw.length} or more`);
  const bytes = raw.reduce((sum, { length }) => sum + length, 0);
  const isAuthorized = socket.authorized === true;
  return { chain: factsOf(raw), bytes, isAuthorized };
}

/** Parses a chain in DER or PEM. Throws for a malformed certificate or a non-P-256 key. */
export function factsOf(raw: readonly (Uint8Array | string)[]): CertificateFacts[] {
  const chain = raw.map((each) =>
    new X509Certificate(typeof each === "string" ? each : Buffer.from(each))
  );
  const keys = chain.map(publicKeyOf);
  return chain.map((certificate, at) => {
    // The last certificate is checked against itself.
    const next = Math.min(at + 1, chain.length - 1);
    const issuer = chain[next] as X509Certificate;
    const issuerKey = keys[next] as KeyObject;
    return {
      names: certificate.subjectAltName ?? "",
      isAuthority: certificate.ca,
      serial: certificate.serialNumber.toLowerCase(),
      notBefore: Date.parse(certificate.validFrom),
      notAfter: Date.parse(certificate.validTo),
      key: pinOf(keys[at] as KeyObject),
      isSignedByNext: certificate.checkIssued(issuer) && certificate.verify(issuerKey),
    };
  });
}

/** The chain as it was sent. Each certificate links to its issuer, and the last to itself. */
function rawChain(socket: TLSSocket): Uint8Array[] {
  const raw: Uint8Array[] = [];
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  for (const seen = new Set(); next?.raw !== undefined && !seen.has(next);) {
    seen.add(next);
    raw.push(next.raw);
    if (raw.length === CERTIFICATES_READ) break;
    next = next.issuerCertificate;
  }
  return raw;
}
