import { createPrivateKey, X509Certificate } from "node:crypto";
import { checkServerIdentity, type DetailedPeerCertificate, type PeerCertificate } from "node:tls";
import { refusal } from "./failures.ts";
import type { Pem, TlsOptions } from "./tls_options.ts";

/** Certificates followed from a server's own to its CA. Real chains have up to four. */
const CHAIN_LENGTH = 10;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Options for `node:tls`. */
export interface SecureOptions {
  readonly rejectUnauthorized: boolean;
  /** Says what is wrong with a server's certificate, beyond what the runtime checks. */
  checkServerIdentity(host: string, certificate: PeerCertificate): Error | undefined;
}

/**
 * Reads the files for one connection, so that renewed certificates need no restart.
 *
 * @returns `undefined` for a connection without TLS.
 */
export function secureOptionsOf(tls: TlsOptions): SecureOptions | undefined {
  const { mode, passphrase, minVersion, maxVersion } = tls;
  if (mode === "unset" || mode === "disable") return undefined;
  let [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((pem) => pem && read(pem));
  if (key === undefined && cert?.includes("PRIVATE KEY")) key = cert;
  // Prisma's `sslcert` is the CA.
  if (key === undefined && ca === undefined) [ca, cert] = [cert, undefined];
  if ((key === undefined) !== (cert === undefined)) {
    throw refusal("TLS failed: a client certificate needs both sslcert and sslkey");
  }
  const anchors = ca?.match(CERTIFICATE)?.map((pem) => new X509Certificate(pem));
  if (ca !== undefined && anchors === undefined) {
    throw refusal("TLS failed: the CA file holds no certificate in PEM format");
  }
  // Anyone can get a certificate from a public CA, so only its name proves something.
  const checksName = mode === "verify-full" ||
    (mode === "verify-ca" && ca === undefined && !tls.skipsHostName);
  return {
    ...{ ca, cert, key: key && unlocked(key, passphrase), minVersion, maxVersion },
    rejectUnauthorized: mode.startsWith("verify") || (mode === "require" && ca !== undefined),
    checkServerIdentity(host, certificate): Error | undefined {
      if (anchors !== undefined && mode !== "prefer" && !leadsTo(anchors, certificate)) {
        const error = new Error("the certificate has expired, or that CA did not sign it");
        return Object.assign(error, { code: "CERT_UNTRUSTED" });
      }
      return checksName ? checkServerIdentity(host, certificate) : undefined;
    },
  };
}

/** The runtime would go on without a client certificate whose key it cannot read. */
function unlocked(key: string, passphrase = ""): string {
  try {
    return String(createPrivateKey({ key, passphrase }).export({ type: "pkcs8", format: "pem" }));
  } catch {
    throw refusal("TLS failed: sslkey must be a private key in PEM format; check sslpassword");
  }
}

function read(pem: Pem): string {
  if ("text" in pem) return pem.text;
  // On a terminal, Deno's permission prompt would stop the node.
  if (Deno.permissions.querySync({ name: "read", path: pem.path }).state !== "granted") {
    throw refusal(`TLS failed: Deno needs --allow-read for the file of ${pem.option}`);
  }
  try {
    return Deno.readTextFileSync(pem.path);
  } catch (error) {
    throw refusal(`TLS failed: cannot read the file of ${pem.option} (${(error as Error).name})`);
  }
}

/**
 * Verifies the signatures and dates of a chain. Given a CA, Deno 2.9 accepts any chain with an
 * X.509 version 1 certificate in it if the issuers' names match, whoever signed it.
 */
function leadsTo(anchors: readonly X509Certificate[], leaf: PeerCertificate): boolean {
  const chain: X509Certificate[] = [];
  let link = leaf as DetailedPeerCertificate | undefined;
  for (; link?.raw !== undefined && chain.length < CHAIN_LENGTH; link = link.issuerCertificate) {
    chain.push(new X509Certificate(link.raw));
    if (link.issuerCertificate === link) break;
  }
  // The runtime verifies the others, with algorithms that `verify` lacks, such as RSA-PSS.
  if (chain.length > 0 && chain.length < CHAIN_LENGTH && chain.every(isVersion3)) return true;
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
