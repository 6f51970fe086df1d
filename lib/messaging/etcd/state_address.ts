import { formatAddress, parseTypedAddress } from "../../base/core/mod.ts";

/** etcd's default client port. */
const ETCD_PORT = 2_379;
/** The default key prefix. */
const USUAL_PREFIX = "/muster/";
/** Characters of a prefix: it is a part of every key. */
const PREFIX_CHARACTERS = 256;

const FORM = "etcd://HOST:PORT[,HOST:PORT…][/PREFIX], with etcds:// for TLS";

/** An etcd cluster, and a Muster cluster's prefix in it. */
export interface StateAddress {
  readonly endpoints: readonly string[];
  /** Whether the endpoints use TLS. */
  readonly isSecured: boolean;
  readonly prefix: string;
}

/**
 * Parses `embedded`, giving `undefined`, or `etcd://HOST:PORT[,…][/PREFIX]` (`etcds` for TLS).
 *
 * @throws {TypeError} for anything else.
 */
export function readStateAddress(text: string): StateAddress | undefined {
  if (text === "embedded") return undefined;
  const [, scheme, hosts = "", path = ""] = /^([a-z]+):\/\/([^/]*)(\/.*)?$/s.exec(text) ?? [];
  if (scheme !== "etcd" && scheme !== "etcds") throw invalid(text, `expected embedded, or ${FORM}`);
  if (hosts.includes("@")) {
    // Do not quote the URL, which may contain a password.
    throw new TypeError(
      "Invalid state: pass the user with --state-user, and the password in a file " +
        "(--state-password-file) or in MUSTER_STATE_PASSWORD",
    );
  }
  if (hosts === "") throw invalid(text, `it names no endpoint: ${FORM}`);
  const endpoints = hosts.split(",").map((host) => {
    try {
      return formatAddress(parseTypedAddress(host, ETCD_PORT));
    } catch (error) {
      throw invalid(text, (error as TypeError).message);
    }
  });
  return {
    endpoints: [...new Set(endpoints)],
    isSecured: scheme === "etcds",
    prefix: prefixOf(text, path),
  };
}

function prefixOf(text: string, path: string): string {
  const name = path.replace(/^\/+|\/+$/g, "");
  if (name === "") return USUAL_PREFIX;
  if (name.length > PREFIX_CHARACTERS || /[\p{Cc}\s?#]/u.test(name)) {
    throw invalid(
      text,
      `a prefix must have 1 to ${PREFIX_CHARACTERS} characters without spaces, ? and #`,
    );
  }
  return `/${name}/`;
}

function invalid(text: string, why: string): TypeError {
  return new TypeError(`Invalid state "${text}": ${why}`);
}
