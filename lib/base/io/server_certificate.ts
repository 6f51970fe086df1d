import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, PeerCertificate } from "node:tls";
import { readPem } from "../core/mod.ts";

/** Certificates followed from a server's own to its CA. Real chains have up to four. */
const CHAIN_LENGTH = 10;

/**
 * Says what is wrong with a server's chain that `node:tls` has accepted. Every client that passes
 * `ca` must call this from `checkServerIdentity`, since Deno 2.9 then skips two checks:
 *
 * - If any certificate is of X.509 version 1, it compares issuers' names but no signatures.
 * - If the server's own is, it does not check that the server has the private key. That cannot be
 *   made up for after the handshake.
 *
 * @param ca the trusted certificates, in PEM.
 */
export function chainError(ca: string, leaf: PeerCertificate): Error | undefined {
  const chain: X509Certificate[] = [];
  let link = leaf as DetailedPeerCertificate | undefined;
  for (; link?.raw !== undefined && chain.length < CHAIN_LENGTH; link = link.issuerCertificate) {
    chain.push(new X509Certificate(link.raw));
    if (link.issuerCertificate === link) break;
  }
  if (chain[0] !== undefined && !isVersion3(chain[0])) {
    const message = "the server's certificate is X.509 version 1, which cannot be verified: " +
      "reissue it with a subjectAltName";
    return Object.assign(new Error(message), { code: "CERT_VERSION" });
  }
  // The runtime verifies the others, with algorithms that `verify` lacks, such as RSA-PSS.
  if (chain.length > 0 && chain.length < CHAIN_LENGTH && chain.every(isVersion3)) return undefined;
  if (leadsTo(readPem(ca).certificates.flatMap(parsed), chain)) return undefined;
  const message = "the certificate has expired, or that CA did not sign it";
  return Object.assign(new Error(message), { code: "CERT_UNTRUSTED" });
}

/** Skips what cannot be read: an exception in `checkServerIdentity` would end the process. */
function parsed(pem: string): X509Certificate[] {
  try {
    return [new X509Certificate(pem)];
  } catch {
    return [];
  }
}

/** Verifies the signatures and dates of a chain. */
function leadsTo(anchors: readonly X509Certificate[], chain: readonly X509Certificate[]): boolean {
  // Servers send their chains in any order.
  const reached = new Set(chain.slice(0, 1));
  for (const certificate of reached) {
    const { validFrom, validTo, fingerprint256 } = certificate;
    if (!(Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo))) continue;
    const isSigner = (issuer: X509Certificate): boolean =>
      issuer.subject === certificate.issuer && verifies(issuer, certificate);
    if (anchors.some((it) => it.fingerprint256 === fingerprint256 || isSigner(it))) return true;
    for (const issuer of chain) if (issuer.ca && isSigner(issuer)) reached.add(issuer);
  }
  return false;
}

function verifies(issuer: X509Certificate, certificate: X509Certificate): boolean {
  try {
    return certificate.verify(issuer.publicKey);
  } catch {
    return false;
  }
}

/** The version is the first field of the DER, after the headers of two sequences. */
function isVersion3({ raw }: X509Certificate): boolean {
  const skipHeader = (at: number): number => at + 2 + Math.max(0, (raw[at + 1] ?? 0) - 0x80);
  const start = skipHeader(skipHeader(0));
  return raw.toString("hex", start, start + 5) === "a003020102";
}
