import { formatAddress, parseTypedAddress } from "../core/mod.ts";

/** Where etcd listens for programs, unless it is told otherwise. */
const ETCD_PORT = 2_379;
/** What all keys of a cluster begin with, unless a person says it. */
const USUAL_PREFIX = "/muster/";
/** Characters of a prefix: it is a part of every key. */
const PREFIX_CHARACTERS = 256;

const FORM = "etcd://HOST:PORT[,HOST:PORT…][/PREFIX], with etcds:// for TLS";

/** An etcd, and the place of one cluster in it. */
export interface StateAddress {
  /** Its endpoints, each `HOST:PORT`. */
  readonly endpoints: readonly string[];
  /** Whether they speak TLS. */
  readonly isSecured: boolean;
  /** What all keys of the cluster begin with. */
  readonly prefix: string;
}

/**
 * Reads where a person wants the state to be.
 *
 * @param text `embedded`, or `etcd://HOST:PORT[,…][/PREFIX]` (`etcds` with TLS).
 * @returns `undefined`: the members keep it themselves.
 * @throws {TypeError} when it is neither.
 */
export function readStateAddress(text: string): StateAddress | undefined {
  if (text === "embedded") return undefined;
  const [, scheme, hosts = "", path = ""] = /^([a-z]+):\/\/([^/]*)(\/.*)?$/s.exec(text) ?? [];
  if (scheme !== "etcd" && scheme !== "etcds") throw invalid(text, `expected embedded, or ${FORM}`);
  if (hosts.includes("@")) {
    // It is not quoted: a password may be in it.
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
