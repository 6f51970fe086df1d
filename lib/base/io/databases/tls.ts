import { createPrivateKey } from "node:crypto";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { readPem } from "../../core/mod.ts";
import { chainError } from "../server_certificate.ts";
import { FileTooLarge, readWholeText } from "../../whole_files/mod.ts";
import { refusal } from "./failures.ts";
import type { Pem, TlsOptions } from "./tls_options.ts";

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
  if (mode === "disable") return undefined;
  const files = [mode === "prefer" ? undefined : tls.ca, tls.cert, tls.key];
  let [ca, cert, key] = files.map((pem) => pem && read(pem));
  if (key === undefined && cert?.includes("PRIVATE KEY")) key = cert;
  // Prisma's `sslcert` is the CA.
  if (key === undefined && ca === undefined) [ca, cert] = [cert, undefined];
  if ((key === undefined) !== (cert === undefined)) {
    throw refusal("TLS failed: a client certificate needs both sslcert and sslkey");
  }
  if (ca !== undefined) ca = certificatesIn(ca, "the CA file");
  if (cert !== undefined) cert = certificatesIn(cert, "sslcert");
  // Anyone can get a certificate from a public CA, so only its name proves something.
  const checksName = mode === "verify-full" ||
    (mode === "verify-ca" && ca === undefined && !tls.skipsHostName);
  return {
    ...{ ca, cert, key: key && unlocked(key, passphrase), minVersion, maxVersion },
    rejectUnauthorized: mode.startsWith("verify") || (mode === "require" && ca !== undefined),
    checkServerIdentity(host, certificate): Error | undefined {
      const error = ca !== undefined && mode !== "prefer" ? chainError(ca, certificate) : undefined;
      return error ?? (checksName ? checkServerIdentity(host, certificate) : undefined);
    },
  };
}

function certificatesIn(text: string, file: string): string {
  const { certificates } = readPem(text);
  if (certificates.length > 0) return certificates.join("");
  throw refusal(`TLS failed: ${file} holds no certificate in PEM format`);
}

/** The runtime would silently omit a client certificate whose key it cannot read. */
function unlocked(text: string, passphrase = ""): string {
  const { key = "" } = readPem(text);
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
    return readWholeText(pem.path);
  } catch (error) {
    const why = error instanceof FileTooLarge ? error.message : (error as Error).name;
    throw refusal(`TLS failed: cannot read the file of ${pem.option} (${why})`);
  }
}
