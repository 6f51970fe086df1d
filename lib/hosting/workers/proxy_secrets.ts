/** Separates the secrets that only the HTTP proxy needs from those that a program's workers get. */
import type { HttpOptions } from "../web/mod.ts";

/** The names of the secrets that hold a program's certificate, key and logins. */
export function proxySecretsOf(http: HttpOptions | null | undefined): string[] {
  const tls = http?.tls;
  const pair = typeof tls === "object" && "certSecret" in tls
    ? [tls.certSecret, tls.keySecret]
    : [];
  return http?.basicAuth === undefined ? pair : [...pair, http.basicAuth];
}

/** A program's secrets without those of `tls` and `basicAuth`, which are for its proxy alone. */
export function withoutProxySecrets<Value>(
  http: HttpOptions | undefined,
  secrets: Readonly<Record<string, Value>>,
): Record<string, Value> {
  const hidden = proxySecretsOf(http);
  return Object.fromEntries(Object.entries(secrets).filter(([name]) => !hidden.includes(name)));
}
