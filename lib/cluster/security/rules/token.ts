/**
 * `voter` and `join` tokens admit a machine, with and without a vote. `admin` and `client` tokens
 * authenticate a client, the latter within its roles.
 */
export type TokenKind = "voter" | "join" | "admin" | "client";

/** The first letter of a token's id, by kind. */
const LETTERS: Readonly<Record<TokenKind, string>> = {
  voter: "v",
  join: "j",
  admin: "a",
  client: "c",
};

const SHAPE = /^muster-1-([0-9a-f]{64})-([vjac][0-9a-f]{10})-([0-9a-f]{40})$/;

/** A parsed token. */
export interface Token {
  /** Its kind. */
  readonly kind: TokenKind;
  /** The SHA-256 of the cluster CA's public key, in hex. It authenticates the cluster. */
  readonly pin: string;
  /** Its id, which is not secret. */
  readonly id: string;
  /** 20 random bytes, in hex. */
  readonly secret: string;
}

/**
 * Makes a token of random parts.
 *
 * @param number 5 random bytes, in hex.
 * @param secret 20 random bytes, in hex.
 */
export function tokenOf(kind: TokenKind, pin: string, number: string, secret: string): Token {
  return { kind, pin, id: `${LETTERS[kind]}${number}`, secret };
}

/** Formats a token with shell-safe characters, and a prefix for secret scanners. */
export function tokenText({ pin, id, secret }: Token): string {
  return `muster-1-${pin}-${id}-${secret}`;
}

/**
 * Parses a token, ignoring surrounding white space. Returns `undefined` without a reason if it is
 * invalid, since the input may be a secret.
 */
export function parseToken(text: string): Token | undefined {
  const found = SHAPE.exec(text.trim());
  if (found === null) return undefined;
  const [, pin = "", id = "", secret = ""] = found;
  return { kind: kindOf(id) as TokenKind, pin, id, secret };
}

/** A token's kind, from its id; `undefined` if the id is invalid. */
export function kindOf(id: string): TokenKind | undefined {
  const found = Object.entries(LETTERS).find(([, letter]) => id.startsWith(letter));
  return found?.[0] as TokenKind | undefined;
}
