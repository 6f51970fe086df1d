/**
 * HTTP Basic authentication (RFC 7617).
 *
 * When one member's proxy forwards a request to another's, the credentials stay in it, and both
 * check them. The second cannot rely on the first, which during a deploy may still run a release
 * that needs no login.
 */
import { Buffer } from "node:buffer";
import { hash, timingSafeEqual } from "node:crypto";
import type { OwnAnswer } from "./own_answers.ts";

const CREDENTIALS = /^basic +([a-z\d+/]+={0,2})$/i;
/** The directives of `Cache-Control` that say who may keep a response. */
const SHARING = /^(?:public|private|s-maxage=.*)$/i;
/** Headers that a shared cache prefers to `Cache-Control`, like that of RFC 9213. */
const CDN_HEADER = /(?:-cache-control|^surrogate-control|^x-accel-expires)$/i;
const UNAUTHORIZED: OwnAnswer = {
  status: 401,
  reason: "This site needs a user name and a password",
  headers: ["WWW-Authenticate", 'Basic realm="Restricted", charset="UTF-8"'],
};
const NO_LOGINS: OwnAnswer = {
  status: 503,
  reason: 'The secret of "basicAuth" is not set',
  isLogged: true,
};

/** The logins of one route. */
export class BasicAuth {
  readonly #digests: readonly Buffer[];

  /** `logins` are SHA-256 digests from `readLogins`. Without any, nobody is admitted. */
  constructor(logins: readonly string[] = []) {
    this.#digests = logins.map((digest) => Buffer.from(digest, "hex"));
  }

  /** The error response for this `Authorization` header, or `undefined` if the login is valid. */
  refusalOf(authorization: string | undefined): OwnAnswer | undefined {
    if (this.#digests.length === 0) return NO_LOGINS;
    const encoded = CREDENTIALS.exec(authorization ?? "")?.[1];
    if (encoded === undefined) return UNAUTHORIZED;
    const given = hash("sha256", Buffer.from(encoded, "base64"), "buffer");
    // All digests are compared in full, so the time reveals no user name, length or prefix.
    let matches = 0;
    for (const digest of this.#digests) matches += Number(timingSafeEqual(digest, given));
    return matches > 0 ? undefined : UNAUTHORIZED;
  }
}

/** Removes every `Authorization` header from a flat array: `[name, value, name, value, …]`. */
export function removeCredentials(headers: string[]): void {
  for (let index = headers.length - 2; index >= 0; index -= 2) {
    if (headers[index]?.toLowerCase() === "authorization") headers.splice(index, 2);
  }
}

/**
 * A response's headers with `Cache-Control: private`. The proxy hides the credentials from the
 * worker, which may therefore have allowed a shared cache to give the response to anybody.
 */
export function withPrivateCaching(headers: readonly string[]): string[] {
  const directives = ["private"];
  const others: string[] = [];
  for (let index = 0; index < headers.length; index += 2) {
    const name = headers[index] as string;
    const value = headers[index + 1] as string;
    if (name.toLowerCase() === "cache-control") directives.push(...browserDirectives(value));
    else if (!CDN_HEADER.test(name)) others.push(name, value);
  }
  return ["Cache-Control", directives.join(", "), ...others];
}

function browserDirectives(value: string): string[] {
  return value.split(",").map((each) => each.trim()).filter((each) => !SHARING.test(each));
}
