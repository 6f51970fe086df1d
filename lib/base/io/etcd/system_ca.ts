import { readWholeText } from "../../whole_files/mod.ts";

/** The CA bundles of Debian and Alpine, Red Hat, SUSE, and macOS. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];

/** Variables by which a user has already told the runtime what to trust. */
const RUNTIME_VARIABLES = ["DENO_CERT", "DENO_TLS_CA_STORE", "NODE_EXTRA_CA_CERTS"];

/**
 * The certificates that the system trusts, in PEM. Deno's own default is Mozilla's list, which
 * lacks a company's CA, and its API for the system's store needs `--allow-sys`.
 *
 * @returns `undefined`, to leave it to the runtime, if that is configured or no bundle is readable.
 */
export function systemCa(): string | undefined {
  if (RUNTIME_VARIABLES.some(readVariable)) return undefined;
  for (const path of [readVariable("SSL_CERT_FILE"), ...BUNDLES]) {
    if (!path || !isGranted({ name: "read", path })) continue;
    try {
      return readWholeText(path);
    } catch {
      // This system keeps it elsewhere.
    }
  }
  return undefined;
}

function readVariable(variable: string): string | undefined {
  return isGranted({ name: "env", variable }) ? Deno.env.get(variable) : undefined;
}

function isGranted(permission: Deno.PermissionDescriptor): boolean {
  return Deno.permissions.querySync(permission).state === "granted";
}
