/**
 * Parses the secret that holds a web program's logins for HTTP Basic authentication (`basicAuth`).
 * This runs in the node, so that the proxy process is given only digests of the logins.
 */
import { hash } from "node:crypto";
import { ClusterError } from "../../base/core/mod.ts";
import { BASIC_AUTH_LOGINS } from "./limits.ts";

/** Matches a hash from `htpasswd`. It would be taken as the password, and lock its user out. */
const PASSWORD_HASH = /^(?:\$(?:apr1|2[abxy]|[156y])\$|\{SHA\})/;

/**
 * The SHA-256 of each `user:password` line, in hexadecimal. Empty lines and comments are skipped.
 *
 * @param subject names the secret in an error, which never quotes its value.
 * @throws {ClusterError} `BAD_REQUEST` for a malformed line, or for too few or too many.
 */
export function readLogins(secret: string, subject: string): string[] {
  const refusal = (why: string): ClusterError =>
    new ClusterError("BAD_REQUEST", `Cannot use ${subject}: ${why}`);
  const digests: string[] = [];
  for (const [index, untrimmed] of secret.split(/\r\n?|\n/).entries()) {
    const line = untrimmed.trim();
    if (line === "" || line.startsWith("#")) continue;
    const fault = faultOf(line);
    if (fault !== undefined) throw refusal(`line ${index + 1} ${fault}`);
    digests.push(hash("sha256", line));
  }
  if (digests.length === 0) throw refusal("it needs a line of the form user:password");
  if (digests.length > BASIC_AUTH_LOGINS) throw refusal(`it has over ${BASIC_AUTH_LOGINS} logins`);
  return digests;
}

function faultOf(line: string): string | undefined {
  const password = /^[^:]+:(.+)$/s.exec(line)?.[1];
  if (password === undefined) {
    // A Caddyfile has a space between the user and the hash.
    const hasHash = line.split(/\s+/).some((word) => PASSWORD_HASH.test(word));
    return `is not of the form user:password${hasHash ? "; give the password, not a hash" : ""}`;
  }
  if (/^\s/.test(password)) return "has a space after the colon";
  if (/\\n.+:/.test(password)) return "has \\n in the place of a line break; use printf";
  if (PASSWORD_HASH.test(password)) return "has a hash; give the password itself";
  return undefined;
}
