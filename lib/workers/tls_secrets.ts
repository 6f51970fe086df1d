import type { HttpOptions } from "../web/mod.ts";

/** The names of the secrets that hold a program's certificate and key. */
export function tlsSecretsOf(http: HttpOptions | null | undefined): string[] {
  const tls = http?.tls;
  return typeof tls === "object" && "certSecret" in tls ? [tls.certSecret, tls.keySecret] : [];
}

/** A program's secrets without those of `tls`, which are for its proxy alone. */
export function withoutTlsSecrets<Value>(
  http: HttpOptions | undefined,
  secrets: Readonly<Record<string, Value>>,
): Record<string, Value> {
  const hidden = tlsSecretsOf(http);
  return Object.fromEntries(Object.entries(secrets).filter(([name]) => !hidden.includes(name)));
}
