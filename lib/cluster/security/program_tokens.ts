import {
  ClusterError,
  type Link,
  type Need,
  OWNER_CHARACTERS,
  PROGRAM_PRINCIPAL,
  type ProgramToken,
  type Rights,
  Signal,
  type TokenGrant,
} from "../../base/core/mod.ts";
import { errorMessage } from "../../base/wire/mod.ts";
import type { Cryptography } from "./cryptography.ts";
import { isPrivileged, parseToken, RuleRights, tokenText } from "./rules/mod.ts";
import type { SecuredIdentity } from "./secured_identity.ts";

/**
 * Starts the secret of a program's token, so that any member knows one without a lookup. It is
 * arbitrary, unlike zeros, which people write as a placeholder.
 */
const MARKER = "9d3c71e5";
/** The random bytes that follow it. */
const SECRET_BYTES = 16;
/** Hex digits of the digest that ends a shortened principal. */
const DIGEST_DIGITS = 16;

/** A token that is valid, and its connections. */
interface LiveToken extends TokenGrant {
  readonly pin: string;
  readonly onStale: () => void;
  /** Ends each of its sessions. */
  readonly sessions: Set<(fault: ClusterError) => void>;
}

/**
 * The tokens of this node's programs. They exist only in memory, so they need no quorum, and no
 * other member accepts them.
 *
 * They have the form of a client token, which the libraries insist on. The id stands for the
 * node, and the secret tells the tokens apart.
 */
export class ProgramTokens {
  readonly #identity: Pick<SecuredIdentity, "cryptography" | "current" | "signer">;
  readonly #id: string;
  /** By the digest of the secret, so that the time of a lookup reveals nothing about it. */
  readonly #live = new Map<string, LiveToken>();

  constructor(identity: Pick<SecuredIdentity, "cryptography" | "current" | "signer">) {
    this.#identity = identity;
    this.#id = `c${identity.cryptography.digest(identity.current.id).slice(0, 10)}`;
  }

  /** See `AccessPolicy.mintToken`. */
  mint(program: string, allowed: readonly string[], onStale: () => void): ProgramToken {
    const { cryptography, signer: pin } = this.#identity;
    const secret = MARKER + cryptography.randomHex(SECRET_BYTES);
    const key = cryptography.digest(secret);
    // Every member has all the other rights, even one that never votes.
    const rules = allowed.filter((rule) => !isPrivileged(rule));
    const principal = principalOf(program, cryptography);
    const token: LiveToken = { principal, rules, pin, onStale, sessions: new Set() };
    this.#live.set(key, token);
    return {
      text: tokenText({ kind: "client", pin, id: this.#id, secret }),
      rights: this.#session(token),
      revoke: () => {
        this.#live.delete(key);
        for (const end of [...token.sessions]) end(stopped());
      },
    };
  }

  /**
   * Authenticates a program. `shown` is a token's id and secret.
   *
   * @returns `undefined` if it is not a program's token.
   * @throws {ClusterError} `TOKEN_INVALID`, or `UNREACHABLE` if it is another node's.
   */
  begin(shown: string, link: Link): Rights | undefined {
    const [id = "", secret = ""] = shown.split("-");
    const token = this.#find(id, secret);
    return token && this.#session(token, link);
  }

  /** As `begin`, for a whole token without a link. */
  check(text: string): TokenGrant | undefined {
    const { id = "", secret = "" } = parseToken(text) ?? {};
    const token = this.#find(id, secret);
    return token && { principal: token.principal, rules: token.rules };
  }

  /** Whether a program that runs on this node has that principal, and a right. */
  allows(principal: string, need: Need): boolean {
    return this.#live.values().some((token) =>
      token.principal === principal && new RuleRights(token.rules).allows(need)
    );
  }

  /** Reports the tokens whose CA is not in the node's new certificate chain. */
  renewed(): void {
    const { cryptography, current } = this.#identity;
    const pins = new Set(cryptography.factsOf(current.chain).map(({ key }) => key));
    for (const { pin, onStale } of [...this.#live.values()]) if (!pins.has(pin)) onStale();
  }

  #find(id: string, secret: string): LiveToken | undefined {
    if (!secret.startsWith(MARKER)) return undefined;
    if (id !== this.#id) {
      // Retryable, so that a client which has learned of other members returns to its own.
      const reason = "That is the token of a program, and only the node that runs it accepts it";
      throw new ClusterError("UNREACHABLE", reason);
    }
    const token = this.#live.get(this.#identity.cryptography.digest(secret));
    if (token === undefined) throw stopped();
    return token;
  }

  #session({ principal, rules, sessions }: LiveToken, link?: Link): Rights {
    const rights = new RuleRights(rules);
    const session = {
      principal,
      isProgram: true,
      over: undefined as ClusterError | undefined,
      onChange: new Signal(),
      allows: (need: Need) => rights.allows(need),
      leave: () => void sessions.delete(end),
    };
    const end = (fault: ClusterError): void => {
      session.leave();
      session.over = fault;
      session.onChange.emit();
      link?.send(errorMessage(fault));
      link?.close(fault.message);
    };
    sessions.add(end);
    return session;
  }
}

/**
 * A principal is part of the topics of its inboxes, so dots and wildcards are percent-encoded. One
 * that is too long for the owner of a lease ends in a digest of the name.
 */
function principalOf(program: string, cryptography: Pick<Cryptography, "digest">): string {
  const encoded = encodeURIComponent(program.toWellFormed()).replaceAll("%2F", "/")
    .replace(/[.*~]/g, (each) => `%${each.charCodeAt(0).toString(16).toUpperCase()}`);
  const whole = PROGRAM_PRINCIPAL + encoded;
  if (whole.length <= OWNER_CHARACTERS) return whole;
  const digest = cryptography.digest(program).slice(0, DIGEST_DIGITS);
  return `${whole.slice(0, OWNER_CHARACTERS - DIGEST_DIGITS - 1)}~${digest}`;
}

function stopped(): ClusterError {
  return new ClusterError("TOKEN_INVALID", "That token was for a program's process that has ended");
}
