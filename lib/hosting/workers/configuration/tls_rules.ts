/** The rules for `http.tls` that span several fields. */
import type { HttpOptions } from "../../web/mod.ts";
import type { PlaceOf } from "./field_reader.ts";

/** A DNS name with a dot, which is neither a wildcard nor an IP address. */
const CERTIFIABLE = /^(?=.{1,253}$)(?:[a-z\d][a-z\d-]{0,62}\.)+[a-z][a-z\d-]{0,62}$/i;

/** Whether `"auto"` can get a certificate for a name. */
export function isCertifiable(host: string): boolean {
  return CERTIFIABLE.test(host);
}

/** Throws a `TypeError` unless `tls` is a complete pair, or an `"auto"` that can work. */
export function checkTls(http: HttpOptions, placeOf: PlaceOf, isApplication: boolean): void {
  const { tls } = http;
  if (tls === undefined) return;
  if (tls === "auto") {
    const fault = isApplication
      ? autoFault(http)
      : "that is only for an application that muster deploy runs";
    if (fault === undefined) return;
    throw new TypeError(`${placeOf("http.tls")} is "auto": ${fault}`);
  }
  const given = Object.entries(tls).flatMap(([name, value]) => value === undefined ? [] : name);
  const usesSecrets = given.some((name) => name.endsWith("Secret"));
  const pair = usesSecrets ? ["certSecret", "keySecret"] : ["cert", "key"];
  if (given.some((name) => !pair.includes(name))) {
    throw new TypeError(`${placeOf("http.tls")} must name either two files or two secrets`);
  }
  if (http.forward && !usesSecrets) {
    throw new TypeError(
      `${
        placeOf("http.tls")
      } names files, which members that only forward would lack: use "auto" ` +
        'or "certSecret" and "keySecret", or remove "forward"',
    );
  }
  const missing = pair.find((name) => !given.includes(name));
  if (missing === undefined) return;
  const expected = usesSecrets ? "the name of a secret" : "the path of a PEM file";
  throw new TypeError(`${placeOf(`http.tls.${missing}`)} is missing: expected ${expected}`);
}

function autoFault({ hosts, redirectFrom = [], port }: HttpOptions): string | undefined {
  if (hosts === undefined) return 'list the names to get certificates for in "hosts"';
  if (port === 80) return "port 80 is for the redirect and the CA's challenges; use 443";
  const other = [...hosts, ...redirectFrom].find((host) => !isCertifiable(host));
  return other && `it needs domain names like shop.example.com, and cannot certify ${other}`;
}
