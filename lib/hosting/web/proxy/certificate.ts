import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { duplexPair } from "node:stream";
import { connect, createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import { ClusterError, messageOf, readPem } from "../../../base/core/mod.ts";
import { PROXY_HEADERS_MS } from "../limits.ts";
import type { Certificate } from "../messages.ts";

/** RSA and ECDSA with SHA-256, -384 or -512. Deno's `verify` rejects many other signatures. */
const VERIFIABLE = /^1\.2\.840\.(?:113549\.1\.1\.1[123]|10045\.4\.3\.[234])$/;
const DNS_NAMES = /(?<=\bdns:|\bcn=)[^,\s]+/g;

/** A context, with the DNS names of its certificate in lower case. */
export type ServerContext = SecureContext & { readonly names: readonly string[] };

/** Whether a certificate lists a host name, or a wildcard for it. */
export function certifies(context: ServerContext | undefined, host: string): boolean {
  const wildcard = host.replace(/^[^.]+/, "*");
  return context?.names.some((name) => name === host || name === wildcard) ?? false;
}

/**
 * Loads a certificate chain and its key, and proves them by a handshake. Deno itself would skip
 * what it cannot read, and fail only its clients' handshakes.
 *
 * @param warn if given, a damaged chain is reported to it, and is used as far as it can be read.
 * @throws {ClusterError} `BAD_REQUEST`, saying which file is unusable and why.
 */
export async function secureContextOf(
  program: string,
  files: Certificate,
  warn?: (message: string) => void,
): Promise<ServerContext> {
  try {
    const { chain, damage } = readChain(files.cert);
    if (damage !== undefined && warn === undefined) throw new Error(damage);
    if (chain.length === 0) throw new Error(damage ?? "cert is not a PEM certificate");
    const key = readKey(files.key);
    const leaf = chain.find((each) => belongsTo(key, each));
    if (leaf === undefined) throw new Error(damage ?? "key does not belong to the certificate");
    if (damage !== undefined) warn?.(`clients of ${program} may fail, because http.tls.${damage}`);
    const ordered = [leaf, ...chain.filter((each) => each !== leaf)];
    const context = await prove(ordered, key).catch((error) => {
      throw new Error(`cert and its key fail a TLS handshake (${messageOf(error)})`);
    });
    const names = leaf.subjectAltName ?? leaf.subject ?? "";
    return Object.assign(context, { names: names.toLowerCase().match(DNS_NAMES) ?? [] });
  } catch (error) {
    const message = `Cannot serve ${program} over TLS: http.tls.${messageOf(error)}`;
    throw new ClusterError("BAD_REQUEST", message);
  }
}

/** The certificates that can be read, and the first sign of damage. */
function readChain(text: string): { chain: X509Certificate[]; damage: string | undefined } {
  const { certificates, isDamaged } = readPem(text);
  let damage = isDamaged ? "a PEM block is cut short, or is not base64" : undefined;
  const chain = certificates.flatMap((pem, index) => {
    try {
      return [new X509Certificate(pem)];
    } catch {
      damage ??= `certificate ${index + 1} cannot be read`;
      return [];
    }
  });
  // An issuer that is not in the file may be one that the clients have.
  for (const [index, each] of chain.entries()) {
    if (each.issuer === each.subject) continue;
    const issuers = chain.filter(({ subject }) => subject === each.issuer);
    if (issuers.length === 0 || issuers.some((issuer) => mayHaveSigned(issuer, each))) continue;
    damage ??= `certificate ${index + 1} is not signed by its issuer there`;
  }
  return { chain, damage: damage && `cert is damaged: ${damage}` };
}

function readKey(text: string): KeyObject {
  const { key, isEncrypted } = readPem(text);
  if (isEncrypted) throw new Error("key is encrypted; remove the passphrase with openssl pkey");
  try {
    return createPrivateKey(key ?? "");
  } catch {
    throw new Error("key is not a PEM private key, or is damaged");
  }
}

function belongsTo(key: KeyObject, certificate: X509Certificate): boolean {
  try {
    return certificate.checkPrivateKey(key);
  } catch {
    return false;
  }
}

/** An algorithm that Deno cannot verify is left to the clients. */
function mayHaveSigned(issuer: X509Certificate, certificate: X509Certificate): boolean {
  try {
    const { signatureAlgorithmOid = "" } = certificate as { signatureAlgorithmOid?: string };
    return !VERIFIABLE.test(signatureAlgorithmOid) || certificate.verify(issuer.publicKey);
  } catch (error) {
    return /unsupported/i.test(messageOf(error));
  }
}

/** Makes a context, and completes a handshake with it in memory. */
async function prove(chain: readonly X509Certificate[], key: KeyObject): Promise<SecureContext> {
  const secureContext = createSecureContext({
    cert: chain.map((each) => `${each.toString().trim()}\n`).join(""),
    key: key.export({ type: "pkcs8", format: "pem" }),
    minVersion: "TLSv1.2",
  });
  const [near, far] = duplexPair();
  const server = new TLSSocket(far as Socket, { isServer: true, secureContext });
  const client = connect({ socket: near, rejectUnauthorized: false });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const timer = setTimeout(() => reject(new Error("it did not finish")), PROXY_HEADERS_MS);
  server.on("error", reject);
  client.on("error", reject).on("secureConnect", resolve);
  try {
    await promise;
    return secureContext;
  } finally {
    clearTimeout(timer);
    client.destroy();
    server.destroy();
  }
}
